package log

import (
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

func logClearLoss() *cli.Command {
	return command.Spec{
		Name: "clear-loss", Usage: "clear the findings of lost and possibly lost records", Alters: true, Risky: true,
		Help: `Clears the findings data_loss and possible_data_loss, which make 'barnabas health' fail, and the warning replicas_compared. No record is changed. --dry-run lists the losses. It needs Alter and Describe on the cluster.

Start the brokers that were absent first: while the finding is open, they keep all records that they truncate. Exits with 3 if --topic has no such finding.

` + command.ChangeFields + `

    barnabas log clear-loss --all --dry-run
    barnabas log clear-loss --topic orders`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "topic", Usage: "clear the findings of `TOPIC`"},
			&cli.BoolFlag{Name: "all", Usage: "clear the findings of all topics"},
		},
		Run: clearLosses,
	}.Build()
}

func clearLosses(c *command.Call) (output.Document, error) {
	topic := c.String("topic")
	if (topic != "") == c.Bool("all") {
		return nil, command.UsageErrorf("give either --topic or --all")
	}
	brokers, _, err := c.BrokersWith(extension.Scope{})
	if err != nil {
		return nil, err
	}
	list, broker, err := c.Cluster.Losses(c.Ctx, brokers, topic)
	if err != nil {
		return nil, err
	}
	d := &command.Changes{Version: documents.Version, DryRun: c.Bool("dry-run"), Changes: []command.Change{}}
	if len(list.Topics) == 0 && topic != "" {
		return nil, &cluster.NotFoundError{Kind: "data loss in topic", Name: topic}
	} else if len(list.Topics) == 0 {
		return d, nil
	}
	if err := c.Confirm("clearing the data losses of "+phrase.Count(len(list.Topics), "topic"), "clear"); err != nil {
		return nil, err
	}
	var errs []error
	for _, t := range list.Topics {
		var err error
		if !d.DryRun {
			command := extension.ScrubberCommand{ClearLosses: &extension.ClearLosses{Topic: t.Topic, Version: t.Version}}
			err = c.Cluster.DamageCommand(c.Ctx, []int32{broker}, command)[broker]
		}
		for _, l := range t.Losses {
			what := fmt.Sprintf("%s: %v", time.UnixMilli(l.Time).UTC().Format(time.RFC3339), l)
			if l.Agreed() {
				what += " (replicas_compared: all replicas agree)"
			}
			errs = append(errs, d.Result(command.Change{Kind: "partition", Name: plan.Partition{Topic: t.Topic, ID: l.Partition}.String(), Action: "clear", What: what}, err))
		}
		if t.More > 0 {
			errs = append(errs, d.Result(command.Change{Kind: "topic", Name: t.Topic, Action: "clear", What: phrase.Count(t.More, "election") + " not listed"}, err))
		}
	}
	if list.More > 0 {
		c.Note("%s more have losses: run the command again", phrase.Count(list.More, "topic"))
	}
	return d, command.ExitOfFirst(errs)
}
