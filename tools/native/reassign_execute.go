package native

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
)

// work is what a command needs of the controller. A command that is repeated, as after an interrupt,
// finds its reassignments running, and joins them.
type work struct {
	start  plan.Assignment
	joined plan.Assignment // running already, with these targets
	others int             // the running reassignments that are not the command's business
}

// workOf divides targets by whether they are running. A running reassignment for which own is true
// is joined too, or replaced if targets has another replica list for it.
func workOf(moving cluster.Moves, targets plan.Assignment, own func(plan.Partition, cluster.Move) bool) work {
	k := work{start: maps.Clone(targets), joined: plan.Assignment{}}
	for p, m := range moving {
		target, planned := targets[p]
		switch {
		case slices.Equal(target, m.Target()), !planned && own(p, m):
			k.joined[p] = m.Target()
			delete(k.start, p)
		case !own(p, m):
			k.others++
		}
	}
	return k
}

func (k work) all() plan.Assignment {
	all := plan.Assignment{}
	maps.Copy(all, k.start)
	maps.Copy(all, k.joined)
	return all
}

// originOf returns the replicas that the partitions had before any running reassignment.
func originOf(w *cluster.World, targets plan.Assignment) plan.Assignment {
	origin := plan.Assignment{}
	for _, p := range w.Partitions {
		if _, planned := targets[p.Partition]; !planned {
			continue
		}
		origin[p.Partition] = p.Replicas
		if m, moving := w.Moving[p.Partition]; moving {
			origin[p.Partition] = m.Origin()
		}
	}
	return origin
}

// admit refuses a plan that needs --yes or --additional.
func (c *call) admit(d *planDocument, k work) error {
	// Waiting disturbs no other reassignment, but a throttle applies to all.
	disturbs := len(k.start) > 0 || len(k.joined) > 0 && c.IsSet("throttle")
	switch {
	case c.Bool("dry-run"):
	case len(d.Warnings) > 0 && !c.Bool("yes") && len(k.start) > 0:
		return fmt.Errorf("%s; use --yes to proceed anyway", d.Warnings[0])
	case k.others > 0 && disturbs && !c.Bool("additional"):
		return fmt.Errorf("reassignments of %d partitions are already running; wait for them, or use --additional", k.others)
	}
	return nil
}

// executePlan does admitted work, and adds the outcome for each partition to out.
func (c *call) executePlan(w *cluster.World, k work, out *changes) error {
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
	targets := k.all()
	origin := originOf(w, targets)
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
func (c *call) reassign(w *cluster.World, k work) (refused map[plan.Partition]error, _ error) {
	rate, err := c.rate()
	if err != nil {
		return nil, err
	}
	if len(k.all()) == 0 {
		if c.waits() { // the reassignments of an interrupted run have ended, and left its throttle
			return nil, c.restoreThrottles(nil)
		}
		return nil, nil
	}
	if len(k.joined) > 0 && c.String("output") == "table" {
		c.note("Already being reassigned: %s.", count(len(k.joined), "partition"))
	}
	unreachable, err := c.startReassignments(k.start, rate)
	if len(unreachable) > 0 {
		c.note("Brokers %s are not registered and cannot be throttled.", ids(unreachable))
	}
	if partly, is := errors.AsType[*cluster.RefusedError](err); is {
		refused = partly.Partitions
	} else if err != nil {
		return nil, err
	}
	running := k.all()
	maps.DeleteFunc(running, func(p plan.Partition, _ []int32) bool { return refused[p] != nil })
	if !c.waits() || len(running) == 0 {
		return refused, nil
	}
	// The command that started the joined reassignments may have left its throttle.
	return refused, c.awaitReassignments(w, running, rate >= 0 || len(k.joined) > 0)
}

// awaitReassignments waits until the reassignments end, restores the throttle configs whatever the
// outcome, and elects the new preferred leaders.
func (c *call) awaitReassignments(w *cluster.World, targets plan.Assignment, throttled bool) error {
	_, err := c.follow(targets.Partitions(), progressEvery, func(d *progressDocument) error { c.note("%s", d.line()); return nil })
	var interrupted *errInterrupted
	if errors.As(err, &interrupted) {
		return err
	}
	if throttled {
		err = errors.Join(err, c.restoreThrottles(nil))
	}
	if err != nil {
		return err
	}
	now, err := c.cluster.AwaitReplicas(c.ctx, targets)
	if err != nil {
		return err
	}
	for _, p := range targets.Partitions() {
		if !slices.Equal(now[p], targets[p]) {
			return fmt.Errorf("partition %v has replicas %s instead of %s: another client cancelled or replaced its reassignment",
				p, ids(now[p]), ids(targets[p]))
		}
	}
	return c.elect(newPreferredLeaders(w, targets))
}

// newPreferredLeaders returns the partitions whose preferred leader changes. A running reassignment
// no longer shows the earlier one, so it counts as a change.
func newPreferredLeaders(w *cluster.World, targets plan.Assignment) []plan.Partition {
	var list []plan.Partition
	for _, p := range w.Partitions {
		_, moving := w.Moving[p.Partition]
		if to := targets[p.Partition]; len(to) > 0 && (moving || to[0] != p.Replicas[0]) {
			list = append(list, p.Partition)
		}
	}
	return list
}

// elect elects preferred leaders. Partitions where that is not yet possible are listed on standard
// error; brokers with auto.leader.rebalance.enable elect them later.
func (c *call) elect(partitions []plan.Partition) error {
	if len(partitions) == 0 {
		return nil
	}
	results, err := c.cluster.Elect(c.ctx, cluster.ElectPreferred, partitions)
	if err != nil {
		return err
	}
	for _, p := range partitions {
		if err := results[p]; err != nil && !errors.Is(err, kerr.ElectionNotNeeded) {
			c.note("The preferred replica of %v is not the leader yet: %v", p, err)
		}
	}
	return nil
}
