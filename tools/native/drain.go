package native

import (
	"errors"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/internal/diagnose/placement"
	"barnabas/internal/documents"
	"barnabas/tools/internal/reassignment"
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

func drain(c *call) (document, error) {
	d, err := c.drainArguments()
	if err != nil {
		return nil, err
	}
	shown, w, to, err := c.plan("drain", planDrain)
	if err != nil {
		return nil, err
	}
	k := d.Work(w, to)
	if err := c.admitRound(w, shown, k); err != nil {
		return nil, err
	}
	shown.Rollback = reassignment.Origin(w, k.All()).File()
	if err := shown.files(c, len(k.Start) == 0); err != nil {
		return nil, err
	}
	if c.Bool("dry-run") {
		return shown, nil
	}
	marked := false
	if !scoped(c) {
		marked = c.markDrained(d.Brokers)
	}
	out := &changes{documents.Version, false, []change{}}
	err = c.runRounds(d, w, k, out)
	if err != nil && marked && c.String("output") == "table" {
		c.note("Still marked as drained: %s. 'barnabas broker undrain' removes the mark.", placement.BrokerList(d.Brokers))
	}
	return out.unlessEmpty(err), err
}

// admitRound shows what a round does, and refuses it unless it is confirmed where that is needed.
func (c *call) admitRound(w *cluster.World, shown *planDocument, k reassignment.Work) error {
	if len(k.Start) > 0 && !c.Bool("dry-run") {
		c.noteMeasure(shown.Measure)
	}
	if err := c.warn(c.replicaWarnings(w, k.Start), c.Args().First()); err != nil {
		return err
	}
	return c.admit(shown, k)
}

// runRounds executes the first round and, if the command waits, those that the drain asks for.
func (c *call) runRounds(d reassignment.Drain, w *cluster.World, k reassignment.Work, out *changes) error {
	for {
		failed, err := reassignment.MoveLeaders(c.ctx, c.cluster, d.LeadersFirst(w, k.Start))
		if err != nil && errors.Is(err, c.ctx.Err()) {
			return &errInterrupted{"nothing was reassigned"}
		}
		if err != nil {
			return err
		}
		c.noteUnelected(failed)
		if err := c.executePlan(w, k, out); err != nil {
			return err
		}
		if !c.waits() {
			return c.reportDrain(d.Verdicts(w))
		}
		w, err = c.selectedWorld()
		if err != nil {
			return err
		}
		to, note, err := d.Next(w)
		if err != nil {
			return err
		}
		if note == "" {
			return c.reportDrain(d.Verdicts(w))
		}
		c.note("%s A rollback file does not list them.", note)
		k = d.Work(w, to)
		if err := c.admitRound(w, planOf("drain", w, to, c.measure(w, to)), k); err != nil {
			return err
		}
	}
}

func (c *call) reportDrain(verdicts []reassignment.Verdict) (exit error) {
	for _, v := range verdicts {
		if v.Unknown {
			exit = Incomplete
		}
		if v.Left {
			v.Text += " Repeat the command with --wait."
		}
		// A script that only starts the drain reads documents from standard error.
		if v.Unknown || c.waits() || c.String("output") == "table" {
			c.note("%s", v.Text)
		}
	}
	return exit
}

// markDrained does not fail the drain: brokers can be emptied without the mark, as on Apache Kafka.
func (c *call) markDrained(leaving []int32) (marked bool) {
	const consequence = "new topics and later plans may put replicas there again"
	err := c.cluster.SetDrained(c.ctx, leaving, true)
	if err != nil && (c.String("output") == "table" || !errors.Is(err, cluster.ErrNoBrokerStates)) {
		c.note("Could not mark %s as drained, so %s: %v", placement.BrokerList(leaving), consequence, err)
	}
	if err != nil || c.String("output") != "table" {
		return err == nil
	}
	if older, _ := c.cluster.BrokersIgnoringDrains(c.ctx); len(older) > 0 { // only a hint
		c.note("Topics that are created by %s, of Apache Kafka or an older release, may still get replicas on drained brokers.", placement.BrokerList(older))
	}
	return true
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
		c.note("Still marked as drained: %s. 'barnabas broker undrain' removes the mark. "+
			"The preferred leaders that the drain has changed stay changed until its rollback plan is run.", placement.BrokerList(drained))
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
