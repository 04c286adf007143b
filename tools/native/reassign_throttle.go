package native

import (
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/placement"
	"barnabas/internal/documents"
	"barnabas/tools/internal/reassignment"
	"barnabas/tools/internal/throttle"
)

func throttleFlag() cli.Flag {
	return rateFlag("throttle the reassignment to `RATE`, such as 80MB/s; waits, then removes the throttle")
}

// waits reports whether the command waits for its reassignment.
func (c *call) waits() bool { return c.Bool("wait") || c.IsSet("throttle") }

// keepsThrottles reports whether a command that would remove throttles has to leave them.
func (c *call) keepsThrottles() bool {
	if c.Bool("dry-run") && !c.Bool("keep-throttles") {
		c.note("The throttles of ended reassignments, if there are any, were not removed (--dry-run).")
	}
	return c.Bool("dry-run") || c.Bool("keep-throttles")
}

// rate returns the value of --throttle, or -1 if it is not set.
func (c *call) rate() (int64, error) {
	if !c.IsSet("throttle") {
		return -1, nil
	}
	return readRate(c.String("throttle"))
}

// throttleRecord is where this user's commands keep the cluster's earlier throttle configs.
func (c *call) throttleRecord() (*throttle.Record, error) {
	if c.throttles == nil {
		id, err := c.cluster.ID(c.ctx)
		if err != nil {
			return nil, err
		}
		c.throttles = &throttle.Record{Cluster: c.cluster, Path: throttle.RecordPath(id), Note: func(text string) { c.note("%s.", text) }}
	}
	return c.throttles, nil
}

func (c *call) throttle(active, planned cluster.Moves, rate int64, start func() error) (throttle.Skipped, error) {
	record, err := c.throttleRecord()
	if err != nil {
		return throttle.Skipped{}, err
	}
	return record.Set(c.ctx, active, planned, rate, start)
}

// restoreThrottles also removes what another tool has set for the ended reassignments.
func (c *call) restoreThrottles(ended cluster.Moves) error {
	record, err := c.throttleRecord()
	if err != nil {
		return err
	}
	return record.Restore(c.ctx, ended)
}

// noteOtherThrottles names the brokers that have a throttle though nothing is being reassigned.
func (c *call) noteOtherThrottles() {
	if active, err := c.cluster.RunningMoves(c.ctx); err != nil || len(active) > 0 {
		return
	}
	if rates, _ := c.cluster.Throttles(c.ctx); len(rates) > 0 { // only a hint
		c.note("Throttles that were set by other means remain on brokers %s; 'barnabas reassign throttle off' removes them.",
			ids(slices.Sorted(maps.Keys(rates))))
	}
}

// startReassignments starts reassignments beside the running ones. A rate that is not negative
// throttles both.
func (c *call) startReassignments(w *cluster.World, targets plan.Assignment, rate int64) (unreachable []int32, err error) {
	start := func() error { return reassignment.Start(c.ctx, c.cluster, targets) }
	if rate < 0 {
		return nil, start()
	}
	active, err := c.cluster.RunningMoves(c.ctx)
	if err != nil {
		return nil, err
	}
	planned := cluster.Moves{}
	for p, from := range reassignment.Origin(w, targets) {
		planned[p] = reassignment.MoveOf(from, targets[p])
	}
	skipped, err := c.throttle(active, planned, rate, start)
	if err != nil && c.throttles != nil {
		// A user that may not set a throttle gets the same errors from its removal.
		if unrestored := c.restoreThrottles(nil); unrestored != nil && unrestored.Error() != err.Error() {
			err = errors.Join(err, unrestored)
		}
	}
	return skipped.Down, err
}

func reassignThrottle() *cli.Command {
	return command{
		name: "throttle", usage: "change or remove the reassignment throttle", arguments: "RATE|off", minArgs: 1, maxArgs: 1, alters: true,
		help: `Throttles all running reassignments to RATE, such as 80MB/s. 'off' removes every replication throttle from topics and brokers, also those that were set before the reassignment. A broker that is down keeps its rates, and the command names it. A rate is refused if no reassignment is running, because nothing would remove it.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		run: func(c *call) (document, error) {
			word := c.Args().First()
			before, err := c.cluster.Throttles(c.ctx)
			if err != nil {
				return nil, err
			}
			active, err := c.cluster.RunningMoves(c.ctx)
			if err != nil {
				return nil, err
			}
			d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
			if word == "off" {
				return d, c.throttleOff(d, before, active)
			}
			rate, err := readRate(word)
			if err != nil {
				return nil, err
			}
			if len(active) == 0 {
				return nil, errors.New("no reassignment is running, so there is nothing to throttle")
			}
			return d, c.throttleTo(d, before, active, rate)
		},
	}.build()
}

// throttleOff removes all throttles, including those of running reassignments.
func (c *call) throttleOff(d *changes, before map[int32][]cluster.Setting, active cluster.Moves) error {
	topics, err := c.cluster.ThrottledTopics(c.ctx)
	if err != nil {
		return err
	}
	record, err := c.throttleRecord()
	if err != nil {
		return err
	}
	if !d.DryRun {
		brokers := cluster.ThrottlingOf(active, nil, nil).Brokers
		for id := range before {
			brokers = append(brokers, id)
		}
		slices.Sort(brokers)
		err = record.RemoveAll(c.ctx, topics, slices.Compact(brokers))
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		for _, s := range before[id] {
			_ = d.result(change{Kind: "broker", Name: strconv.Itoa(int(id)), Action: "remove", What: s.Name, From: &s.Value}, err)
		}
	}
	for _, topic := range topics {
		_ = d.result(change{Kind: "topic", Name: topic, Action: "remove", What: "throttled replicas"}, err)
	}
	c.noteThrottlesOutOfReach()
	if err != nil {
		return exitOf(err)
	}
	return nil
}

// noteThrottlesOutOfReach names where throttles may remain after throttleOff: only a running broker
// reports and alters its configs, and ACLs may hide topics.
func (c *call) noteThrottlesOutOfReach() {
	w, err := c.cluster.World(c.ctx)
	if err != nil {
		c.note("Not checked: whether a broker is down and keeps its throttle rates: %s.", cluster.Explain(err))
		return
	}
	down := map[int32]bool{}
	for _, b := range w.Down {
		down[b.ID] = true
	}
	// The target of a cancelled reassignment may have no replicas. A drained broker is not expected back.
	for id, record := range w.Records {
		if !w.IsAlive(id) && !record.Drained {
			down[id] = true
		}
	}
	for _, id := range slices.Sorted(maps.Keys(down)) {
		c.note("Broker %d is down, and keeps any throttle rates that it has. Run 'barnabas reassign throttle off' again when it is back.", id)
	}
	if slices.Contains(w.Notes, placement.HiddenTopics) {
		c.note("ACLs may hide topics from this user, and those keep any lists of throttled replicas that they have.")
	}
}

func (c *call) throttleTo(d *changes, before map[int32][]cluster.Setting, active cluster.Moves, rate int64) error {
	var err error
	var skipped throttle.Skipped
	if !d.DryRun {
		skipped, err = c.throttle(active, nil, rate, nil)
	}
	for _, w := range throttle.Configs(active, rate) {
		if w.Name != cluster.FollowerThrottleRate {
			continue
		}
		id := w.Broker
		one := change{Kind: "broker", Name: strconv.Itoa(int(id)), Action: "set", What: "throttle", To: newText("%s/s", cluster.ByteCount(rate))}
		for _, s := range before[id] {
			if n, bad := strconv.ParseInt(s.Value, 10, 64); bad == nil && s.Name == cluster.FollowerThrottleRate {
				one.From = newText("%s/s", cluster.ByteCount(n))
			}
		}
		failure := err
		switch {
		case slices.Contains(skipped.Down, id):
			failure = errors.New("the broker is not registered")
		case slices.Contains(skipped.Hidden, id):
			failure = errors.New("it keeps an earlier rate that it does not report; 'barnabas reassign throttle off' removes that")
		}
		_ = d.result(one, failure)
	}
	if err != nil {
		return exitOf(err)
	}
	return nil
}
