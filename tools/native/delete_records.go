package native

import (
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/warning"
	"barnabas/internal/documents"
)

func topicDeleteRecords() *cli.Command {
	return command{
		name: "delete-records", usage: "delete the oldest records of a topic", arguments: "TOPIC[:PARTITION,...]",
		minArgs: 1, maxArgs: 1, alters: true, risky: true,
		help: `Raises the log start offset of a topic's partitions, or of the given ones. It warns of the groups that have not consumed these records. Nothing is deleted if a partition is offline, if the offset is beyond a partition's end, or if cleanup.policy lacks delete. At a terminal the topic's name must be typed to confirm; otherwise --yes is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error). from and to are the old and the new log start offset.

    barnabas topic delete-records orders --before-time 2026-01-31T09:00 --dry-run
    barnabas topic delete-records orders:3 --before-offset 1500 --yes`,
		flags: []cli.Flag{
			&cli.Int64Flag{Name: "before-offset", Usage: "delete the records below `OFFSET`"},
			&cli.StringFlag{Name: "before-time", Usage: "delete up to the first record with a timestamp of at least `TIME`"},
			&cli.BoolFlag{Name: "all", Usage: "delete all records up to the present end"},
		},
		run: deleteRecords,
	}.build()
}

func readDeletionBound(c *call) (cluster.Reset, error) {
	var given []cluster.Reset
	if c.Bool("all") {
		given = append(given, cluster.Reset{Mode: cluster.ToLatest})
	}
	if c.IsSet("before-offset") {
		if c.Int64("before-offset") < 0 {
			return cluster.Reset{}, wrongUsage("--before-offset is negative; --all deletes up to the end")
		}
		given = append(given, cluster.Reset{Mode: cluster.ToOffset, Number: c.Int64("before-offset")})
	}
	if c.IsSet("before-time") {
		at, err := c.instant("before-time", time.Now())
		if err != nil {
			return cluster.Reset{}, wrongUsage("--before-time: %v", err)
		}
		given = append(given, cluster.Reset{Mode: cluster.ToTime, Number: max(0, at.UnixMilli())})
	}
	if len(given) != 1 {
		return cluster.Reset{}, wrongUsage("give one of --before-offset, --before-time and --all")
	}
	return given[0], nil
}

func deleteRecords(c *call) (document, error) {
	scope := c.Args().First()
	topic, _, _ := strings.Cut(scope, ":")
	bound, err := readDeletionBound(c)
	if err != nil {
		return nil, err
	}
	what := "deleting records of " + scope
	if err := c.confirmable(what, irreversible); err != nil {
		return nil, err
	}
	if err := c.requireTopics([]string{topic}); err != nil {
		return nil, err
	}
	deletions, err := c.cluster.PlanRecordDeletion(c.ctx, scope, bound)
	if err != nil {
		return nil, err
	}
	checking, cancel := warning.Bounded(c.ctx)
	defer cancel()
	if c.Bool("dry-run") { // no change follows, so many groups may take the whole timeout
		checking = c.ctx
	}
	c.showWarnings(warning.DeleteRecords(checking, c.cluster, topic, deletions))
	if err := c.confirm(what, topic); err != nil {
		return nil, err
	}
	d := &changes{documents.Version, c.Bool("dry-run"), []change{}}
	var failed map[plan.Partition]error
	if !d.DryRun {
		before := map[plan.Partition]int64{}
		for _, one := range deletions {
			before[one.Partition] = one.Before
		}
		if _, failed, err = c.cluster.DeleteRecords(c.ctx, before); err != nil {
			return nil, err
		}
	}
	var failures []error
	for _, one := range deletions {
		failures = append(failures, d.result(change{
			Kind: "topic", Name: topic, Action: "delete-records", From: newText("%d", one.Start), To: newText("%d", one.Before),
			What: fmt.Sprintf("partition %d: %d of %d offsets", one.Partition.ID, one.Before-one.Start, one.End-one.Start),
		}, failed[one.Partition]))
	}
	return d, exitOfFirst(failures)
}

func groupDeleteOffsets() *cli.Command {
	return command{
		name: "delete-offsets", usage: "delete a group's offsets for one topic", arguments: "GROUP",
		minArgs: 1, maxArgs: 1, alters: true, risky: true, shareGroups: true,
		help: `Deletes the offsets that a group has committed for a topic, or for some of its partitions. The group may have members, but none that is subscribed to the topic. A consumer that subscribes later starts by its auto.offset.reset. A share group must have no members, and loses the offsets of the whole topic. At a terminal the group's name must be typed to confirm; otherwise --yes is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error). from is the committed offset.

    barnabas group delete-offsets billing --topic orders --dry-run`,
		flags: []cli.Flag{many("topic", "`TOPIC`, or TOPIC:0,1 for some of its partitions")},
		run: func(c *call) (document, error) {
			if len(c.values("topic")) != 1 {
				return nil, wrongUsage("give one --topic")
			}
			group, scope := c.Args().First(), c.values("topic")[0]
			if err := c.confirm("deleting the offsets of "+group+" for "+scope, group); err != nil {
				return nil, err
			}
			committed, err := c.cluster.OffsetsToDelete(c.ctx, group, scope)
			if err != nil {
				return nil, err
			}
			d, partitions := &changes{documents.Version, c.Bool("dry-run"), []change{}}, cluster.PartitionsOf(committed)
			var failed map[plan.Partition]error
			if !d.DryRun {
				if failed, err = c.cluster.ForgetOffsets(c.ctx, group, partitions); err != nil {
					return nil, err
				}
			}
			var failures []error
			for _, p := range partitions {
				one := change{Kind: "group", Name: group, Action: "delete-offsets", What: p.String(), From: newText("%d", committed[p])}
				failures = append(failures, d.result(one, failed[p]))
			}
			return d, exitOfFirst(failures)
		},
	}.build()
}
