package cli

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/logging"
	"barnabas/tools/native"
	"barnabas/zkstate/embedded"
)

func zookeeperCommand() *cli.Command {
	return &cli.Command{
		Name:      "zookeeper",
		Usage:     "run the embedded ZooKeeper, standalone or in an ensemble; import or export its data",
		ArgsUsage: "[zookeeper.properties]",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "config", Usage: "ZooKeeper config `FILE`, such as config/zookeeper.properties"},
			&cli.BoolFlag{Name: "alone", Usage: "run standalone even if the config lists an ensemble; the data is not replicated"},
		},
		Subcommands: []*cli.Command{zooKeeperImportCommand(), zooKeeperExportCommand()},
		Action: func(c *cli.Context) error {
			args := c.Args().Slice()
			if path := c.String("config"); path != "" {
				args = append([]string{path}, args...)
			}
			if len(args) == 0 {
				return errors.New("no config file given; use --config FILE, such as config/zookeeper.properties")
			}
			if _, err := strconv.ParseUint(args[0], 10, 16); len(args) > 1 && (err != nil || len(args) > len(zooKeeperArguments)) {
				return native.Refuse(c, fmt.Errorf("unexpected argument %.100q: expected one config file", args[1]), true)
			}
			log := logging.Part(newServerLog(zooKeeperKind), "zookeeper")
			options := zooKeeperOptions(log)
			if c.Bool("alone") {
				options = append(options, embedded.Standalone())
			}
			cfg, err := zooKeeperConfig(args, options)
			if err != nil {
				return logFailure(log, err)
			}
			// Only a warning: 1.0.0 started beside such a file, and an upgrade must not stop the server.
			if err := checkZooKeeperEnvFiles(args[0]); err != nil && len(args) == 1 {
				log.Warn(err)
			}
			cfg.Log = log
			runAsServer(log)
			log.Infof("Starting the embedded ZooKeeper of Barnabas %s", c.App.Version)
			ctx, restore := stopContext()
			defer restore()
			return logFailure(log, embedded.Serve(ctx, cfg))
		},
	}
}

// startLocalZooKeeper starts a standalone server. It honours the -D options of the environment,
// as the brokers do.
func startLocalZooKeeper(dir, address string, log *logrus.Entry) (*embedded.Server, error) {
	host, port, _ := strings.Cut(address, ":")
	log = logging.Part(log, "zookeeper")
	cfg, err := embedded.ParseKeys(map[string]string{
		"dataDir": dir, "clientPortAddress": host, "clientPort": port,
		"tickTime": "2000", "maxClientCnxns": "0",
	}, zooKeeperOptions(log)...)
	if err != nil {
		return nil, err
	}
	if cfg.FourLetterWhitelist == nil {
		cfg.FourLetterWhitelist = []string{"*"}
	}
	cfg.Log = log
	return embedded.Start(cfg)
}

// zooKeeperArguments are the keys that ZooKeeper's main classes take as arguments in place of a
// file.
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

// zooKeeperOptions gives the embedded server the -D options and the variable of the environment,
// and logs the keys that have no effect.
func zooKeeperOptions(log *logrus.Entry) []embedded.ParseOption {
	options := []embedded.ParseOption{
		zooKeeperJavaOptions(),
		embedded.WithoutEffect(func(keys []string) {
			log.Warnf("These configs are accepted but have no effect on the embedded ZooKeeper: %s", strings.Join(keys, ", "))
		}),
	}
	switch value := strings.TrimSpace(os.Getenv(embedded.AutoImportVariable)); strings.ToLower(value) {
	case "auto":
		options = append(options, embedded.AutoImport())
	case "", "off":
	default:
		log.Warnf("%s is %.40q, not auto or off; nothing is imported at the start", embedded.AutoImportVariable, value)
	}
	return options
}

func zooKeeperJavaOptions() embedded.ParseOption {
	return embedded.JavaOptions(zooKeeperJVMOptions())
}
