package reassign

import (
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
	"barnabas/tools/workflow/throttle"
)

// keepsThrottles reports whether a command that would remove throttles has to leave them.
func keepsThrottles(c *command.Call) bool {
	if c.Bool("dry-run") && !c.Bool("keep-throttles") {
		c.Note("The throttles of ended reassignments, if there are any, were not removed (--dry-run).")
	}
	return c.Bool("dry-run") || c.Bool("keep-throttles")
}

// throttleRecord is where this user's commands keep the cluster's earlier throttle configs.
func throttleRecord(c *command.Call) (*throttle.Record, error) {
	if c.Throttles == nil {
		id, err := c.Cluster.ID(c.Ctx)
		if err != nil {
			return nil, err
		}
		c.Throttles = &throttle.Record{Cluster: c.Cluster, Path: throttle.RecordPath(id), Note: func(text string) { c.Note("%s.", text) }}
	}
	return c.Throttles, nil
}

func setThrottles(c *command.Call, active, planned cluster.Moves, rate int64, start func() error) (throttle.Skipped, error) {
	record, err := throttleRecord(c)
	if err != nil {
		return throttle.Skipped{}, err
	}
	return record.Set(c.Ctx, active, planned, rate, start)
}

// restoreThrottles also removes what another tool has set for the ended reassignments.
func restoreThrottles(c *command.Call, ended cluster.Moves) error {
	record, err := throttleRecord(c)
	if err != nil {
		return err
	}
	return record.Restore(c.Ctx, ended)
}

// noteOtherThrottles names the brokers that have a throttle though nothing is being reassigned.
func noteOtherThrottles(c *command.Call) {
	if active, err := c.Cluster.RunningMoves(c.Ctx); err != nil || len(active) > 0 {
		return
	}
	if rates, _ := c.Cluster.Throttles(c.Ctx); len(rates) > 0 { // only a hint
		c.Note("Throttles that were set by other means remain on %s; 'barnabas reassign throttle off' removes them.",
			output.Brokers(slices.Sorted(maps.Keys(rates))))
	}
}

// movesToThrottle leaves out the abandoned reassignments, whose topics have no configs to read or set.
func movesToThrottle(c *command.Call) (cluster.Moves, error) {
	listed, err := c.Cluster.RunningMoves(c.Ctx)
	if err != nil {
		return nil, err
	}
	running, _, err := reassignment.SplitAbandoned(c.Ctx, c.Cluster, listed)
	return running, err
}

// startReassignments starts reassignments beside the running ones. A rate that is not negative
// throttles both.
func startReassignments(c *command.Call, w *cluster.World, targets plan.Assignment, rate int64) (unreachable []int32, err error) {
	start := func() error { return reassignment.Start(c.Ctx, c.Cluster, targets) }
	if rate < 0 {
		return nil, start()
	}
	active, err := movesToThrottle(c)
	if err != nil {
		return nil, err
	}
	planned := cluster.Moves{}
	for p, from := range reassignment.Origin(w, targets) {
		planned[p] = reassignment.MoveOf(from, targets[p])
	}
	skipped, err := setThrottles(c, active, planned, rate, start)
	if err != nil && c.Throttles != nil {
		// A user that may not set a throttle gets the same errors from its removal.
		if unrestored := restoreThrottles(c, nil); unrestored != nil && unrestored.Error() != err.Error() {
			err = errors.Join(err, unrestored)
		}
	}
	return skipped.Down, err
}

func reassignThrottle() *cli.Command {
	return command.Spec{
		Name: "throttle", Usage: "change or remove the reassignment throttle", Arguments: "RATE|off", MinArgs: 1, MaxArgs: 1, Alters: true,
		Help: `Throttles all running reassignments to RATE, such as 80MB/s. 'off' removes every replication throttle from topics and brokers, also those that were set before the reassignment. A broker that is down keeps its rates, and the command names it. A rate is refused if no reassignment is running, because nothing would remove it.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		Run: func(c *command.Call) (output.Document, error) {
			word := c.Args().First()
			before, err := c.Cluster.Throttles(c.Ctx)
			if err != nil {
				return nil, err
			}
			active, err := movesToThrottle(c)
			if err != nil {
				return nil, err
			}
			d := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
			if word == "off" {
				return d, throttleOff(c, d, before, active)
			}
			rate, err := input.ReadRate(word)
			if err != nil {
				return nil, err
			}
			if len(active) == 0 {
				return nil, errors.New("no reassignment is running, so there is nothing to throttle")
			}
			return d, throttleTo(c, d, before, active, rate)
		},
	}.Build()
}

// throttleOff removes all throttles, including those of running reassignments.
func throttleOff(c *command.Call, d *command.Changes, before map[int32][]cluster.Setting, active cluster.Moves) error {
	topics, err := c.Cluster.ThrottledTopics(c.Ctx)
	if err != nil {
		return err
	}
	record, err := throttleRecord(c)
	if err != nil {
		return err
	}
	if !d.DryRun {
		brokers := cluster.ThrottlingOf(active, nil, nil).Brokers
		for id := range before {
			brokers = append(brokers, id)
		}
		slices.Sort(brokers)
		err = record.RemoveAll(c.Ctx, topics, slices.Compact(brokers))
	}
	for _, id := range slices.Sorted(maps.Keys(before)) {
		for _, s := range before[id] {
			_ = d.Result(command.Change{Kind: "broker", Name: strconv.Itoa(int(id)), Action: "remove", What: s.Name, From: &s.Value}, err)
		}
	}
	for _, topic := range topics {
		_ = d.Result(command.Change{Kind: "topic", Name: topic, Action: "remove", What: "throttled replicas"}, err)
	}
	noteThrottlesOutOfReach(c)
	if err != nil {
		return command.ExitOf(err)
	}
	return nil
}

// noteThrottlesOutOfReach names where throttles may remain after throttleOff: only a running broker
// reports and alters its configs, and ACLs may hide topics.
func noteThrottlesOutOfReach(c *command.Call) {
	w, err := c.Cluster.World(c.Ctx)
	if err != nil {
		c.Note("Not checked: whether a broker is down and keeps its throttle rates: %s.", cluster.Explain(err))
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
		c.Note("Broker %d is down, and keeps any throttle rates that it has. Run 'barnabas reassign throttle off' again when it is back.", id)
	}
	if w.HidesTopics {
		c.Note("ACLs may hide topics from this user, and those keep any lists of throttled replicas that they have.")
	}
}

func throttleTo(c *command.Call, d *command.Changes, before map[int32][]cluster.Setting, active cluster.Moves, rate int64) error {
	var err error
	var skipped throttle.Skipped
	if !d.DryRun {
		skipped, err = setThrottles(c, active, nil, rate, nil)
	}
	for _, w := range throttle.Configs(active, rate) {
		if w.Name != cluster.FollowerThrottleRate {
			continue
		}
		id := w.Broker
		one := command.Change{Kind: "broker", Name: strconv.Itoa(int(id)), Action: "set", What: "throttle", To: output.Textf("%s/s", cluster.ByteCount(rate))}
		for _, s := range before[id] {
			if n, bad := strconv.ParseInt(s.Value, 10, 64); bad == nil && s.Name == cluster.FollowerThrottleRate {
				one.From = output.Textf("%s/s", cluster.ByteCount(n))
			}
		}
		failure := err
		switch {
		case slices.Contains(skipped.Down, id):
			failure = errors.New("the broker is not registered")
		case slices.Contains(skipped.Hidden, id):
			failure = errors.New("it keeps an earlier rate that it does not report; 'barnabas reassign throttle off' removes that")
		}
		_ = d.Result(one, failure)
	}
	if err != nil {
		return command.ExitOf(err)
	}
	return nil
}
