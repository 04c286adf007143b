package cli

import (
	"fmt"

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
		},
		Action: func(c *cli.Context) error {
			users, err := console.ReadUsers(c.String("users"))
			if err != nil {
				return fmt.Errorf("--users: %w", err)
			}
			client, err := tools.Connect(c.String("bootstrap-server"), c.String("command-config"), webconsole.ClientID, webconsole.ClientOptions()...)
			if err != nil {
				return err
			}
			log := newLog(logrus.WarnLevel)
			runAsServer(log)
			served, err := webconsole.Serve(console.Config{
				Listener: c.String("listen"), Bootstrap: c.String("bootstrap-server"),
				CommandConfig: c.String("command-config"), Users: users, Version: c.App.Version, Log: log,
			}, client)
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
