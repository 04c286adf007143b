package topic

import (
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/warning"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

func topicDeleteRecords() *cli.Command {
	return command.Spec{
		Name: "delete-records", Usage: "delete the oldest records of a topic", Arguments: "TOPIC[:PARTITION,...]",
		MinArgs: 1, MaxArgs: 1, Alters: true, Risky: true,
		Help: `Raises the log start offset of a topic's partitions, or of the given ones. It warns of the groups that have not consumed these records. Nothing is deleted if a partition is offline, if the offset is beyond a partition's end, or if cleanup.policy lacks delete. At a terminal the topic's name must be typed to confirm; otherwise --yes is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error). from and to are the old and the new log start offset.

    barnabas topic delete-records orders --before-time 2026-01-31T09:00Z --dry-run
    barnabas topic delete-records orders:3 --before-offset 1500 --yes`,
		Flags: []cli.Flag{
			&cli.Int64Flag{Name: "before-offset", Usage: "delete the records below `OFFSET`"},
			&cli.StringFlag{Name: "before-time", Usage: "delete up to the first record with a timestamp of at least `TIME`"},
			&cli.BoolFlag{Name: "all", Usage: "delete all records up to the present end"},
		},
		Run: deleteRecords,
	}.Build()
}

func readDeletionBound(c *command.Call) (cluster.Reset, error) {
	var given []cluster.Reset
	if c.Bool("all") {
		given = append(given, cluster.Reset{Mode: cluster.ToLatest})
	}
	if c.IsSet("before-offset") {
		if c.Int64("before-offset") < 0 {
			return cluster.Reset{}, command.UsageErrorf("--before-offset is negative; --all deletes up to the end")
		}
		given = append(given, cluster.Reset{Mode: cluster.ToOffset, Number: c.Int64("before-offset")})
	}
	if c.IsSet("before-time") {
		at, err := input.Instant(c, "before-time", time.Now())
		if err != nil {
			return cluster.Reset{}, command.UsageErrorf("--before-time: %v", err)
		}
		given = append(given, cluster.Reset{Mode: cluster.ToTime, Number: max(0, at.UnixMilli())})
	}
	if len(given) != 1 {
		return cluster.Reset{}, command.UsageErrorf("give one of --before-offset, --before-time and --all")
	}
	return given[0], nil
}

func deleteRecords(c *command.Call) (output.Document, error) {
	scope := c.Args().First()
	topic, _, _ := strings.Cut(scope, ":")
	bound, err := readDeletionBound(c)
	if err != nil {
		return nil, err
	}
	what := "deleting records of " + scope
	if err := c.Confirmable(what, command.Irreversible); err != nil {
		return nil, err
	}
	if err := c.RequireTopics([]string{topic}); err != nil {
		return nil, err
	}
	deletions, err := c.Cluster.PlanRecordDeletion(c.Ctx, scope, bound)
	if err != nil {
		return nil, err
	}
	checking, cancel := warning.Bounded(c.Ctx)
	defer cancel()
	if c.Bool("dry-run") { // no change follows, so many groups may take the whole timeout
		checking = c.Ctx
	}
	c.ShowWarnings(warning.DeleteRecords(checking, c.Cluster, topic, deletions))
	if err := c.AskAboutTopics([]string{topic}, func() error { return c.Confirm(what, topic) }); err != nil {
		return nil, err
	}
	d := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
	var failed map[plan.Partition]error
	if !d.DryRun {
		before := map[plan.Partition]int64{}
		for _, one := range deletions {
			before[one.Partition] = one.Before
		}
		if _, failed, err = c.Cluster.DeleteRecords(c.Ctx, before); err != nil {
			return nil, err
		}
	}
	var failures []error
	for _, one := range deletions {
		failures = append(failures, d.Result(command.Change{
			Kind: "topic", Name: topic, Action: "delete-records", From: output.Textf("%d", one.Start), To: output.Textf("%d", one.Before),
			What: fmt.Sprintf("partition %d: %d of %s", one.Partition.ID, one.Before-one.Start, phrase.Count(one.End-one.Start, "offset")),
		}, failed[one.Partition]))
	}
	return d, command.ExitOfFirst(failures)
}
