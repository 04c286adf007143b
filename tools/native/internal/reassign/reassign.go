package reassign

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/documents"
	"barnabas/tools/kafka"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/reassignment"
)

// Command is `barnabas reassign`.
func Command() *cli.Command {
	c := command.Parent("reassign", "run, watch, throttle and cancel partition reassignments", reassignRun(),
		reassignList(), reassignWatch(), reassignVerify(), reassignCancel(), reassignThrottle())
	return command.Like(c, kafkaReassignPartitions)
}

// planPath returns the path of a plan file; "-" is standard input.
func planPath(argument string) string {
	if argument == "-" {
		return "/dev/stdin"
	}
	return argument
}

// readPlan reads the targets of a file.
func readPlan(argument string) (plan.Assignment, error) {
	return kafka.ReadReassignment(planPath(argument))
}

func reassignRun() *cli.Command {
	return command.Spec{
		Name: "run", Usage: "execute a reassignment plan", Arguments: "FILE", MinArgs: 1, MaxArgs: 1, Alters: true, Risky: true, LongRunning: true,
		Help: `Executes a plan from 'barnabas plan' or a kafka-reassign-partitions file; FILE - is standard input. With --wait or --throttle it prints progress on standard error until the reassignment completes, then elects the preferred leaders and gives the throttle configs their earlier values, also those of a reassignment that it has joined or replaced. It also does that if nothing could be started. 'barnabas reassign throttle' changes the rate meanwhile. After an interrupt or timeout the reassignment and its throttle remain; repeat the command to resume waiting.

If a target broker lacks disk space, --yes is required. If other reassignments are running, --additional is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		Flags: append(StartFlags(AdditionalUsage),
			&cli.StringFlag{Name: "rollback", Usage: "first write the rollback plan to a new `FILE`"}),
		Run: func(c *command.Call) (output.Document, error) {
			targets, err := readPlan(c.Args().First())
			if err != nil {
				return nil, err
			}
			if _, err := input.Rate(c); err != nil { // before the rollback file is written
				return nil, err
			}
			w, err := c.Cluster.World(c.Ctx)
			if err != nil {
				return nil, err
			}
			if err := checkTargets(c, w, targets); err != nil {
				return nil, err
			}
			d := PlanOf("run", w, targets, Measure(c, w, targets))
			k := reassignment.WorkOf(w.Moving, targets, func(plan.Partition, cluster.Move) bool { return false })
			if len(k.Start) > 0 || len(k.Joined) == 0 { // the measure takes running reassignments as done
				NoteMeasure(c, d.Measure)
			}
			if err := c.Warn(ReplicaWarnings(c, w, targets), "reassign"); err != nil {
				return nil, err
			}
			if err := Admit(c, d, k); err != nil {
				return nil, err
			}
			if err := saveOnce(c, c.String("rollback"), d.Rollback, len(w.Placement().Changes(targets)) == 0); err != nil {
				return nil, err
			}
			out := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
			err = ExecutePlan(c, w, k, out)
			return out.UnlessEmpty(err), err
		},
	}.Build()
}

// checkTargets refuses a plan from a file if it cannot be carried out.
func checkTargets(c *command.Call, w *cluster.World, targets plan.Assignment) error {
	// Unlike the World, this request tells a missing topic from one that the user may not describe.
	_, failed, err := c.Cluster.Replicas(c.Ctx, reassignment.Topics(targets))
	if err != nil {
		return err
	}
	for _, topic := range slices.Sorted(maps.Keys(failed)) {
		return fmt.Errorf("topic %s: %w", topic, failed[topic])
	}
	return reassignment.CheckTargets(w, targets)
}

const progressFields = `Fields: moves (topic, partition, replicas, adding_replicas, removing_replicas, bytes_left, rate_bytes_per_second, eta_seconds, stalled, no_leader, offline_replicas, replicas_catching_up), bytes_left, rate_bytes_per_second, eta_seconds, stalled, throttles (broker, setting, bytes_per_second).`

func reassignList() *cli.Command {
	return command.Spec{
		Name: "list", Usage: "list running reassignments with remaining bytes and throttles", Watchable: true,
		Help: "Lists all running reassignments. For rates, use 'barnabas reassign watch'.\n\n" + progressFields,
		Run: func(c *command.Call) (output.Document, error) {
			left, total, pace, err := c.Cluster.Follow(nil).Look(c.Ctx)
			if err != nil {
				return nil, err
			}
			throttles, err := c.Cluster.Throttles(c.Ctx)
			return progressOf(left, total, pace, throttles), err
		},
	}.Build()
}

func reassignWatch() *cli.Command {
	return command.Spec{
		Name: "watch", Usage: "wait for all reassignments to complete, then remove the throttles", Alters: true, LongRunning: true,
		Help: `Prints the remaining bytes, rate and estimated time until no reassignment is running; -o json prints one document per line. Then it removes the throttle of these reassignments and of earlier native commands, unless --keep-throttles is given. Throttles that were set before are restored. A reassignment is stalled if it has copied nothing for 10 s, or for 30 s under a throttle. An interrupt ends it with exit code 1.

` + progressFields,
		Flags: []cli.Flag{keepThrottlesFlag(),
			&cli.DurationFlag{Name: "interval", Value: command.ProgressEvery, Usage: "`DURATION` between progress reports"}},
		Run: func(c *command.Call) (output.Document, error) {
			format := c.String("output")
			ended, err := follow(c, nil, c.Duration("interval"), func(d *progressDocument) error {
				command.SeparateRuns(c.App.Writer, format)
				return c.Emit(d)
			})
			if err == nil && !keepsThrottles(c) {
				if err = restoreThrottles(c, ended); err == nil {
					noteOtherThrottles(c)
				}
			}
			if err != nil {
				return nil, err
			}
			return progressOf(nil, 0, &cluster.Pace{}, nil), nil
		},
	}.Build()
}

func reassignCancel() *cli.Command {
	return command.Spec{
		Name: "cancel", Usage: "cancel running reassignments", Arguments: "[FILE]", MaxArgs: 1, Alters: true, Warns: true,
		Help: `Cancels the reassignments of the partitions in FILE, or with --all every reassignment, and removes their throttles. Throttles that were set before are restored. Data already copied to new replicas is deleted, except on a broker that is down. It warns if a partition needs the new replicas in its ISR. The remaining replicas keep the order of the reassignment, which can change the preferred leader; the rollback plan restores the earlier order.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		Flags: []cli.Flag{&cli.BoolFlag{Name: "all", Usage: "cancel all running reassignments"}},
		Run:   cancelReassignments,
	}.Build()
}

func cancelReassignments(c *command.Call) (output.Document, error) {
	if (c.NArg() == 1) == c.Bool("all") {
		return nil, command.UsageErrorf("either FILE or --all is required")
	}
	moves, err := c.Cluster.RunningMoves(c.Ctx)
	if err != nil {
		return nil, err
	}
	if c.NArg() == 1 {
		targets, err := readPlan(c.Args().First())
		if err != nil {
			return nil, err
		}
		moves = reassignment.Among(moves, targets)
	}
	origin := plan.Assignment{}
	for p, m := range moves {
		origin[p] = m.Origin()
	}
	topics := topicStates(c, origin)
	if err := c.Warn(warning.Cancel(moves, topics), "cancel"); err != nil {
		return nil, err
	}
	d := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
	if !d.DryRun && len(moves) > 0 {
		err = c.Cluster.CancelMoves(c.Ctx, origin.Partitions())
	}
	refused := &cluster.RefusedError{}
	if err != nil && !errors.As(err, &refused) {
		return nil, err
	}
	abandoned := false
	for _, p := range origin.Partitions() {
		if reassignment.RefusedForDeletion(refused.Partitions[p]) { // Kafka says that the partition does not exist
			refused.Partitions[p] = &cluster.ResponseError{Code: kerr.UnknownTopicOrPartition, Message: "the topic is being deleted"}
			abandoned = true
		}
		_ = d.Result(command.Change{Kind: "partition", Name: p.String(), Action: "cancel", What: "reassignment",
			From: output.Textf("%s", output.IDs(moves[p].Replicas)), To: output.Textf("%s", output.IDs(origin[p]))}, refused.Partitions[p])
	}
	maps.DeleteFunc(moves, func(p plan.Partition, _ cluster.Move) bool { return refused.Partitions[p] != nil })
	if abandoned {
		c.Note("%s", reassignment.AbandonedNote)
	}
	if note := reassignment.CancellationNote(moves, topics); note != "" && c.String("output") == "table" {
		c.Note("%s", note)
	}
	noteLeftovers(c, reassignment.DroppedByCancelling(moves))
	if !d.DryRun {
		if err := restoreThrottles(c, moves); err != nil {
			return d, err
		}
		noteOtherThrottles(c)
		noteStillDrained(c, moves)
	}
	if len(refused.Partitions) > 0 {
		return d, command.ExitOf(refused)
	}
	return d, nil
}

// noteStillDrained says that cancelling a drain's reassignments has not removed its mark.
func noteStillDrained(c *command.Call, cancelled cluster.Moves) {
	if len(cancelled) == 0 || c.String("output") != "table" {
		return
	}
	records, _ := c.Cluster.BrokerStates(c.Ctx) // only a hint
	var drained []int32
	for _, m := range cancelled {
		for _, id := range m.Removing {
			if records[id].Drained {
				drained = append(drained, id)
			}
		}
	}
	if len(drained) > 0 {
		c.Note("Still marked as drained: %s. 'barnabas broker undrain' removes the mark. "+
			"The preferred leaders that the drain has changed stay changed until its rollback plan is run.", plan.BrokerList(drained))
	}
}
