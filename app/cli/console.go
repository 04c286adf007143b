package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/app/webconsole"
	"barnabas/tools/console"
	"barnabas/tools/input/clusterfile"
	"barnabas/tools/input/quickstartfile"
	"barnabas/tools/input/units/unitflags"
)

func consoleCommand() *cli.Command {
	return &cli.Command{
		Name: "console", Usage: "serve the web console for Barnabas or Apache Kafka clusters", Category: "Native tools", HideHelpCommand: true,
		Description: "A broker serves the same console if barnabas.console.listener is set.\n\n    barnabas " +
			"console --bootstrap-server kafka1:9092\n    barnabas console --clusters-file clusters.yaml",
		Subcommands: []*cli.Command{setPasswordCommand(), hashPasswordCommand()},
		Flags: unitflags.WithUnits([]cli.Flag{
			&cli.StringFlag{Name: "bootstrap-server", Value: quickstartfile.DefaultServer,
				EnvVars: []string{"BARNABAS_BOOTSTRAP"}, Usage: "bootstrap brokers, as `HOST:PORT[,HOST:PORT...]`"},
			&cli.StringFlag{Name: "command-config", EnvVars: []string{"BARNABAS_COMMAND_CONFIG"},
				Usage: "properties `FILE` with client configs, such as security.protocol"},
			&cli.StringFlag{Name: "listen", Value: "127.0.0.1:8092",
				Usage: "`HOST:PORT` to listen on; without sign-in the console is read-only, except on a loopback address if it does not log in to the cluster"},
			&cli.StringFlag{Name: "users", Usage: "`FILE` with one user per line: " +
				"name:viewer:password or name:operator:password; a password may be a bcrypt hash"},
			&cli.StringFlag{Name: "tls-cert", Usage: "PEM `FILE` with the certificate chain for serving HTTPS"},
			&cli.StringFlag{Name: "tls-key", Usage: "PEM `FILE` with the private key of --tls-cert"},
			&cli.StringFlag{Name: "path-prefix", Usage: "`PATH` under which a reverse proxy serves the console, such as /kafka"},
			&cli.StringSliceFlag{Name: "allowed-origins", Usage: "`ORIGINS` at which browsers open the console through a proxy that rewrites Host"},
			&cli.StringSliceFlag{Name: "trusted-proxies",
				Usage: "IP `ADDRESSES` and CIDR ranges from which X-Forwarded-For and the user's headers are believed"},
			&cli.StringFlag{Name: "proxy-user-header", Usage: "`HEADER` in which a trusted proxy names the signed-in user, such as X-Forwarded-User"},
			&cli.StringFlag{Name: "proxy-groups-header", Usage: "`HEADER` in which a trusted proxy lists the user's groups, such as X-Forwarded-Groups"},
			&cli.StringSliceFlag{Name: "proxy-operators", Usage: "the proxy's `USERS` that may make changes: user:NAME, group:NAME or *"},
			&cli.StringSliceFlag{Name: "proxy-viewers", Usage: "the proxy's `USERS` that may only read: user:NAME, group:NAME or *"},
			&cli.StringFlag{Name: "clusters-file", Usage: "YAML `FILE` with the clusters to serve, instead of the options for one cluster"},
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the cluster on the console's pages (default: the bootstrap servers)"},
			&cli.StringFlag{Name: "data-dir", Usage: "`DIR` for history and reassignment plans, with one " +
				"subdirectory per cluster (default: $XDG_STATE_HOME/barnabas/console or ~/.local/state/barnabas/console)"},
			&cli.DurationFlag{Name: "history-interval", Value: 30 * time.Second, Usage: "`DURATION` between samples of lag and rates, from 1s to 5m"},
			&cli.StringFlag{Name: "history-retention", Value: "14d", Usage: "`DURATION` for which samples and events are kept"},
			&cli.Int64Flag{Name: "history-max-bytes", Value: 500_000_000,
				Usage: "size limit of each cluster's history file, in `BYTES`; the oldest data is deleted first"},
			&cli.StringFlag{Name: "zookeeper", Usage: "the cluster's ZooKeeper, " +
				"as `HOST:PORT[,HOST:PORT...][/CHROOT]`, for the ZooKeeper page and groups with offsets in ZooKeeper"},
			&cli.StringFlag{Name: "zk-tls-config-file", Usage: "properties `FILE` with the zookeeper.ssl.* configs"},
			&cli.StringFlag{Name: "schema-registry", Usage: "`URL` of a schema registry, for decoding records"},
		}),
		Action: serveConsole,
	}
}

func serveConsole(c *cli.Context) error {
	users, err := console.ReadUsers(c.String("users"))
	if err != nil {
		return fmt.Errorf("--users: %w", err)
	}
	clusters, err := consoleClusters(c)
	if err != nil {
		return err
	}
	log := newLog(logrus.WarnLevel)
	base := console.Config{Listener: c.String("listen"), Users: users, Version: c.App.Version, Log: log}
	err = webconsole.SetProxy(&base, func(flag string) string {
		if list, ok := c.Generic(flag).(*cli.StringSlice); ok {
			return strings.Join(list.Value(), ",")
		}
		return c.String(flag)
	})
	if err != nil {
		return err
	}
	if base.History, err = historyConfig(c); err != nil {
		return err
	}
	if cert, key := c.String("tls-cert"), c.String("tls-key"); (cert == "") != (key == "") {
		return errors.New("set both --tls-cert and --tls-key, or neither")
	} else if cert != "" {
		if base.TLS, err = webconsole.ServerTLS(cert, key, log); err != nil {
			return fmt.Errorf("--tls-cert, --tls-key: %w", err)
		}
	}
	runAsServer(log)
	served, err := webconsole.ServeClusters(base, clusters, c.String("data-dir"))
	if listening := new(net.OpError); errors.As(err, &listening) && listening.Op == "listen" {
		return fmt.Errorf("--listen %s: %w", c.String("listen"), err)
	} else if err != nil {
		return err
	}
	var names []string
	for _, one := range clusters {
		names = append(names, cmp.Or(one.Name, one.Bootstrap))
	}
	stopped, restore := stopContext()
	fmt.Printf("The console for %s is at %s, %s. Ctrl-C stops it.\n", strings.Join(names, ", "), served.URL(), served.Access())
	<-stopped.Done()
	restore()
	return served.Close()
}

// consoleClusters returns the clusters of --clusters-file, or the one that the other flags
// describe.
func consoleClusters(c *cli.Context) ([]clusterfile.Cluster, error) {
	if path := c.String("clusters-file"); path != "" {
		variables := map[string]string{"bootstrap-server": "BARNABAS_BOOTSTRAP", "command-config": "BARNABAS_COMMAND_CONFIG"}
		for _, flag := range []string{"bootstrap-server", "command-config", "name", "zookeeper", "zk-tls-config-file", "schema-registry"} {
			if c.IsSet(flag) && c.String(flag) != os.Getenv(variables[flag]) {
				return nil, fmt.Errorf("--%s cannot be combined with --clusters-file; set %[1]s for each cluster in the file", flag)
			}
		}
		return clusterfile.Read(path)
	}
	one := clusterfile.Cluster{
		Name: c.String("name"), Bootstrap: c.String("bootstrap-server"), CommandConfig: c.String("command-config"),
		ZooKeeper: c.String("zookeeper"), ZooKeeperTLS: c.String("zk-tls-config-file"),
		SchemaRegistry: clusterfile.SchemaRegistry{URL: c.String("schema-registry")},
	}
	if !c.IsSet("bootstrap-server") {
		one.Name = cmp.Or(one.Name, one.Bootstrap) // the name selects the history, whichever brokers there are
		one.Bootstrap = quickstartfile.DefaultServers()
	}
	if one.ZooKeeper == "" && one.ZooKeeperTLS != "" {
		return nil, errors.New("--zk-tls-config-file needs --zookeeper")
	}
	if address := one.SchemaRegistry.URL; address != "" {
		if err := clusterfile.CheckRegistryURL(address); err != nil {
			return nil, fmt.Errorf("--schema-registry: %w", err)
		}
	}
	return []clusterfile.Cluster{one}, nil
}
