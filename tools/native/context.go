package native

import (
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"barnabas/tools/documents"
	"barnabas/tools/input/clusterfile"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/output"
)

type contextsDocument struct {
	Version  int          `json:"version"`
	File     string       `json:"file"`
	Contexts []contextRow `json:"contexts"`
}

type contextRow struct {
	Name      string  `json:"name"`
	Current   bool    `json:"current"`
	Bootstrap string  `json:"bootstrap_server"`
	ZooKeeper *string `json:"zookeeper"`
}

func (d *contextsDocument) Show(w io.Writer) {
	rows := [][]string{{"NAME", "CURRENT", "BOOTSTRAP-SERVER", "ZOOKEEPER"}}
	for _, c := range d.Contexts {
		current := "-"
		if c.Current {
			current = "yes"
		}
		rows = append(rows, []string{c.Name, current, c.Bootstrap, output.TextOrDash(c.ZooKeeper)})
	}
	output.Columns(w, rows)
}

func contextCommand() *cli.Command {
	return command.Parent("context", "list the named clusters of the clusters file", command.Spec{
		Name: "list", Usage: "list the names that --context accepts", Backend: command.LocalFiles, Flags: []cli.Flag{command.ClustersFileFlag()},
		Help: `Checks the clusters file and lists its clusters. The current one is the one in BARNABAS_CONTEXT.

Fields: file, contexts (name, current, bootstrap_server, zookeeper).

    barnabas context list`,
		Run: func(c *command.Call) (output.Document, error) {
			path, err := clusterfile.Path(c.String("clusters-file"))
			if err != nil {
				return nil, err
			}
			clusters, err := clusterfile.Read(path)
			if err != nil {
				return nil, err
			}
			d := &contextsDocument{Version: documents.Version, File: path}
			for _, one := range clusters {
				row := contextRow{Name: one.Name, Current: one.Name == os.Getenv("BARNABAS_CONTEXT"), Bootstrap: one.Bootstrap}
				if one.ZooKeeper != "" {
					row.ZooKeeper = &one.ZooKeeper
				}
				d.Contexts = append(d.Contexts, row)
			}
			return d, nil
		},
	}.Build())
}
