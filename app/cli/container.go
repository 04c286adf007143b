package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/app/container"
	"barnabas/app/environment"
	"barnabas/app/node"
	"barnabas/config"
	"barnabas/internal/base/logging"
	"barnabas/tools/native"
	"barnabas/zkstate/embedded"
)

// containerCommand is the images' entry point, the only command that reads configs from variables.
func containerCommand() *cli.Command {
	subcommands := []*cli.Command{
		{
			Name: "start", Usage: "run a broker, or the embedded ZooKeeper if the variables are ZooKeeper's", ArgsUsage: "[server.properties]",
			Flags:  []cli.Flag{&cli.GenericFlag{Name: "override", Usage: "override a broker's config with `KEY=VALUE`; repeatable", Value: &native.Repeated{}}},
			Action: runContainer,
		},
		{Name: "broker", Usage: "run a broker by the KAFKA_* and KAFKA_CFG_* variables", Action: func(c *cli.Context) error {
			if c.NArg() > 0 {
				return native.Refuse(c, fmt.Errorf("unexpected argument %.100q: this command takes no arguments", c.Args().First()), true)
			}
			return runContainerBroker(c, container.Host())
		}},
		{Name: "zookeeper", Usage: "run the embedded ZooKeeper by the ZOOKEEPER_* and ZOO_* variables", Action: runContainerZooKeeper},
		{
			Name: "probe", Usage: "exit with 0 if the server in this container is ready, and otherwise with 1",
			Flags: []cli.Flag{
				&cli.BoolFlag{Name: "in-sync", Usage: "a broker must also be back in the ISR of all its partitions"},
				&cli.BoolFlag{Name: "if-server", Usage: "exit with 0 if the container's command starts no server"},
			},
			Action: func(c *cli.Context) error {
				if c.Bool("if-server") && !container.RunsServer(os.DirFS("/")) {
					fmt.Println("This container runs no server.")
					return nil
				}
				return container.Probe(c.Bool("in-sync"))
			},
		},
		kafkaReadyCommand(), zooKeeperReadyCommand(), keytoolCommand(),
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

func runContainer(c *cli.Context) (err error) {
	h := container.Host()
	h.ConfigFile, h.Overrides, err = parseBrokerArguments("", *c.Generic("override").(*native.Repeated), c.Args().Slice())
	switch {
	case err != nil:
		return native.Refuse(c, err, true)
	case h.ConfigFile == "" && len(h.Overrides) == 0 && environment.IsZooKeeper(h):
		return runContainerZooKeeper(c)
	}
	return runContainerBroker(c, h)
}

func runContainerBroker(c *cli.Context, h environment.Host) error {
	container.ExpectServer()
	b, err := environment.ReadBroker(h)
	if err == nil {
		err = os.Setenv("KAFKA_OPTS", b.JavaOptions)
	}
	if err == nil {
		err = container.RunInitScript(b.InitScript)
	}
	if err != nil {
		return err
	}
	values, err := b.Values()
	if err != nil {
		return err
	}
	log, err := newContainerLog("KAFKA")
	if err != nil {
		return err
	}
	log.Infof("Configuring the broker from the environment, by the rules of %s", b.Style)
	for _, warning := range b.Warnings {
		log.Warn(warning)
	}
	container.WriteToolFiles(b.ToolFiles, log)
	if err := container.TakeOver(values.LogDirs(), log); err != nil {
		return err
	}
	if err := container.RunSetupScripts(b.SetupScripts); err != nil {
		return err
	}
	remove, err := container.UseJAAS(b.JAAS)
	if err != nil {
		return err
	}
	defer remove()
	if b.SingleNode != nil {
		return runSingleNode(c, b, log)
	}
	return runOnZooKeeper(c, b, values, brokerHooks{}, log)
}

func runOnZooKeeper(c *cli.Context, b environment.Broker, values *config.Values, hooks brokerHooks, log *logrus.Entry) error {
	if err := prepareZooKeeper(c.Context, b, values, log); err != nil {
		return err
	}
	hooks.registered = func(ctx context.Context, n *node.Node, log *logrus.Entry) {
		container.CreateTopics(ctx, values, n.ZooKeeper(), b.Topics, b.TopicsWait, log)
	}
	if err := runBroker(values, c.App.Version, hooks); err != nil {
		return err
	}
	delayExit(b.ExitDelay, log)
	return nil
}

// delayExit keeps the container's network after the broker has closed its listeners. Clients
// reconnect at once when they lose a connection, and this network refuses them. Kubernetes removes
// a pod's network before its Services' endpoints, and a dial in between waits for its timeout.
func delayExit(delay time.Duration, log *logrus.Entry) {
	if delay > 0 {
		log.Infof("Exiting in %v, so that clients that reconnect are refused and turn to other brokers", delay)
		time.Sleep(delay)
	}
}

// runSingleNode runs a broker that is configured for KRaft, with a ZooKeeper in the same process.
func runSingleNode(c *cli.Context, b environment.Broker, log *logrus.Entry) error {
	zk, err := startLocalZooKeeper(b.SingleNode.DataDir, loopback(0), log)
	if err != nil {
		return err
	}
	defer zk.Close()
	log.Warnf("Barnabas has no KRaft: this single node runs on an embedded ZooKeeper at %s, with its data in %s. "+
		"No other broker can join it, and Kafka in KRaft mode cannot open its data", zk.Addr(), b.SingleNode.DataDir)
	b.Configs["zookeeper.connect"] = zk.Addr()
	values, err := b.Values()
	if err != nil {
		return err
	}
	// Testcontainers' modules wait for one of these phrases.
	started := func() {
		log.Info("Kafka Server started on the embedded ZooKeeper (in KRaft's words: Transitioning from RECOVERY to RUNNING)")
	}
	err = runOnZooKeeper(c, b, values, brokerHooks{started: started, zooKeeperStopped: zk.Done()}, log)
	return errors.Join(zk.Err(), err)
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
	if b.SingleNode != nil && b.SingleNode.ClusterID != "" {
		id, err := zk.JoinCluster(ctx, b.SingleNode.ClusterID)
		if err != nil {
			return err
		}
		if id != b.SingleNode.ClusterID {
			log.Warnf("The cluster id of the variables is ignored, because the data belongs to cluster %s", id)
		}
	}
	return container.CreateUsers(ctx, values, zk, b.ScramUsers, log)
}

func runContainerZooKeeper(*cli.Context) error {
	container.ExpectServer()
	z, warnings, err := environment.ReadZooKeeper(container.Host())
	if _, given := os.LookupEnv(embedded.AutoImportVariable); err == nil && !given {
		err = os.Setenv(embedded.AutoImportVariable, "auto")
	}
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
	address, secure := container.LocalAddress(cfg.Addr), (*tls.Config)(nil)
	if cfg.Addr == "" {
		address, secure = container.LocalAddress(cfg.SecureAddr), cfg.TLS
	}
	restricted := restrictRoot(ctx, address, z.Owners, log)
	defer container.ServeProbe(func(bool) error { return cmp.Or(container.ZooKeeperServes(address, secure), restricted()) }, log)()
	return embedded.Serve(ctx, cfg)
}

// restrictRoot sets the root's ACL as soon as the server has a quorum. The returned function
// reports an error until then.
func restrictRoot(ctx context.Context, address string, owners []environment.User, log *logrus.Entry) (done func() error) {
	if len(owners) == 0 {
		return func() error { return nil }
	}
	var last atomic.Pointer[error]
	last.Store(new(errors.New("the ACL of / is not set yet")))
	go func() {
		for ; *last.Load() != nil && ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			if container.ZooKeeperServes(address, nil) != nil {
				continue
			}
			cfg, err := zooKeeperClientConfig(address, log)
			if err == nil {
				err = container.RestrictRoot(ctx, cfg, owners)
			}
			if last.Store(&err); err != nil {
				log.Warnf("Cannot restrict / to ZOO_SERVER_USERS, retrying: %v", err)
				time.Sleep(5 * time.Second)
			}
		}
	}()
	return func() error { return *last.Load() }
}
