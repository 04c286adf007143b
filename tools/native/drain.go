package native

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/placement"
	"barnabas/internal/documents"
	"barnabas/textfile"
)

func brokerDrain() *cli.Command {
	return command{
		name: "drain", usage: "reassign all replicas off brokers, so that they can be stopped",
		arguments: "BROKER...", minArgs: 1, maxArgs: -1, alters: true, risky: true, longRunning: true,
		help: `Marks the brokers as drained, moves leadership off them, and reassigns their replicas to other brokers. No other replica moves. The brokers may be down; name all lost brokers in one command. Until 'barnabas broker undrain', plans and new topics give a drained broker no replica, unless they name it or are impossible without it. With --topic or --match the brokers are not marked. Apache Kafka has no such mark.

With --wait or --throttle it prints progress on standard error, also moves replicas that were created meanwhile, and exits with 0 only if the brokers are empty. Otherwise it only starts the reassignments. The exit code is 6 if ACLs may hide replicas on the brokers. After an interrupt, repeat the command: it joins the running reassignments.

With --dry-run it shows the plan, as 'barnabas plan drain' does. If a target broker lacks disk space, --yes is required.

Fields: with --dry-run those of 'barnabas plan', otherwise dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas broker drain 3 --dry-run
    barnabas broker drain 3 6 --throttle 50MB/s --rollback back.json`,
		flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "to", Usage: "target broker `IDS`, such as 4,5"}, throttleFlag(),
			&cli.BoolFlag{Name: "wait", Usage: "wait for the reassignment to complete"},
			&cli.BoolFlag{Name: "additional", Usage: "start even if other reassignments are running"},
		}, scope(), planFiles()),
		run: drain,
	}.build()
}

// drainRound is one plan of a drain, with the cluster that it was made for.
type drainRound struct {
	leaving []int32
	world   *cluster.World
	plan    *planDocument
	work    work
}

func (c *call) planDrainRound(leaving []int32) (drainRound, error) {
	d, w, to, err := c.plan("drain", planDrain)
	if err != nil {
		return drainRound{}, err
	}
	return drainRound{leaving, w, d, drainWork(w, leaving, to)}, nil
}

// drainWork joins or replaces the running reassignments that involve the leaving brokers.
func drainWork(w *cluster.World, leaving []int32, to plan.Assignment) work {
	affected := map[plan.Partition]bool{}
	for _, p := range w.PartitionsOn(leaving...) {
		affected[p] = true
	}
	return workOf(w.Moving, to, func(p plan.Partition, _ cluster.Move) bool { return affected[p] })
}

func drain(c *call) (document, error) {
	leaving, err := c.brokerArguments()
	if err != nil {
		return nil, err
	}
	r, err := c.planDrainRound(leaving)
	if err != nil {
		return nil, err
	}
	if err := c.admitDrain(r); err != nil {
		return nil, err
	}
	r.plan.Rollback = originOf(r.world, r.work.all()).File()
	if err := r.plan.files(c, len(r.work.start) == 0); err != nil {
		return nil, err
	}
	if c.Bool("dry-run") {
		return r.plan, nil
	}
	if !scoped(c) {
		c.markDrained(leaving)
	}
	out := &changes{documents.Version, false, []change{}}
	err = c.drainUntilEmpty(r, out)
	return out.unlessEmpty(err), err
}

// admitDrain shows what a round does, and refuses it unless it is confirmed where that is needed.
func (c *call) admitDrain(r drainRound) error {
	if len(r.work.start) > 0 && !c.Bool("dry-run") {
		c.noteMeasure(r.plan.Measure)
	}
	if err := c.warn(c.replicaWarnings(r.world, r.work.start), c.Args().First()); err != nil {
		return err
	}
	return c.admit(r.plan, r.work)
}

// maxDrainRounds ends a drain while clients keep creating replicas on the brokers, which they can do
// on Apache Kafka, or with explicit assignments.
const maxDrainRounds = 5

// drainUntilEmpty executes a round. If the command waits, it then reads the cluster again, and goes on
// until that shows no replica on the brokers.
func (c *call) drainUntilEmpty(r drainRound, out *changes) error {
	for round := 1; ; round++ {
		if err := c.stepDown(r.world, r.leaving, r.work.start); err != nil {
			return err
		}
		if err := c.executePlan(r.world, r.work, out); err != nil {
			return err
		}
		if !c.waits() {
			return c.reportDrain(r)
		}
		var err error
		r, err = c.planDrainRound(r.leaving)
		if err != nil {
			return err
		}
		left := r.world.PartitionsOn(r.leaving...)
		if len(left) == 0 {
			return c.reportDrain(r)
		}
		if round == maxDrainRounds {
			return fmt.Errorf("replicas keep being added to %s, now of %s", placement.BrokerList(r.leaving), textfile.List(left, ", "))
		}
		c.note("Replicas of %s were added meanwhile, and are moved too. A rollback file does not list them.", count(len(left), "partition"))
		if err := c.admitDrain(r); err != nil {
			return err
		}
	}
}

// reportDrain says whether each broker was empty when the round was planned.
func (c *call) reportDrain(r drainRound) (exit error) {
	for _, id := range r.leaving {
		text, known := drainVerdict(r.world, id)
		if !known {
			exit = Incomplete
		}
		// A script that only starts the drain reads documents from standard error.
		if !known || c.waits() || c.String("output") == "table" {
			c.note("%s", text)
		}
	}
	return exit
}

// drainVerdict describes what is left on a broker. known is false if there may be more.
func drainVerdict(w *cluster.World, id int32) (text string, known bool) {
	left, wholeBroker := len(w.PartitionsOn(id)), w.Moves == nil
	switch {
	case wholeBroker && slices.Contains(w.MayHide, id):
		return fmt.Sprintf("Broker %d may still have replicas of topics that this user may not describe: do not stop it. "+
			"Draining all replicas needs Describe on every topic.", id), false
	case left > 0:
		return fmt.Sprintf("Broker %d still has replicas of %s: do not stop it yet. Repeat the command with --wait.", id, count(left, "partition")), true
	case !wholeBroker:
		return fmt.Sprintf("Broker %d has no replicas of the selected topics left.", id), true
	}
	return fmt.Sprintf("Broker %d has no replicas left: it can be stopped.", id), true
}

// markDrained does not fail the drain: brokers can be emptied without the mark, as on Apache Kafka.
func (c *call) markDrained(leaving []int32) {
	const consequence = "new topics and later plans may put replicas there again"
	err := c.cluster.SetDrained(c.ctx, leaving, true)
	if err != nil && (c.String("output") == "table" || !errors.Is(err, cluster.ErrNoBrokerStates)) {
		c.note("Could not mark %s as drained, so %s: %v", placement.BrokerList(leaving), consequence, err)
	}
	if err != nil || c.String("output") != "table" {
		return
	}
	if older, _ := c.cluster.BrokersIgnoringDrains(c.ctx); len(older) > 0 { // only a hint
		c.note("Topics that are created by %s, of Apache Kafka or an older release, may still get replicas on drained brokers.", placement.BrokerList(older))
	}
}

// noteStillDrained says that cancelling a drain's reassignments has not removed its mark.
func (c *call) noteStillDrained(cancelled cluster.Moves) {
	if len(cancelled) == 0 || c.String("output") != "table" {
		return
	}
	records, _ := c.cluster.BrokerStates(c.ctx) // only a hint
	var drained []int32
	for _, m := range cancelled {
		for _, id := range m.Removing {
			if records[id].Drained {
				drained = append(drained, id)
			}
		}
	}
	if len(drained) > 0 {
		c.note("Still marked as drained: %s. 'barnabas broker undrain' removes the mark.", placement.BrokerList(drained))
	}
}

func brokerUndrain() *cli.Command {
	return command{
		name: "undrain", usage: "let drained brokers get replicas again", arguments: "BROKER...", minArgs: 1, maxArgs: -1, alters: true,
		help: `Removes the mark of 'barnabas broker drain', so that plans and new topics use the brokers again. The brokers may be down. It moves no replica, and cancels no reassignment; 'barnabas plan fill' plans the return of replicas. It needs Alter on the cluster.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas broker undrain 3`,
		run: undrain,
	}.build()
}

func undrain(c *call) (document, error) {
	named, err := c.brokerArguments()
	if err != nil {
		return nil, err
	}
	records, err := c.cluster.BrokerStates(c.ctx)
	if err != nil {
		return nil, err
	}
	var drained []int32
	for _, id := range named {
		record, known := records[id]
		if !known {
			return nil, &cluster.NotFoundError{Kind: "broker", Name: strconv.Itoa(int(id))}
		}
		if record.Drained {
			drained = append(drained, id)
		}
	}
	out := &changes{documents.Version, c.Bool("dry-run"), []change{}}
	if !out.DryRun {
		if err := c.cluster.SetDrained(c.ctx, drained, false); err != nil {
			return nil, err
		}
	}
	for _, id := range drained {
		_ = out.result(change{Kind: "broker", Name: strconv.Itoa(int(id)), Action: "set", What: "drained", From: new("true"), To: new("false")}, nil)
	}
	return out, nil
}

// stepDown moves leadership away from brokers before anything is copied. One stays the leader of a
// partition that no other replica can lead yet, until the reassignment completes.
func (c *call) stepDown(w *cluster.World, leaving []int32, to plan.Assignment) error {
	first := w.StepDown(leaving, to)
	if len(first) == 0 || len(w.Moving) > 0 || !slices.ContainsFunc(leaving, w.IsAlive) {
		return nil
	}
	if _, err := c.cluster.StartMoves(c.ctx, first, -1, false); err != nil {
		return err
	}
	const timeout = 30 * time.Second
	deadline := time.Now().Add(timeout)
	for {
		active, err := c.cluster.RunningMoves(c.ctx)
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
