package reassign

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

// Admit refuses a plan that needs --yes or --additional.
func Admit(c *command.Call, d *PlanDocument, k reassignment.Work) error {
	// Waiting disturbs no other reassignment, but a throttle applies to all.
	disturbs := len(k.Start) > 0 || len(k.Joined) > 0 && c.IsSet("throttle")
	switch {
	case c.Bool("dry-run"):
	case len(d.Warnings) > 0 && !c.Bool("yes") && len(k.Start) > 0:
		return fmt.Errorf("%s; use --yes to proceed anyway", d.Warnings[0])
	case k.Others > 0 && disturbs && !c.Bool("additional"):
		return fmt.Errorf("reassignments of %s are already running; wait for them, or use --additional", phrase.Count(k.Others, "partition"))
	}
	return nil
}

// ExecutePlan does admitted work, and adds the outcome for each partition to out.
func ExecutePlan(c *command.Call, w *cluster.World, k reassignment.Work, out *command.Changes) error {
	var refused map[plan.Partition]error
	if !out.DryRun {
		var err error
		refused, err = Start(c, w, k)
		if err != nil {
			return err
		}
	}
	action := "start moving"
	if c.Waits() {
		action = "move"
	}
	targets := k.All()
	origin := reassignment.Origin(w, targets)
	for _, p := range targets.Partitions() {
		_ = out.Result(command.Change{Kind: "partition", Name: p.String(), Action: action, What: "replicas",
			From: output.Textf("%s", output.IDs(origin[p])), To: output.Textf("%s", output.IDs(targets[p]))}, refused[p])
	}
	if len(refused) > 0 {
		return command.ExitOf(&cluster.RefusedError{Partitions: refused})
	}
	return nil
}

// Start starts and throttles reassignments and, on request, waits for them and the joined ones.
func Start(c *command.Call, w *cluster.World, k reassignment.Work) (refused map[plan.Partition]error, _ error) {
	rate, err := input.Rate(c)
	if err != nil {
		return nil, err
	}
	if len(k.All()) == 0 {
		if c.Waits() { // the reassignments of an interrupted run have ended, and left its throttle
			return nil, restoreThrottles(c, nil)
		}
		return nil, nil
	}
	if len(k.Joined) > 0 && c.String("output") == "table" {
		c.Note("Already being reassigned: %s.", phrase.Count(len(k.Joined), "partition"))
	}
	unreachable, err := startReassignments(c, w, k.Start, rate)
	if len(unreachable) > 0 {
		c.Note("Only registered brokers can be throttled, so %s cannot.", plan.BrokerList(unreachable))
	}
	if partly, is := errors.AsType[*cluster.RefusedError](err); is {
		refused = partly.Partitions
	} else if err != nil {
		return nil, err
	}
	running := k.All()
	maps.DeleteFunc(running, func(p plan.Partition, _ []int32) bool { return refused[p] != nil })
	if !c.Waits() || len(running) == 0 {
		return refused, nil
	}
	return refused, awaitReassignments(c, w, running, k.Drains)
}

// awaitReassignments waits until the reassignments end, restores the throttle configs whatever the
// outcome, reads the result back, and elects the new preferred leaders.
func awaitReassignments(c *command.Call, w *cluster.World, targets plan.Assignment, drains bool) error {
	_, err := follow(c, targets.Partitions(), command.ProgressEvery, func(d *progressDocument) error { c.Note("%s", d.line()); return nil })
	if _, interrupted := errors.AsType[*command.InterruptedError](err); interrupted {
		return err
	}
	// Even without --throttle: a reassignment that was joined or replaced may have had a throttle.
	earlier := reassignment.Among(w.Moving, targets)
	unrestored := restoreThrottles(c, earlier)
	// A throttle that the command has no reason to expect, or no right to read, does not fail it.
	excused := len(earlier) == 0 || errors.Is(unrestored, kerr.ClusterAuthorizationFailed)
	if unrestored != nil && excused && !c.IsSet("throttle") {
		c.Note("A throttle may remain: %v", unrestored)
		unrestored = nil
	}
	if err := errors.Join(err, unrestored); err != nil {
		return err
	}
	now, err := c.Cluster.AwaitReplicas(c.Ctx, targets)
	if err != nil {
		return err
	}
	results := reassignment.Compare(targets, nil, now)
	if drains {
		results = results.WithoutDeleted()
	}
	if err := results.Err(); err != nil {
		return err
	}
	noteLeftovers(c, reassignment.DroppedByPlan(w, targets))
	failed, err := reassignment.Elect(c.Ctx, c.Cluster, cluster.ElectPreferred, results.NewPreferredLeaders(w))
	NoteUnelected(c, failed)
	return err
}

// noteLeftovers names the dropped replicas that stay on a broker that is down.
func noteLeftovers(c *command.Call, dropped plan.Assignment) {
	if c.String("output") != "table" {
		return
	}
	if note := reassignment.ReadLeftoverNote(c.Ctx, c.Cluster, dropped); note != "" {
		c.Note("%s", note)
	}
}

// NoteUnelected lists failed elections. Brokers with auto.leader.rebalance.enable repeat them later.
func NoteUnelected(c *command.Call, failed map[plan.Partition]error) {
	for _, p := range slices.SortedFunc(maps.Keys(failed), plan.Partition.Compare) {
		c.Note("The preferred replica of %v is not the leader yet: %v", p, failed[p])
	}
}
