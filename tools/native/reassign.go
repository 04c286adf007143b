package native

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/documents"
	"barnabas/tools"
)

func reassignCommand() *cli.Command {
	return parent("reassign", "run, watch, throttle and cancel partition reassignments", reassignRun(),
		reassignList(), reassignWatch(), reassignVerify(), reassignCancel(), reassignThrottle())
}

// readPlan reads the targets of a file; "-" is standard input.
func readPlan(path string) (plan.Assignment, error) {
	if path == "-" {
		path = "/dev/stdin"
	}
	return tools.ReadReassignment(path)
}

func reassignRun() *cli.Command {
	return command{
		name: "run", usage: "execute a reassignment plan", arguments: "FILE", minArgs: 1, maxArgs: 1, alters: true, risky: true, longRunning: true,
		help: `Executes a plan from 'barnabas plan' or a kafka-reassign-partitions file; FILE - is standard input. With --wait or --throttle it prints progress on standard error until the reassignment completes, then elects the preferred leaders and gives the throttle configs their earlier values. It also does that if nothing could be started. 'barnabas reassign throttle' changes the rate meanwhile. After an interrupt or timeout the reassignment and its throttle remain; 'barnabas reassign watch' resumes waiting.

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
			if _, err := c.cluster.Admissible(c.ctx, targets); err != nil {
				return nil, err
			}
			d := planOf("run", w, targets, c.measure(w, targets))
			c.noteMeasure(d.Measure)
			if err := c.warn(c.replicaWarnings(w, targets), "reassign"); err != nil {
				return nil, err
			}
			if err := save(c.String("rollback"), d.Rollback); err != nil {
				return nil, err
			}
			return c.executePlan(w, d, targets)
		},
	}.build()
}

// executePlan starts a plan's reassignments and, on request, waits for them.
func (c *call) executePlan(w *cluster.World, d *planDocument, targets plan.Assignment) (document, error) {
	rate, err := c.rate()
	if err != nil {
		return nil, err
	}
	out := &changes{documents.Version, c.Bool("dry-run"), []change{}}
	if len(d.Warnings) > 0 && !out.DryRun && !c.Bool("yes") {
		return nil, fmt.Errorf("%s; use --yes to proceed anyway", d.Warnings[0])
	}
	waits := c.waits()
	action := "start moving"
	if waits {
		action = "move"
	}
	if !out.DryRun && len(targets) > 0 {
		unreachable, err := c.startReassignments(targets, rate)
		if len(unreachable) > 0 {
			c.note("Brokers %s are not registered and cannot be throttled.", ids(unreachable))
		}
		var refused *cluster.RefusedError
		if err != nil && !errors.As(err, &refused) {
			return nil, err
		}
		started := maps.Clone(targets)
		if refused != nil {
			maps.DeleteFunc(started, func(p plan.Partition, _ []int32) bool { return refused.Partitions[p] != nil })
		}
		if waits && len(started) > 0 {
			if err := c.awaitReassignments(w, started, rate >= 0); err != nil {
				return nil, err
			}
		}
		if refused != nil {
			for _, m := range d.Moves {
				_ = out.result(reassigned(m, action), refused.Partitions[plan.Partition{Topic: m.Topic, ID: m.Partition}])
			}
			return out, exitOf(refused)
		}
	}
	for _, m := range d.Moves {
		_ = out.result(reassigned(m, action), nil)
	}
	return out, nil
}

func reassigned(m plannedReassignment, action string) change {
	return change{Kind: "partition", Name: plan.Partition{Topic: m.Topic, ID: m.Partition}.String(),
		Action: action, What: "replicas", From: newText("%s", ids(m.From)), To: newText("%s", ids(m.To))}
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

// newPreferredLeaders returns the partitions whose preferred leader changes.
func newPreferredLeaders(w *cluster.World, targets plan.Assignment) []plan.Partition {
	var list []plan.Partition
	for _, p := range w.Partitions {
		if to := targets[p.Partition]; len(to) > 0 && to[0] != p.Replicas[0] {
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

func topicsOf(targets plan.Assignment) []string {
	var names []string
	for _, p := range targets.Partitions() {
		names = append(names, p.Topic)
	}
	return slices.Compact(names)
}

const progressFields = `Fields: moves (topic, partition, replicas, adding_replicas, removing_replicas, bytes_left, rate_bytes_per_second, eta_seconds, stalled), bytes_left, rate_bytes_per_second, eta_seconds, stalled, throttles (broker, setting, bytes_per_second).`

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
		help: `Prints the remaining bytes, rate and estimated time until no reassignment is running; -o json prints one document per line. Then it removes the throttle of these reassignments and of earlier native commands, unless --keep-throttles is given. Throttles that were set before are restored. A reassignment is stalled if it has copied nothing for 10 s.

` + progressFields,
		flags: []cli.Flag{&cli.BoolFlag{Name: "keep-throttles", Usage: "do not remove the throttles"},
			&cli.DurationFlag{Name: "interval", Value: progressEvery, Usage: "`DURATION` between progress reports"}},
		run: func(c *call) (document, error) {
			format := c.String("output")
			ended, err := c.follow(nil, c.Duration("interval"), func(d *progressDocument) error {
				separateRuns(c.App.Writer, format)
				return c.emit(d)
			})
			var interrupted *errInterrupted
			if errors.As(err, &interrupted) {
				return nil, nil
			}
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
		name: "cancel", usage: "cancel running reassignments", arguments: "[FILE]", maxArgs: 1, alters: true,
		help: `Cancels the reassignments of the partitions in FILE, or with --all every reassignment, and removes their throttles. Throttles that were set before are restored. Data already copied to new replicas is deleted.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error).`,
		flags: []cli.Flag{&cli.BoolFlag{Name: "all", Usage: "cancel all running reassignments"}},
		run: func(c *call) (document, error) {
			if (c.NArg() == 1) == c.Bool("all") {
				return nil, wrongUsage("either FILE or --all is required")
			}
			active, err := c.cluster.Moves(c.ctx)
			if err != nil {
				return nil, err
			}
			list := plan.Assignment{}
			if c.NArg() == 1 {
				targets, err := readPlan(c.Args().First())
				if err != nil {
					return nil, err
				}
				for p := range targets {
					if _, reassigning := active[p]; reassigning {
						list[p] = nil
					}
				}
			} else {
				for p := range active {
					list[p] = nil
				}
			}
			d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
			if !d.DryRun && len(list) > 0 {
				err = c.cluster.CancelMoves(c.ctx, list.Partitions())
			}
			var refused *cluster.RefusedError
			if err != nil && !errors.As(err, &refused) {
				return nil, err
			}
			for _, p := range list.Partitions() {
				one := change{Kind: "partition", Name: p.String(), Action: "cancel", What: "reassignment", From: newText("%s",
					ids(active[p].Replicas)), To: newText("%s", ids(plan.Without(active[p].Replicas, active[p].Adding)))}
				if refused != nil {
					_ = d.result(one, refused.Partitions[p])
					continue
				}
				_ = d.result(one, nil)
			}
			if !d.DryRun {
				maps.DeleteFunc(active, func(p plan.Partition, _ cluster.Move) bool {
					_, listed := list[p]
					return !listed || refused != nil && refused.Partitions[p] != nil
				})
				if err := c.restoreThrottles(active); err != nil {
					return d, err
				}
				c.noteOtherThrottles()
			}
			if refused != nil {
				return d, exitOf(refused)
			}
			return d, nil
		},
	}.build()
}
