package cli

import (
	"fmt"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/internal/webconsole"
	"barnabas/tools"
	"barnabas/tools/console"
)

func consoleCommand() *cli.Command {
	return &cli.Command{
		Name: "console", Usage: "serve the web console for a Barnabas or Apache Kafka cluster", Category: "Native tools", HideHelpCommand: true,
		Description: "A broker serves the same console if barnabas.console.listener is set.\n\n    barnabas console --bootstrap-server kafka1:9092",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "bootstrap-server", Value: "127.0.0.1:9092", EnvVars: []string{"BARNABAS_BOOTSTRAP"}, Usage: "bootstrap brokers, as `HOST:PORT[,HOST:PORT...]`"},
			&cli.StringFlag{Name: "command-config", EnvVars: []string{"BARNABAS_COMMAND_CONFIG"}, Usage: "properties `FILE` with client configs, such as security.protocol"},
			&cli.StringFlag{Name: "listen", Value: "127.0.0.1:8092", Usage: "`HOST:PORT` to listen on; without --users the console is read-only, except on a loopback address"},
			&cli.StringFlag{Name: "users", Usage: "`FILE` with one user per line: name:viewer:password or name:operator:password"},
			&cli.StringFlag{Name: "name", Usage: "`NAME` of the cluster on the console's pages (default: the bootstrap servers)"},
			&cli.StringFlag{Name: "data-dir", Usage: "`DIR` for history and reassignment plans, with one subdirectory per cluster (default: $XDG_STATE_HOME/barnabas/console or ~/.local/state/barnabas/console)"},
			&cli.DurationFlag{Name: "history-interval", Value: 30 * time.Second, Usage: "`DURATION` between samples of lag and rates, from 1s to 5m"},
			&cli.StringFlag{Name: "history-retention", Value: "14d", Usage: "`DURATION` for which samples and events are kept"},
			&cli.Int64Flag{Name: "history-max-bytes", Value: 500_000_000, Usage: "size limit of each cluster's history file, in `BYTES`; the oldest data is deleted first"},
			&cli.StringFlag{Name: "zookeeper", Usage: "the cluster's ZooKeeper, as `HOST:PORT[,HOST:PORT...][/CHROOT]`, for the ZooKeeper page and groups with offsets in ZooKeeper"},
			&cli.StringFlag{Name: "zk-tls-config-file", Usage: "properties `FILE` with the zookeeper.ssl.* configs"},
			&cli.StringFlag{Name: "schema-registry", Usage: "`URL` of a schema registry, for decoding records"},
		},
		Action: func(c *cli.Context) error {
			users, err := console.ReadUsers(c.String("users"))
			if err != nil {
				return fmt.Errorf("--users: %w", err)
			}
			log := newLog(logrus.WarnLevel)
			cfg := console.Config{
				Listener: c.String("listen"), Bootstrap: c.String("bootstrap-server"),
				CommandConfig: c.String("command-config"), Users: users, Version: c.App.Version, Log: log,
				Name: c.String("name"), SchemaRegistry: console.SchemaRegistry{URL: c.String("schema-registry")},
			}
			if cfg.History, err = historyConfig(c); err != nil {
				return err
			}
			webconsole.SetDataDir(&cfg, c.String("data-dir"))
			if cfg.ZooKeeper, err = webconsole.ZooKeeper(c.String("zookeeper"), c.String("zk-tls-config-file")); err != nil {
				return err
			}
			client, err := tools.Connect(c.String("bootstrap-server"), c.String("command-config"), webconsole.ClientID, webconsole.ClientOptions()...)
			if err != nil {
				return err
			}
			runAsServer(log)
			served, err := webconsole.Serve(cfg, client)
			if err != nil {
				return fmt.Errorf("--listen %s: %w", c.String("listen"), err)
			}
			stopped, restore := stopContext()
			fmt.Printf("The console for %s is at http://%s/, %s. Ctrl-C stops it.\n", c.String("bootstrap-server"), served.Addr(), served.Access())
			<-stopped.Done()
			restore()
			return served.Close()
		},
	}
}
