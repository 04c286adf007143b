package group

import (
	"github.com/urfave/cli/v2"

	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

func groupDeleteOffsets() *cli.Command {
	return command.Spec{
		Name: "delete-offsets", Usage: "delete a group's offsets for one topic", Arguments: "GROUP",
		MinArgs: 1, MaxArgs: 1, Alters: true, Risky: true, ShareGroups: true,
		Help: `Deletes the offsets that a group has committed for a topic, or for some of its partitions. The group may have members, but none that is subscribed to the topic. A consumer that subscribes later starts by its auto.offset.reset. A share group must have no members, and loses the offsets of the whole topic. At a terminal the group's name must be typed to confirm; otherwise --yes is required.

Fields: dry_run, changes (kind, name, action, what, from, to, done, error). from is the committed offset.

    barnabas group delete-offsets billing --topic orders --dry-run`,
		Flags: []cli.Flag{command.RepeatedFlag("topic", "`TOPIC`, or TOPIC:0,1 for some of its partitions")},
		Run: func(c *command.Call) (output.Document, error) {
			if len(c.Values("topic")) != 1 {
				return nil, command.UsageErrorf("give one --topic")
			}
			group, scope := c.Args().First(), c.Values("topic")[0]
			if err := c.Confirm("deleting the offsets of "+group+" for "+scope, group); err != nil {
				return nil, err
			}
			committed, err := c.Cluster.OffsetsToDelete(c.Ctx, group, scope)
			if err != nil {
				return nil, err
			}
			d, partitions := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}, cluster.PartitionsOf(committed)
			var failed map[plan.Partition]error
			if !d.DryRun {
				if failed, err = c.Cluster.ForgetOffsets(c.Ctx, group, partitions); err != nil {
					return nil, err
				}
			}
			var failures []error
			for _, p := range partitions {
				one := command.Change{Kind: "group", Name: group, Action: "delete-offsets", What: p.String(), From: output.Textf("%d", committed[p])}
				failures = append(failures, d.Result(one, failed[p]))
			}
			return d, command.ExitOfFirst(failures)
		},
	}.Build()
}
