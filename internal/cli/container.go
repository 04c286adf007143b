package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/config"
	"barnabas/internal/container"
	"barnabas/internal/environment"
	"barnabas/internal/logging"
	"barnabas/internal/node"
	"barnabas/tools/native"
	"barnabas/zkstate/embedded"
)

// containerCommand is the images' entry point, the only command that reads configs from variables.
func containerCommand() *cli.Command {
	subcommands := []*cli.Command{
		{Name: "start", Usage: "run a broker, or the embedded ZooKeeper if the variables are ZooKeeper's", Action: func(c *cli.Context) error {
			if environment.IsZooKeeper(container.Host()) {
				return runContainerZooKeeper(c)
			}
			return runContainerBroker(c)
		}},
		{Name: "broker", Usage: "run a broker by the KAFKA_* and KAFKA_CFG_* variables", Action: runContainerBroker},
		{Name: "zookeeper", Usage: "run the embedded ZooKeeper by the ZOOKEEPER_* and ZOO_* variables", Action: runContainerZooKeeper},
		{
			Name: "probe", Usage: "exit with 0 if the server in this container is ready, and otherwise with 1",
			Flags:  []cli.Flag{&cli.BoolFlag{Name: "in-sync", Usage: "a broker must also be back in the ISR of all its partitions"}},
			Action: func(c *cli.Context) error { return container.Probe(c.Bool("in-sync")) },
		},
		kafkaReadyCommand(), zooKeeperReadyCommand(),
	}
	for _, c := range subcommands {
		if c.OnUsageError = native.Refuse; c.Name != "broker" { // checkUsage would take it for the top-level command
			checkUsage(c)
		}
	}
	return &cli.Command{
		Name: "container", Usage: "run a server that is configured by environment variables, or check its health",
		ArgsUsage: "COMMAND", Subcommands: subcommands, HideHelpCommand: true,
		Action: func(c *cli.Context) error {
			if c.NArg() == 0 {
				return cli.ShowSubcommandHelp(c)
			}
			return native.Refuse(c, native.UnknownCommand(c.Args().Slice(), subcommands), true)
		},
	}
}

func runContainerBroker(c *cli.Context) error {
	if c.NArg() > 0 {
		return native.Refuse(c, fmt.Errorf("unexpected argument %.100q: this command takes no arguments", c.Args().First()), true)
	}
	b, err := environment.ReadBroker(container.Host())
	if err == nil {
		err = os.Setenv("KAFKA_OPTS", b.JavaOptions)
	}
	if err == nil && b.InitScript != "" {
		var out string
		if out, err = container.Shell(b.InitScript); err != nil {
			err = fmt.Errorf("CUSTOM_INIT_SCRIPT failed: %w", err)
		}
		fmt.Print(out)
	}
	if err != nil {
		return err
	}
	set, err := config.Resolve(b.Configs)
	if err != nil {
		return err
	}
	values, err := config.New(set)
	if err != nil {
		return err
	}
	log, err := newContainerLog("KAFKA")
	if err != nil {
		return err
	}
	log.Infof("Configuring the broker from the environment, with the defaults of %s", b.Style)
	for _, warning := range b.Warnings {
		log.Warn(warning)
	}
	if err := container.TakeOver(values.LogDirs(), log); err != nil {
		return err
	}
	remove, err := container.UseJAAS(b.JAAS)
	if err != nil {
		return err
	}
	defer remove()
	if err := prepareZooKeeper(c.Context, b, values, log); err != nil {
		return err
	}
	return runBroker(values, c.App.Version, func(ctx context.Context, n *node.Node, log *logrus.Entry) {
		container.CreateTopics(ctx, values, n.ZooKeeper(), b.Topics, b.TopicsWait, log)
	})
}

// prepareZooKeeper waits for ZooKeeper, and creates the users that the brokers may log in as.
func prepareZooKeeper(ctx context.Context, b environment.Broker, values *config.Values, log *logrus.Entry) error {
	cfg, err := node.ZooKeeperConfig(values, log)
	if err != nil {
		return err
	}
	zk, err := container.Connect(cfg, b.ZooKeeperWait)
	if err != nil {
		return err
	}
	defer zk.Close()
	return container.CreateUsers(ctx, values, zk, b.ScramUsers, log)
}

func runContainerZooKeeper(*cli.Context) error {
	z, warnings, err := environment.ReadZooKeeper(container.Host())
	if err != nil {
		return err
	}
	log, err := newContainerLog("ZOOKEEPER")
	if err != nil {
		return err
	}
	log = logging.Part(log, "zookeeper")
	for _, warning := range warnings {
		log.Warn(warning)
	}
	dir := z.Keys["dataDir"]
	if err := container.TakeOver([]string{dir}, log); err != nil {
		return err
	}
	myID := filepath.Join(dir, "myid")
	if old, err := os.ReadFile(myID); z.ID != "" && errors.Is(err, os.ErrNotExist) {
		if err := os.WriteFile(myID, []byte(z.ID+"\n"), 0o644); err != nil {
			return err
		}
	} else if z.ID != "" && err == nil && strings.TrimSpace(string(old)) != z.ID {
		return fmt.Errorf("%s is of server %.20q, but the variables say %.20q; correct the id or the volume", myID, strings.TrimSpace(string(old)), z.ID)
	}
	remove, err := container.UseJAAS(z.JAAS)
	if err != nil {
		return err
	}
	defer remove()
	cfg, err := embedded.ParseKeys(z.Keys, zooKeeperOptions(log)...)
	if err != nil {
		return err
	}
	cfg.Log = log
	runAsServer(newServerLog(zooKeeperKind))
	ctx, restore := stopContext()
	defer restore()
	defer container.ServeProbe(func(bool) error { return checkZooKeeper(z) }, log)()
	return embedded.Serve(ctx, cfg)
}

func checkZooKeeper(z environment.ZooKeeper) error {
	_, address, _ := strings.Cut(z.Keys["server."+z.ID], ";")
	port := cmp.Or(z.Keys["clientPort"], address[strings.LastIndex(address, ":")+1:])
	if port == "" {
		return errors.New("ZooKeeper has only a TLS port, which this probe cannot check")
	}
	return container.ZooKeeperServes(net.JoinHostPort(cmp.Or(z.Keys["clientPortAddress"], "localhost"), port))
}
