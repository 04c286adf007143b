package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/app/container"
	"barnabas/app/node"
	"barnabas/app/standalone"
	"barnabas/app/watchdog"
	"barnabas/config"
	"barnabas/internal/host/pagecache"
	"barnabas/internal/host/syscalls"
	"barnabas/tools/native"
)

func brokerCommand() *cli.Command {
	return &cli.Command{
		Name:      "broker",
		Usage:     "run a broker; list the live brokers, or drain one",
		ArgsUsage: "[server.properties]",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "config `FILE`: Kafka's .properties format, or .yaml with the same keys"},
			&cli.GenericFlag{Name: "override", Usage: "override a config of the file with `KEY=VALUE`; repeatable", Value: &native.Repeated{}},
			&cli.BoolFlag{Name: "check", Usage: "validate the config, its files and the environment, and exit; nothing is bound or written"},
			&cli.BoolFlag{Name: "help-config", Usage: "print all broker configs and exit"},
		},
		Subcommands: native.BrokerCommands(),
		Action: func(c *cli.Context) error {
			if c.Bool("help-config") {
				if err := config.Own.WriteHelp(os.Stdout); err != nil {
					return err
				}
				return config.Broker.WriteHelp(os.Stdout)
			}
			rest, check := cutCheck(c.Args().Slice())
			path, overrides, err := parseBrokerArguments(c.String("config"), *c.Generic("override").(*native.Repeated), rest)
			if err != nil {
				return err
			}
			if path == "" && len(overrides) == 0 {
				return errors.New("no config file given; use --config FILE, such as config/server.properties")
			}
			if check || c.Bool("check") {
				return checkBroker(c.Context, c.App.Writer, path, overrides)
			}
			logLikeQuickstart()
			values, err := config.Load(path, overrides)
			if err == nil {
				err = runBroker(values, c.App.Version, brokerHooks{})
			}
			return logFailure(newServerLog(brokerKind), err)
		},
	}
}

// brokerHooks are what a container adds to a broker's run. Each may be nil.
type brokerHooks struct {
	registered       func(context.Context, *node.Node, *logrus.Entry) // before the broker is reported as started
	started          func()
	zooKeeperStopped <-chan struct{} // of a ZooKeeper in this process
}

// runBroker runs a broker until it gets a signal or all its log directories are offline.
func runBroker(values *config.Values, version string, hooks brokerHooks) error {
	pagecache.Init() // before the watchdog's pipe and any socket
	reportStart := takeStartPipe()
	log := newServerLog(brokerKind)
	notifySystemd := takeNotifySocket(log)
	runAsServer(log)
	log.Infof("Starting Barnabas %s as process %d; log directories: %s; ZooKeeper: %s",
		version, os.Getpid(), strings.Join(values.LogDirs(), ","), values.String("zookeeper.connect"))
	logIgnoredConfigs(values, log)
	if missing := syscalls.Filtered(); len(missing) > 0 {
		log.Infof("Running without optional system calls that the seccomp filter or the kernel does not allow: %s", strings.Join(missing, ", "))
	}
	dog := watchdog.Start(values, log)
	defer dog.Stop()
	exitWithQuickstart(dog, log)

	// A registered broker can be elected, so it needs a controlled shutdown. Until then signals are
	// not handled, and end the process at once, however long the recovery of its logs would take.
	stopped, restore := context.Background(), func() {}
	handleSignals := func() <-chan struct{} {
		stopped, restore = stopContext(hooks.zooKeeperStopped)
		return stopped.Done()
	}
	n, err := standalone.Start(values, node.Options{Version: version, Log: log, OnSession: dog.SetSession, BeforeRegistration: handleSignals})
	if errors.Is(err, context.Canceled) && stopped.Err() != nil {
		log.Info("The broker has stopped before it registered")
		return nil
	}
	if err != nil {
		return err
	}
	cancelOnFailure(stopped, restore, n.LogDirsOffline(), n.ZooKeeperBehind())
	if hooks.registered != nil {
		hooks.registered(stopped, n, log)
	}
	defer container.ServeProbe(n.Ready, log)()
	if n.AwaitStarted(stopped) {
		reportStart()
		notifySystemd()
		if hooks.started != nil {
			hooks.started()
		}
	}
	<-stopped.Done()
	restore()
	log.Infof("Stopping the broker: %v", stopReason(stopped, n))
	return n.Stop()
}

func stopReason(stopped context.Context, n *node.Node) string {
	if cause := context.Cause(stopped); cause != context.Canceled {
		return cause.Error()
	}
	select {
	case <-n.ZooKeeperBehind():
		return "ZooKeeper's data is older than its logs"
	case <-n.LogDirsOffline():
		return "all log directories are offline"
	default:
		return "the embedded ZooKeeper has stopped"
	}
}

// parseBrokerArguments reads the arguments in the form of kafka-server-start.sh: the config file,
// unless --config named it, then overrides.
func parseBrokerArguments(path string, overrides, rest []string) (string, []string, error) {
	if path == "" && len(rest) > 0 {
		path, rest = rest[0], rest[1:]
	}
	for len(rest) > 0 {
		override, joined := strings.CutPrefix(rest[0], "--override=")
		switch {
		case joined:
			rest = rest[1:]
		case rest[0] == "--override" && len(rest) > 1:
			override, rest = rest[1], rest[2:]
		default:
			return "", nil, fmt.Errorf("unexpected argument %.100q; only --override KEY=VALUE may follow the config file", rest[0])
		}
		overrides = append(overrides, override)
	}
	return path, overrides, nil
}

// logIgnoredConfigs warns about the configs that are set but have no effect.
func logIgnoredConfigs(v *config.Values, log *logrus.Entry) {
	for _, name := range v.Unknown() {
		if name == config.PEMEnd {
			log.Warn(`The lines of a PEM text are ignored; end each line of such a value, except the last, with \`)
			continue
		}
		log.Warnf("Unknown config %s is ignored", name)
	}
	for _, name := range v.WithComment() {
		log.Warnf("%s is %q, with the #: as in Java, a comment needs a line of its own", name, v.String(name))
	}
	for _, name := range v.WithoutEffect() {
		log.Warnf("Config %s is accepted but has no effect in Barnabas", name)
	}
}
