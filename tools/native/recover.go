package native

import (
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/urfave/cli/v2"

	"barnabas/config"
	"barnabas/internal/diagnose/recovery"
	"barnabas/internal/documents"
)

// RecoverCommand returns `barnabas recover`.
func RecoverCommand(tiering recovery.Tiering) *cli.Command {
	return parent("recover", "rebuild ZooKeeper's data or the remote metadata after a loss",
		recoverScan(tiering), recoverZooKeeper(), recoverRemoteMetadata(tiering), recoverAttach(tiering))
}

func brokerConfigFlags(usage string, more ...cli.Flag) []cli.Flag {
	return append([]cli.Flag{
		&cli.StringFlag{Name: "config", Usage: usage + " (required)"},
		many("override", "an override that the broker is started with, as `KEY=VALUE` (repeatable)"),
	}, more...)
}

func (c *call) brokerConfig() (*config.Values, error) {
	if c.String("config") == "" {
		return nil, wrongUsage("--config is required")
	}
	return config.Load(c.String("config"), c.values("override"))
}

// stepProgress prints how far a step is, at most once in progressEvery.
func (c *call) stepProgress() recovery.Progress {
	var mu sync.Mutex
	printed := time.Now()
	return func(step string, done, total int) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(printed) >= progressEvery {
			printed = time.Now()
			c.note("%s: %d of %d", step, done, total)
		}
	}
}

func showNotes(w io.Writer, notes []string) {
	for _, note := range notes {
		columns(w, [][]string{{"- " + note}})
	}
}

type scanDocument struct {
	Version   int    `json:"version"`
	Broker    int32  `json:"broker"`
	ClusterID string `json:"cluster_id"`
	Replicas  int    `json:"replicas"`
	File      string `json:"file"`
}

func (d *scanDocument) show(w io.Writer) {
	fmt.Fprintf(w, "Broker %d of cluster %s has %s. Saved the report as %s.\n", d.Broker, orDash(d.ClusterID), count(d.Replicas, "replica"), d.File)
}

func recoverScan(tiering recovery.Tiering) *cli.Command {
	return command{
		name: "scan", usage: "save a report of a stopped broker's log directories", backend: localFiles, longRunning: true,
		help: `Run it on the broker's host. It changes nothing in the log directories, and needs no ZooKeeper. The report has each replica's topic id, offsets and leader epochs, as the broker's next start would leave them. It has no records and no secrets. 'barnabas recover zookeeper' takes the reports of all brokers.

Fields: broker, cluster_id, replicas, file.

    barnabas recover scan --config server.properties --save broker-1.json`,
		flags: brokerConfigFlags("the broker's server.properties `FILE`", &cli.StringFlag{Name: "save", Usage: "write the report to `FILE` (required)"}),
		run: func(c *call) (document, error) {
			if c.String("save") == "" {
				return nil, wrongUsage("--save is required")
			}
			v, err := c.brokerConfig()
			if err != nil {
				return nil, err
			}
			r, err := recovery.Scan(c.ctx, v, tiering, c.stepProgress())
			if err == nil {
				err = os.WriteFile(c.String("save"), r.Encode(), 0o644)
			}
			if err != nil {
				return nil, err
			}
			return &scanDocument{documents.Version, r.Broker, r.ClusterID, len(r.Replicas), c.String("save")}, nil
		},
	}.build()
}
