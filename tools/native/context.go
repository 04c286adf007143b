package native

import (
	"io"
	"os"
	"slices"

	"github.com/urfave/cli/v2"

	"barnabas/internal/documents"
	"barnabas/internal/documents/clusterfile"
	"barnabas/internal/documents/quickstartfile"
)

func clustersFileFlag() cli.Flag {
	return &cli.StringFlag{Name: "clusters-file", EnvVars: []string{"BARNABAS_CLUSTERS_FILE"},
		Usage: "YAML `FILE` with named clusters (default: ~/.config/barnabas/clusters.yaml)"}
}

// contextFlags select a cluster by name, for the commands that connect to one.
func (a backend) contextFlags() []cli.Flag {
	if a == localFiles {
		return nil
	}
	return []cli.Flag{
		&cli.StringFlag{Name: "context", EnvVars: []string{"BARNABAS_CONTEXT"}, Usage: "connect to the cluster with this `NAME` in the clusters file"},
		clustersFileFlag(),
	}
}

// typed reports whether a flag was given on the command line, and not by its environment variable.
func typed(ctx *cli.Context, flag, variable string) bool {
	value, set := os.LookupEnv(variable)
	return ctx.IsSet(flag) && (!set || value != ctx.String(flag))
}

// applyContext sets the connection flags from --context. The command line takes precedence over
// the environment. A context is never combined with another address, which would send its
// credentials to another cluster.
func (a backend) applyContext(ctx *cli.Context) error {
	if a == localFiles || ctx.String("context") == "" {
		return nil
	}
	address, variable := "bootstrap-server", "BARNABAS_BOOTSTRAP"
	if a == zooKeeper {
		address, variable = "zookeeper", "BARNABAS_ZOOKEEPER"
	}
	switch contextTyped, addressTyped := typed(ctx, "context", "BARNABAS_CONTEXT"), typed(ctx, address, variable); {
	case contextTyped && addressTyped:
		return wrongUsage("use --context or --%s, not both", address)
	case addressTyped:
		return ctx.Set("context", "")
	case !contextTyped && os.Getenv(variable) != "":
		return wrongUsage("both BARNABAS_CONTEXT and %s are set; unset one", variable)
	}
	c, err := clusterfile.Find(ctx.String("clusters-file"), ctx.String("context"))
	if err != nil {
		return err
	}
	if a == zooKeeper && c.ZooKeeper == "" {
		return wrongUsage("cluster %s has no zookeeper in the clusters file", c.Name)
	}
	for _, f := range []struct{ flag, variable, value string }{
		{"bootstrap-server", "BARNABAS_BOOTSTRAP", c.Bootstrap},
		{"command-config", "BARNABAS_COMMAND_CONFIG", c.CommandConfig},
		{"zookeeper", "BARNABAS_ZOOKEEPER", c.ZooKeeper},
		{"zk-tls-config-file", "", c.ZooKeeperTLS},
	} {
		defined := slices.ContainsFunc(ctx.Command.Flags, func(other cli.Flag) bool { return other.Names()[0] == f.flag })
		if defined && !typed(ctx, f.flag, f.variable) {
			if err := ctx.Set(f.flag, f.value); err != nil {
				return err
			}
		}
	}
	if c.ZooKeeperJAAS == "" {
		return nil
	}
	return os.Setenv("KAFKA_OPTS", c.JavaOptions(os.Getenv("KAFKA_OPTS"))) // where the ZooKeeper client looks for its login
}

// addQuickstartBrokers lets a command without an address reach a quickstart whose first broker is down.
func addQuickstartBrokers(ctx *cli.Context) error {
	if ctx.IsSet("bootstrap-server") || ctx.String("bootstrap-server") != defaultServer {
		return nil
	}
	return ctx.Set("bootstrap-server", quickstartfile.DefaultServers())
}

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

func (d *contextsDocument) show(w io.Writer) {
	rows := [][]string{{"NAME", "CURRENT", "BOOTSTRAP-SERVER", "ZOOKEEPER"}}
	for _, c := range d.Contexts {
		current := "-"
		if c.Current {
			current = "yes"
		}
		rows = append(rows, []string{c.Name, current, c.Bootstrap, textOrDash(c.ZooKeeper)})
	}
	columns(w, rows)
}

func contextCommand() *cli.Command {
	return parent("context", "list the named clusters of the clusters file", command{
		name: "list", usage: "list the names that --context accepts", backend: localFiles, flags: []cli.Flag{clustersFileFlag()},
		help: `Checks the clusters file and lists its clusters. The current one is the one in BARNABAS_CONTEXT.

Fields: file, contexts (name, current, bootstrap_server, zookeeper).

    barnabas context list`,
		run: func(c *call) (document, error) {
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
	}.build())
}
