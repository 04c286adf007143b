package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/config"
	"barnabas/tools/native"
	"barnabas/zkstate/embedded"
)

func zookeeperCommand() *cli.Command {
	return &cli.Command{
		Name:      "zookeeper",
		Usage:     "run the embedded server of ZooKeeper's protocol, alone or as one of an ensemble",
		ArgsUsage: "[zookeeper.properties]",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "`FILE` with ZooKeeper's own keys, such as config/zookeeper.properties"},
			&cli.BoolFlag{Name: "alone", Usage: "serve although the file names an ensemble: each such server keeps a tree of its own"},
		},
		Action: func(c *cli.Context) error {
			args := c.Args().Slice()
			if path := c.String("config"); path != "" {
				args = append([]string{path}, args...)
			}
			if len(args) == 0 {
				return errors.New("zookeeper needs --config FILE, such as config/zookeeper.properties")
			}
			if _, err := strconv.ParseUint(args[0], 10, 16); len(args) > 1 && (err != nil || len(args) > len(zooKeeperArguments)) {
				return native.Refuse(c, fmt.Errorf("unexpected argument %.100q: it takes one config file", args[1]), true)
			}
			log := newLog().WithField("part", "zookeeper")
			options := zooKeeperOptions(log)
			if c.Bool("alone") {
				options = append(options, embedded.Alone())
			}
			cfg, err := zooKeeperConfig(args, options)
			if err != nil {
				return err
			}
			cfg.Log = log
			runAsServer(log)
			ctx, restore := untilStopped()
			defer restore()
			return embedded.Serve(ctx, cfg)
		},
	}
}

// zooKeeperArguments are the keys that ZooKeeper's main classes take as arguments in place of a file.
var zooKeeperArguments = []string{"clientPort", "dataDir", "tickTime", "maxClientCnxns"}

func zooKeeperConfig(args []string, options []embedded.ParseOption) (embedded.Config, error) {
	if len(args) == 1 {
		return embedded.ParseConfig(args[0], options...)
	}
	keys := map[string]string{"maxClientCnxns": "0"}
	for i, value := range args {
		keys[zooKeeperArguments[i]] = value
	}
	return embedded.ParseKeys(keys, options...)
}

// zooKeeperOptions gives the embedded server the -D options of the environment, and logs the keys
// that have no effect.
func zooKeeperOptions(log *logrus.Entry) []embedded.ParseOption {
	return []embedded.ParseOption{
		embedded.JavaOptions(config.ServerJavaOptions("SERVER_JVMFLAGS", "JVMFLAGS")), // those of ZooKeeper's own script
		embedded.WithoutEffect(func(keys []string) {
			log.Warnf("These configs are accepted but have no effect on the embedded ZooKeeper: %s", strings.Join(keys, ", "))
		}),
	}
}

// waitForSignal returns when the process is asked to stop, or when one of the things it stands on has gone, and tells which. A second signal ends the process at once.
func waitForSignal(gone ...<-chan struct{}) (why string) {
	over, restore := untilStopped(gone...)
	<-over.Done()
	defer restore()
	if cause := context.Cause(over); cause != context.Canceled {
		return cause.Error()
	}
	return "what it stands on has gone"
}

// untilStopped listens from now on until restore: who tells the user to press Ctrl-C must be listening before. A closed terminal asks to stop, too, unless nohup has it passed over.
func untilStopped(gone ...<-chan struct{}) (over context.Context, restore context.CancelFunc) {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	over, restore = signal.NotifyContext(context.Background(), signals...)
	for _, one := range gone {
		go func() {
			select {
			case <-one:
				restore()
			case <-over.Done():
			}
		}()
	}
	return over, restore
}
