package recover

import (
	"fmt"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"barnabas/config"
	"barnabas/internal/base/phrase"
	"barnabas/tools/documents"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/input"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/workflow/recovery"
)

// Command returns `barnabas recover`.
func Command(tiering recovery.Tiering) *cli.Command {
	return command.Parent("recover", "rebuild ZooKeeper's data or the remote metadata after a loss",
		recoverScan(tiering), recoverZooKeeper(), recoverRemoteMetadata(tiering), recoverAttach(tiering))
}

func brokerConfigFlags(usage string, more ...cli.Flag) []cli.Flag {
	return append([]cli.Flag{
		&cli.StringFlag{Name: "config", Usage: usage + " (required)"},
		input.OverrideFlag(),
	}, more...)
}

func brokerConfig(c *command.Call) (*config.Values, error) {
	if c.String("config") == "" {
		return nil, command.UsageErrorf("--config is required")
	}
	return config.Load(c.String("config"), c.Values("override"))
}

func showNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		output.Columns(w, [][]string{{"- " + note}})
	}
}

type scanDocument struct {
	Version   int    `json:"version"`
	Broker    int32  `json:"broker"`
	ClusterID string `json:"cluster_id"`
	Replicas  int    `json:"replicas"`
	File      string `json:"file"`
}

func (d *scanDocument) Show(w io.Writer) {
	fmt.Fprintf(w, "Broker %d of cluster %s has %s. Saved the report as %s.\n", d.Broker, output.OrDash(d.ClusterID), phrase.Count(d.Replicas, "replica"), d.File)
}

func recoverScan(tiering recovery.Tiering) *cli.Command {
	return command.Spec{
		Name: "scan", Usage: "save a report of a stopped broker's log directories", Backend: command.LocalFiles, LongRunning: true,
		Help: `Run it on the broker's host. It changes nothing in the log directories, and needs no ZooKeeper. The report has each replica's topic id, offsets and leader epochs, as the broker's next start would leave them. It has no records and no secrets. 'barnabas recover zookeeper' takes the reports of all brokers.

Fields: broker, cluster_id, replicas, file.

    barnabas recover scan --config server.properties --save broker-1.json`,
		Flags: brokerConfigFlags("the broker's server.properties `FILE`", &cli.StringFlag{Name: "save", Usage: "write the report to `FILE` (required)"}),
		Run: func(c *command.Call) (output.Document, error) {
			if c.String("save") == "" {
				return nil, command.UsageErrorf("--save is required")
			}
			v, err := brokerConfig(c)
			if err != nil {
				return nil, err
			}
			r, err := recovery.Scan(c.Ctx, v, tiering, c.StepProgress())
			if err == nil {
				err = os.WriteFile(c.String("save"), r.Encode(), 0o644)
			}
			if err != nil {
				return nil, err
			}
			return &scanDocument{documents.Version, r.Broker, r.ClusterID, len(r.Replicas), c.String("save")}, nil
		},
	}.Build()
}
