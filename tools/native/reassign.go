package native

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/warning"
	"barnabas/internal/documents"
	"barnabas/tools"
	"barnabas/tools/internal/reassignment"
)

func reassignCommand() *cli.Command {
	return parent("reassign", "run, watch, throttle and cancel partition reassignments", reassignRun(),
		reassignList(), reassignWatch(), reassignVerify(), reassignCancel(), reassignThrottle())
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
	return tools.ReadReassignment(planPath(argument))
}

func reassignRun() *cli.Command {
	return command{
		name: "run", usage: "execute a reassignment plan", arguments: "FILE", minArgs: 1, maxArgs: 1, alters: true, risky: true, longRunning: true,
		help: `Executes a plan from 'barnabas plan' or a kafka-reassign-partitions file; FILE - is standard input. With --wait or --throttle it prints progress on standard error until the reassignment completes, then elects the preferred leaders and gives the throttle configs their earlier values, also those of a reassignment that it has joined or replaced. It also does that if nothing could be started. 'barnabas reassign throttle' changes the rate meanwhile. After an interrupt or timeout the reassignment and its throttle remain; repeat the command to resume waiting.

If a target broker lacks disk space, --yes is required. If other reassignments are running, --additional is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		flags: []cli.Flag{throttleFlag(), &cli.BoolFlag{Name: "wait", Usage: "wait for the reassignment to complete"},
			&cli.BoolFlag{Name: "additional", Usage: "start even if other reassignments are running"},
			&cli.StringFlag{Name: "rollback", Usage: "first write the rollback plan to a new `FILE`"}},
		run: func(c *call) (document, error) {
			targets, err := readPlan(c.Args().First())
			if err != nil {
				return nil, err
			}
			if _, err := c.rate(); err != nil { // before the rollback file is written
				return nil, err
			}
			w, err := c.cluster.World(c.ctx)
			if err != nil {
				return nil, err
			}
			if err := c.checkTargets(w, targets); err != nil {
				return nil, err
			}
			d := planOf("run", w, targets, c.measure(w, targets))
			k := reassignment.WorkOf(w.Moving, targets, func(plan.Partition, cluster.Move) bool { return false })
			if len(k.Start) > 0 || len(k.Joined) == 0 { // the measure takes running reassignments as done
				c.noteMeasure(d.Measure)
			}
			if err := c.warn(c.replicaWarnings(w, targets), "reassign"); err != nil {
				return nil, err
			}
			if err := c.admit(d, k); err != nil {
				return nil, err
			}
			if err := c.saveOnce(c.String("rollback"), d.Rollback, len(w.Changes(targets)) == 0); err != nil {
				return nil, err
			}
			out := &changes{documents.Version, c.Bool("dry-run"), []change{}}
			err = c.executePlan(w, k, out)
			return out.unlessEmpty(err), err
		},
	}.build()
}

// checkTargets refuses a plan from a file if it cannot be carried out.
func (c *call) checkTargets(w *cluster.World, targets plan.Assignment) error {
	// Unlike the World, this request tells a missing topic from one that the user may not describe.
	_, failed, err := c.cluster.Replicas(c.ctx, reassignment.Topics(targets))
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
	return command{
		name: "list", usage: "list running reassignments with remaining bytes and throttles", watchable: true,
		help: "Lists all running reassignments. For rates, use 'barnabas reassign watch'.\n\n" + progressFields,
		run: func(c *call) (document, error) {
			left, total, pace, err := c.cluster.Follow(nil).Look(c.ctx)
			if err != nil {
				return nil, err
			}
			throttles, err := c.cluster.Throttles(c.ctx)
			return progressOf(left, total, pace, throttles), err
		},
	}.build()
}

func reassignWatch() *cli.Command {
	return command{
		name: "watch", usage: "wait for all reassignments to complete, then remove the throttles", alters: true, longRunning: true,
		help: `Prints the remaining bytes, rate and estimated time until no reassignment is running; -o json prints one document per line. Then it removes the throttle of these reassignments and of earlier native commands, unless --keep-throttles is given. Throttles that were set before are restored. A reassignment is stalled if it has copied nothing for 10 s, or for 30 s under a throttle. An interrupt ends it with exit code 1.

` + progressFields,
		flags: []cli.Flag{&cli.BoolFlag{Name: "keep-throttles", Usage: "do not remove the throttles"},
			&cli.DurationFlag{Name: "interval", Value: progressEvery, Usage: "`DURATION` between progress reports"}},
		run: func(c *call) (document, error) {
			format := c.String("output")
			ended, err := c.follow(nil, c.Duration("interval"), func(d *progressDocument) error {
				separateRuns(c.App.Writer, format)
				return c.emit(d)
			})
			if err == nil && !c.keepsThrottles() {
				if err = c.restoreThrottles(ended); err == nil {
					c.noteOtherThrottles()
				}
			}
			if err != nil {
				return nil, err
			}
			return progressOf(nil, 0, &cluster.Pace{}, nil), nil
		},
	}.build()
}

func reassignCancel() *cli.Command {
	return command{
		name: "cancel", usage: "cancel running reassignments", arguments: "[FILE]", maxArgs: 1, alters: true, warns: true,
		help: `Cancels the reassignments of the partitions in FILE, or with --all every reassignment, and removes their throttles. Throttles that were set before are restored. Data already copied to new replicas is deleted, except on a broker that is down. It warns if a partition needs the new replicas in its ISR. The remaining replicas keep the order of the reassignment, which can change the preferred leader; the rollback plan restores the earlier order.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		flags: []cli.Flag{&cli.BoolFlag{Name: "all", Usage: "cancel all running reassignments"}},
		run:   cancelReassignments,
	}.build()
}

func cancelReassignments(c *call) (document, error) {
	if (c.NArg() == 1) == c.Bool("all") {
		return nil, wrongUsage("either FILE or --all is required")
	}
	moves, err := c.cluster.RunningMoves(c.ctx)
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
	topics := c.topicStates(origin)
	if err := c.warn(warning.Cancel(moves, topics), "cancel"); err != nil {
		return nil, err
	}
	d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
	if !d.DryRun && len(moves) > 0 {
		err = c.cluster.CancelMoves(c.ctx, origin.Partitions())
	}
	refused := &cluster.RefusedError{}
	if err != nil && !errors.As(err, &refused) {
		return nil, err
	}
	for _, p := range origin.Partitions() {
		_ = d.result(change{Kind: "partition", Name: p.String(), Action: "cancel", What: "reassignment",
			From: newText("%s", ids(moves[p].Replicas)), To: newText("%s", ids(origin[p]))}, refused.Partitions[p])
	}
	maps.DeleteFunc(moves, func(p plan.Partition, _ cluster.Move) bool { return refused.Partitions[p] != nil })
	if note := reassignment.CancellationNote(moves, topics); note != "" && c.String("output") == "table" {
		c.note("%s", note)
	}
	c.noteLeftovers(reassignment.DroppedByCancelling(moves))
	if !d.DryRun {
		if err := c.restoreThrottles(moves); err != nil {
			return d, err
		}
		c.noteOtherThrottles()
		c.noteStillDrained(moves)
	}
	if len(refused.Partitions) > 0 {
		return d, exitOf(refused)
	}
	return d, nil
}
