package native

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/placement"
	"barnabas/tools/internal/reassignment"
)

// admit refuses a plan that needs --yes or --additional.
func (c *call) admit(d *planDocument, k reassignment.Work) error {
	// Waiting disturbs no other reassignment, but a throttle applies to all.
	disturbs := len(k.Start) > 0 || len(k.Joined) > 0 && c.IsSet("throttle")
	switch {
	case c.Bool("dry-run"):
	case len(d.Warnings) > 0 && !c.Bool("yes") && len(k.Start) > 0:
		return fmt.Errorf("%s; use --yes to proceed anyway", d.Warnings[0])
	case k.Others > 0 && disturbs && !c.Bool("additional"):
		return fmt.Errorf("reassignments of %d partitions are already running; wait for them, or use --additional", k.Others)
	}
	return nil
}

// executePlan does admitted work, and adds the outcome for each partition to out.
func (c *call) executePlan(w *cluster.World, k reassignment.Work, out *changes) error {
	var refused map[plan.Partition]error
	if !out.DryRun {
		var err error
		refused, err = c.reassign(w, k)
		if err != nil {
			return err
		}
	}
	action := "start moving"
	if c.waits() {
		action = "move"
	}
	targets := k.All()
	origin := reassignment.Origin(w, targets)
	for _, p := range targets.Partitions() {
		_ = out.result(change{Kind: "partition", Name: p.String(), Action: action, What: "replicas",
			From: newText("%s", ids(origin[p])), To: newText("%s", ids(targets[p]))}, refused[p])
	}
	if len(refused) > 0 {
		return exitOf(&cluster.RefusedError{Partitions: refused})
	}
	return nil
}

// reassign starts and throttles reassignments and, on request, waits for them and the joined ones.
func (c *call) reassign(w *cluster.World, k reassignment.Work) (refused map[plan.Partition]error, _ error) {
	rate, err := c.rate()
	if err != nil {
		return nil, err
	}
	if len(k.All()) == 0 {
		if c.waits() { // the reassignments of an interrupted run have ended, and left its throttle
			return nil, c.restoreThrottles(nil)
		}
		return nil, nil
	}
	if len(k.Joined) > 0 && c.String("output") == "table" {
		c.note("Already being reassigned: %s.", count(len(k.Joined), "partition"))
	}
	unreachable, err := c.startReassignments(w, k.Start, rate)
	if len(unreachable) > 0 {
		c.note("Only registered brokers can be throttled, so %s cannot.", placement.BrokerList(unreachable))
	}
	if partly, is := errors.AsType[*cluster.RefusedError](err); is {
		refused = partly.Partitions
	} else if err != nil {
		return nil, err
	}
	running := k.All()
	maps.DeleteFunc(running, func(p plan.Partition, _ []int32) bool { return refused[p] != nil })
	if !c.waits() || len(running) == 0 {
		return refused, nil
	}
	return refused, c.awaitReassignments(w, running, k.Drains)
}

// awaitReassignments waits until the reassignments end, restores the throttle configs whatever the
// outcome, reads the result back, and elects the new preferred leaders.
func (c *call) awaitReassignments(w *cluster.World, targets plan.Assignment, drains bool) error {
	_, err := c.follow(targets.Partitions(), progressEvery, func(d *progressDocument) error { c.note("%s", d.line()); return nil })
	if _, interrupted := errors.AsType[*errInterrupted](err); interrupted {
		return err
	}
	// Even without --throttle: a reassignment that was joined or replaced may have had a throttle.
	earlier := reassignment.Among(w.Moving, targets)
	unrestored := c.restoreThrottles(earlier)
	// A throttle that the command has no reason to expect, or no right to read, does not fail it.
	excused := len(earlier) == 0 || errors.Is(unrestored, kerr.ClusterAuthorizationFailed)
	if unrestored != nil && excused && !c.IsSet("throttle") {
		c.note("A throttle may remain: %v", unrestored)
		unrestored = nil
	}
	if err := errors.Join(err, unrestored); err != nil {
		return err
	}
	now, err := c.cluster.AwaitReplicas(c.ctx, targets)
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
	c.noteLeftovers(reassignment.DroppedByPlan(w, targets))
	failed, err := reassignment.Elect(c.ctx, c.cluster, cluster.ElectPreferred, results.NewPreferredLeaders(w))
	c.noteUnelected(failed)
	return err
}

// noteLeftovers names the dropped replicas that stay on a broker that is down.
func (c *call) noteLeftovers(dropped plan.Assignment) {
	if c.String("output") != "table" {
		return
	}
	if note := reassignment.ReadLeftoverNote(c.ctx, c.cluster, dropped); note != "" {
		c.note("%s", note)
	}
}

// noteUnelected lists failed elections. Brokers with auto.leader.rebalance.enable repeat them later.
func (c *call) noteUnelected(failed map[plan.Partition]error) {
	for _, p := range slices.SortedFunc(maps.Keys(failed), plan.Partition.Compare) {
		c.note("The preferred replica of %v is not the leader yet: %v", p, failed[p])
	}
}
