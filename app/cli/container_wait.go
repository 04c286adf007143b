package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/app/container"
	"barnabas/app/node"
	"barnabas/config"
	"barnabas/internal/base/phrase"
	"barnabas/tools/kafka"
	"barnabas/tools/native"
	"barnabas/zkstate"
)

// The two commands of cp-kafka's cub that compose files use.

func kafkaReadyCommand() *cli.Command {
	return &cli.Command{
		Name: "kafka-ready", Usage: "wait until a number of brokers is alive", ArgsUsage: "BROKERS SECONDS",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "bootstrap_broker_list", Aliases: []string{"b"}, Usage: "brokers to connect to, as `HOST:PORT,...`"},
			&cli.StringFlag{Name: "zookeeper_connect", Aliases: []string{"z"}, Usage: "count the brokers in the ZooKeeper at `HOST:PORT` instead"},
			&cli.StringFlag{Name: "config", Aliases: []string{"c"}, Usage: "client config `FILE`, for TLS and SASL"},
		},
		Action: func(c *cli.Context) error {
			want, err1 := strconv.ParseUint(c.Args().Get(0), 10, 31)
			seconds, err2 := strconv.ParseUint(c.Args().Get(1), 10, 31)
			if c.NArg() != 2 || err1 != nil || err2 != nil || (c.String("b") == "") == (c.String("z") == "") {
				return native.Refuse(c, errors.New("expected -b or -z, the number of brokers and the timeout in seconds"), true)
			}
			return retry(time.Duration(seconds)*time.Second, func() error {
				alive, err := countBrokers(c)
				if err == nil && alive < int(want) {
					err = fmt.Errorf("expected %s, but found %d", phrase.Count(want, "broker"), alive)
				}
				return err
			})
		},
	}
}

func countBrokers(c *cli.Context) (int, error) {
	if c.String("z") != "" {
		return registeredBrokers(c.Context, c.String("z"))
	}
	args := []string{"--bootstrap-server", c.String("b")}
	if c.String("c") != "" {
		args = append(args, "--command-config", c.String("c"))
	}
	var out, errs strings.Builder
	if kafka.BrokerAPIVersions(args, nil, &out, &errs) != 0 {
		return 0, errors.New(strings.TrimSpace(errs.String()))
	}
	return strings.Count(out.String(), ") -> ("), nil // one for each broker that responded
}

func zooKeeperReadyCommand() *cli.Command {
	return &cli.Command{
		Name: "zk-ready", Usage: "wait until ZooKeeper grants a session", ArgsUsage: "HOST:PORT SECONDS",
		Action: func(c *cli.Context) error {
			seconds, err := strconv.ParseUint(c.Args().Get(1), 10, 31)
			if c.NArg() != 2 || err != nil {
				return native.Refuse(c, errors.New("expected ZooKeeper's address and the timeout in seconds"), true)
			}
			servers, _, _ := strings.Cut(c.Args().First(), "/") // the chroot may not exist yet
			return retry(time.Duration(seconds)*time.Second, func() error {
				_, err := registeredBrokers(c.Context, servers)
				return err
			})
		},
	}
}

func zooKeeperClientConfig(servers string, log *logrus.Entry) (zkstate.Config, error) {
	values, err := config.New(map[string]string{"zookeeper.connect": servers})
	if err != nil {
		return zkstate.Config{}, err
	}
	return node.ZooKeeperConfig(values, log)
}

func registeredBrokers(ctx context.Context, servers string) (int, error) {
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	cfg, err := zooKeeperClientConfig(servers, logrus.NewEntry(quiet))
	if err != nil {
		return 0, err
	}
	cfg.Reads = true
	zk, err := zkstate.Connect(cfg)
	if err != nil {
		return 0, err
	}
	defer zk.Close()
	ids, err := zk.One(ctx, zkstate.Children("/brokers/ids"))
	if errors.Is(err, zkstate.ErrNoNode) {
		return 0, nil
	}
	return len(ids.Children), err
}

// retry runs check until it passes. At the timeout it leaves check running; the process then exits.
func retry(timeout time.Duration, check func() error) error {
	var last atomic.Pointer[error]
	last.Store(new(errors.New("no response")))
	passed := make(chan struct{})
	go func() {
		for err := check(); err != nil; err = check() {
			last.Store(new(err))
			time.Sleep(time.Second)
		}
		close(passed)
	}()
	select {
	case <-passed:
		return nil
	case <-time.After(timeout):
		return fmt.Errorf("not ready within %v: %w", timeout, *last.Load())
	}
}

func keytoolCommand() *cli.Command {
	return &cli.Command{
		Name: "keytool", Usage: "import a certificate or a key store, with the options of Java's keytool",
		ArgsUsage: "-importcert|-importkeystore OPTIONS", SkipFlagParsing: true,
		Action: func(c *cli.Context) error {
			if c.NArg() == 1 && (c.Args().First() == "--help" || c.Args().First() == "-h") {
				return cli.ShowSubcommandHelp(c)
			}
			return container.Keytool(c.Args().Slice())
		},
	}
}
