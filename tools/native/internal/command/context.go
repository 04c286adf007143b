package command

import (
	"os"

	"github.com/urfave/cli/v2"

	"barnabas/tools/input/quickstartfile"
)

// ClustersFileFlag is --clusters-file.
func ClustersFileFlag() cli.Flag {
	return &cli.StringFlag{Name: "clusters-file", EnvVars: []string{"BARNABAS_CLUSTERS_FILE"},
		Usage: "YAML `FILE` with named clusters (default: ~/.config/barnabas/clusters.yaml)"}
}

// typed reports whether a flag was given on the command line, and not by its environment variable.
func typed(ctx *cli.Context, flag, variable string) bool {
	value, set := os.LookupEnv(variable)
	return ctx.IsSet(flag) && (!set || value != ctx.String(flag))
}

// addQuickstartBrokers lets a command without an address reach a quickstart whose first broker is down.
func addQuickstartBrokers(ctx *cli.Context) error {
	if ctx.IsSet("bootstrap-server") || ctx.String("bootstrap-server") != defaultServer {
		return nil
	}
	return ctx.Set("bootstrap-server", quickstartfile.DefaultServers())
}
