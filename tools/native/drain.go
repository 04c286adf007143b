package native

import (
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/placement"
)

func brokerDrain() *cli.Command {
	return command{
		name: "drain", usage: "reassign all replicas off a broker, so that it can be stopped",
		arguments: "BROKER", minArgs: 1, maxArgs: 1, alters: true, risky: true, longRunning: true,
		help: `Moves leadership off the broker, then reassigns its replicas to other brokers. No other replica moves. The broker may be down. With --wait or --throttle it prints progress on standard error until the reassignment completes, then reports whether the broker is empty. With --dry-run it shows the plan, as 'barnabas plan drain' does. If a target broker lacks disk space, --yes is required.

Fields: with --dry-run those of 'barnabas plan', otherwise dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas broker drain 3 --dry-run
    barnabas broker drain 3 --throttle 50MB/s --rollback back.json`,
		flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "to", Usage: "target broker `IDS`, such as 4,5"}, throttleFlag(),
			&cli.BoolFlag{Name: "wait", Usage: "wait for the reassignment to complete"},
			&cli.BoolFlag{Name: "additional", Usage: "start even if other reassignments are running"},
		}, scope(), planFiles()),
		run: drain,
	}.build()
}

func drain(c *call) (document, error) {
	id, err := brokerID(c.Args().First())
	if err != nil {
		return nil, err
	}
	d, w, to, err := c.plan("drain "+c.Args().First(), func(c *call, w *cluster.World) (plan.Assignment, error) { return planDrain(c, w, c.Args().Slice()) })
	if err != nil {
		return nil, err
	}
	if len(to) > 0 && !c.Bool("dry-run") {
		c.noteMeasure(d.Measure)
	}
	if err := c.warn(c.replicaWarnings(w, to), c.Args().First()); err != nil {
		return nil, err
	}
	if err := d.files(c); err != nil {
		return nil, err
	}
	if c.Bool("dry-run") {
		return d, nil
	}
	if len(d.Warnings) == 0 || c.Bool("yes") {
		if err := c.stepDown(w, id, to); err != nil {
			return nil, err
		}
	}
	result, err := c.executePlan(w, d, to)
	if err != nil || !c.waits() {
		return result, err
	}
	left, err := c.cluster.ReplicasOn(c.ctx, id)
	switch {
	case err != nil:
		return result, err
	case len(left) > 0:
		c.note("Broker %d still has replicas of %s.", id, count(len(left), "partition"))
	case slices.Contains(w.Notes, placement.HiddenTopics):
		c.note("Broker %d may still have replicas of topics that this user may not describe.", id)
	default:
		c.note("Broker %d has no replicas left: it can be stopped.", id)
	}
	return result, nil
}

// stepDown moves leadership away from a broker before anything is copied. It stays the leader of a
// partition that no other replica can lead yet, until the reassignment completes.
func (c *call) stepDown(w *cluster.World, id int32, to plan.Assignment) error {
	first := w.StepDown([]int32{id}, to)
	alive := slices.ContainsFunc(w.Alive, func(b cluster.Broker) bool { return b.ID == id })
	if len(first) == 0 || len(w.Moving) > 0 || !alive {
		return nil
	}
	if _, err := c.cluster.StartMoves(c.ctx, first, -1, false); err != nil {
		return err
	}
	const timeout = 30 * time.Second
	deadline := time.Now().Add(timeout)
	for {
		active, err := c.cluster.Moves(c.ctx)
		if err != nil {
			return err
		}
		if len(active) == 0 || time.Now().After(deadline) {
			return c.elect(first.Partitions())
		}
		select {
		case <-c.ctx.Done():
			return &errInterrupted{"nothing was reassigned"}
		case <-time.After(progressPause / 5):
		}
	}
}
