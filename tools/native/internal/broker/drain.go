package broker

import (
	"errors"
	"slices"
	"strconv"

	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/native/internal/reassign"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

func brokerDrain() *cli.Command {
	return command.Spec{
		Name: "drain", Usage: "reassign all replicas off brokers, so that they can be stopped",
		Arguments: "BROKER...", MinArgs: 1, MaxArgs: -1, Alters: true, Risky: true, LongRunning: true,
		Help: `Marks the brokers as drained, moves leadership off them, and reassigns their replicas to other brokers. No other replica moves. The brokers may be down; name all lost brokers in one command. Until 'barnabas broker undrain', plans and new topics give a drained broker no replica, unless they name it or are impossible without it. With --topic or --match the brokers are not marked. Apache Kafka has no such mark.

With --wait or --throttle it prints progress on standard error, also moves replicas that were created meanwhile, and exits with 0 only if the brokers are empty. Otherwise it only starts the reassignments. The exit code is 6 if ACLs may hide replicas on the brokers. After an interrupt, repeat the command: it joins the running reassignments.

With --dry-run it shows the plan, as 'barnabas plan drain' does. If a target broker lacks disk space, --yes is required.

Fields: with --dry-run those of 'barnabas plan', otherwise dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas broker drain 3 --dry-run
    barnabas broker drain 3 6 --throttle 50MB/s --rollback back.json`,
		Flags: slices.Concat([]cli.Flag{reassign.TargetsFlag()}, reassign.StartFlags(reassign.AdditionalUsage),
			reassign.Scope(), reassign.PlanFiles()),
		Run: drain,
	}.Build()
}

func drain(c *command.Call) (output.Document, error) {
	d, err := reassign.DrainArguments(c)
	if err != nil {
		return nil, err
	}
	shown, w, to, err := reassign.MakePlan(c, "drain", reassign.PlanDrain)
	if err != nil {
		return nil, err
	}
	k := d.Work(w, to)
	if err := admitRound(c, w, shown, k); err != nil {
		return nil, err
	}
	shown.Rollback = reassignment.Origin(w, k.All()).File()
	if err := shown.Files(c, len(k.Start) == 0); err != nil {
		return nil, err
	}
	if c.Bool("dry-run") {
		return shown, nil
	}
	marked := false
	if !input.Scoped(c) {
		marked = markDrained(c, d.Brokers)
	}
	out := &command.Changes{Version: documents.Version, DryRun: false, Changes: []command.Change{}}
	err = runRounds(c, d, w, k, out)
	if err != nil && marked && c.String("output") == "table" {
		c.Note("Still marked as drained: %s. 'barnabas broker undrain' removes the mark.", plan.BrokerList(d.Brokers))
	}
	return out.UnlessEmpty(err), err
}

// admitRound shows what a round does, and refuses it unless it is confirmed where that is needed.
func admitRound(c *command.Call, w *cluster.World, shown *reassign.PlanDocument, k reassignment.Work) error {
	if len(k.Start) > 0 && !c.Bool("dry-run") {
		reassign.NoteMeasure(c, shown.Measure)
	}
	if err := c.Warn(reassign.ReplicaWarnings(c, w, k.Start), c.Args().First()); err != nil {
		return err
	}
	return reassign.Admit(c, shown, k)
}

// runRounds executes the first round and, if the command waits, those that the drain asks for.
func runRounds(c *command.Call, d reassignment.Drain, w *cluster.World, k reassignment.Work, out *command.Changes) error {
	for {
		failed, err := reassignment.MoveLeaders(c.Ctx, c.Cluster, d.LeadersFirst(w, k.Start))
		if err != nil && errors.Is(err, c.Ctx.Err()) {
			return &command.InterruptedError{What: "nothing was reassigned"}
		}
		if err != nil {
			return err
		}
		reassign.NoteUnelected(c, failed)
		if err := reassign.ExecutePlan(c, w, k, out); err != nil {
			return err
		}
		if !c.Waits() {
			return reportDrain(c, d.Verdicts(w))
		}
		w, err = reassign.SelectedWorld(c)
		if err != nil {
			return err
		}
		round, err := d.Next(w)
		if err != nil {
			return err
		}
		if round == nil {
			return reportDrain(c, d.Verdicts(w))
		}
		c.Note("%s A rollback file does not list them.", round.Note)
		k = d.Work(w, round.To)
		if err := admitRound(c, w, reassign.PlanOf("drain", w, round.To, reassign.Measure(c, w, round.To)), k); err != nil {
			return err
		}
	}
}

func reportDrain(c *command.Call, verdicts []reassignment.Verdict) (exit error) {
	for _, v := range verdicts {
		if v.Unknown {
			exit = command.Incomplete
		}
		if v.Left {
			v.Text += " Repeat the command with --wait."
		}
		// A script that only starts the drain reads documents from standard error.
		if v.Unknown || c.Waits() || c.String("output") == "table" {
			c.Note("%s", v.Text)
		}
	}
	return exit
}

// markDrained does not fail the drain: brokers can be emptied without the mark, as on Apache Kafka.
func markDrained(c *command.Call, leaving []int32) (marked bool) {
	const consequence = "new topics and later plans may put replicas there again"
	err := c.Cluster.SetDrained(c.Ctx, leaving, true)
	if err != nil && (c.String("output") == "table" || !errors.Is(err, cluster.ErrNoBrokerStates)) {
		c.Note("Could not mark %s as drained, so %s: %v", plan.BrokerList(leaving), consequence, err)
	}
	if err != nil || c.String("output") != "table" {
		return err == nil
	}
	if older, _ := c.Cluster.BrokersIgnoringDrains(c.Ctx); len(older) > 0 { // only a hint
		c.Note("Topics that are created by %s may still get replicas on drained brokers: Apache Kafka and brokers without this feature ignore the mark.", plan.BrokerList(older))
	}
	return true
}

func brokerUndrain() *cli.Command {
	return command.Spec{
		Name: "undrain", Usage: "let drained brokers get replicas again", Arguments: "BROKER...", MinArgs: 1, MaxArgs: -1, Alters: true,
		Help: `Removes the mark of 'barnabas broker drain', so that plans and new topics use the brokers again. The brokers may be down. It moves no replica, and cancels no reassignment; 'barnabas plan fill' plans the return of replicas. It needs Alter on the cluster.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).

    barnabas broker undrain 3`,
		Run: undrain,
	}.Build()
}

func undrain(c *command.Call) (output.Document, error) {
	named, err := reassign.BrokerArguments(c)
	if err != nil {
		return nil, err
	}
	records, err := c.Cluster.BrokerStates(c.Ctx)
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
	out := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
	if !out.DryRun {
		if err := c.Cluster.SetDrained(c.Ctx, drained, false); err != nil {
			return nil, err
		}
	}
	for _, id := range drained {
		_ = out.Result(command.Change{Kind: "broker", Name: strconv.Itoa(int(id)), Action: "set", What: "drained", From: new("true"), To: new("false")}, nil)
	}
	return out, nil
}
