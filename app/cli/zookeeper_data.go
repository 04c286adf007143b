package cli

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sirupsen/logrus"
	"github.com/urfave/cli/v2"

	"barnabas/internal/base/logging"
	"barnabas/internal/base/phrase"
	"barnabas/tools/native"
	"barnabas/zkstate/embedded"
)

func zooKeeperImportCommand() *cli.Command {
	return zooKeeperDataCommand(&cli.Command{
		Name:  "import",
		Usage: "convert the data of a stopped Apache ZooKeeper for the embedded server",
		Description: "Reads the snapshots and logs of ZooKeeper 3.4 to 3.9, and leaves them as they are. Znodes, ACLs, zxids\n" +
			"and sessions are kept. In an ensemble, stop all members and run it on each.",
		Flags: []cli.Flag{&cli.BoolFlag{Name: "snapshot-only", Usage: "accept a snapshot without any transaction log, as from a backup"}},
	}, func(c *cli.Context, cfg embedded.Config) error {
		if file := zooKeeperConfigFile(c); file != "" {
			if err := checkZooKeeperEnvFiles(file); err != nil {
				return err
			}
		}
		cfg.Import.SnapshotOnly = c.Bool("snapshot-only")
		done, err := embedded.Import(cfg)
		if err != nil {
			return err
		}
		verb := "Imported"
		if done.Unchanged {
			verb = "Already imported:"
		} else if cfg.Import.DryRun {
			verb = "Would import"
		}
		fmt.Fprintf(c.App.Writer, "%s %s and %s, up to zxid 0x%x, into %s\n", verb, phrase.Count(done.Nodes, "znode"), phrase.Count(done.Sessions, "session"), done.Zxid, done.Path)
		if cfg.Ensemble != nil && !cfg.Import.DryRun {
			fmt.Fprintln(c.App.Writer, "Import on the other members too. Once all are started, the ensemble continues with the latest copy.")
		}
		return nil
	})
}

func zooKeeperExportCommand() *cli.Command {
	return zooKeeperDataCommand(&cli.Command{
		Name:  "export",
		Usage: "convert the data of a stopped embedded server for Apache ZooKeeper",
		Description: "Writes one snapshot that ZooKeeper 3.4 to 3.9 opens. Without --to, Apache ZooKeeper takes over the same\n" +
			"dataDir, and the embedded server's files are moved aside. In an ensemble, stop all members and run it on each.",
		Flags: []cli.Flag{&cli.StringFlag{Name: "to", Usage: "write Apache ZooKeeper's dataDir to `DIR`, which must not hold ZooKeeper data"}},
	}, func(c *cli.Context, cfg embedded.Config) error {
		done, err := embedded.Export(cfg, c.String("to"))
		if err != nil {
			return err
		}
		if cfg.Import.DryRun {
			fmt.Fprintf(c.App.Writer, "Would export %s and %s, up to zxid 0x%x, to %s\n", phrase.Count(done.Nodes, "znode"), phrase.Count(done.Sessions, "session"), done.Zxid, done.Path)
			return nil
		}
		fmt.Fprintf(c.App.Writer, "Exported %s and %s, up to zxid 0x%x, to %s\n", phrase.Count(done.Nodes, "znode"), phrase.Count(done.Sessions, "session"), done.Zxid, done.Path)
		fmt.Fprintf(c.App.Writer, "Start Apache ZooKeeper with dataDir=%s. In an ensemble, every member needs an export before any starts.\n",
			cmp.Or(c.String("to"), cfg.DataDir))
		fmt.Fprintln(c.App.Writer, "If the members' zxids differ, first start a majority that includes the highest, and the others once it serves.")
		return nil
	})
}

// zooKeeperDataCommand adds the flags that name a server's directories.
func zooKeeperDataCommand(command *cli.Command, run func(*cli.Context, embedded.Config) error) *cli.Command {
	command.Flags = append([]cli.Flag{
		&cli.StringFlag{Name: "config", Usage: "ZooKeeper config `FILE`, for its dataDir and dataLogDir"},
		&cli.StringFlag{Name: "data-dir", Usage: "the dataDir `DIR`, in place of --config"},
		&cli.StringFlag{Name: "data-log-dir", Usage: "Apache ZooKeeper's dataLogDir `DIR`, beside --data-dir"},
		&cli.BoolFlag{Name: "dry-run", Usage: "read and check the data, and do not convert it"},
	}, command.Flags...)
	command.HideHelpCommand = true
	command.Action = func(c *cli.Context) error {
		file, dir := zooKeeperConfigFile(c), c.String("data-dir")
		switch {
		case (file == "") == (dir == ""):
			return native.Refuse(c, errors.New("give either --config FILE or --data-dir DIR"), true)
		case dir == "" && c.IsSet("data-log-dir"):
			return native.Refuse(c, errors.New("--data-log-dir needs --data-dir; with --config, set dataLogDir in the file"), true)
		case c.IsSet("to") && c.String("to") == "":
			return native.Refuse(c, errors.New("--to must name a directory"), true)
		}
		var cfg embedded.Config
		var err error
		if file != "" {
			cfg, err = embedded.ParseConfig(file, zooKeeperJavaOptions())
		} else {
			keys := map[string]string{"dataDir": dir, "dataLogDir": c.String("data-log-dir"), "clientPort": "0"}
			cfg, err = embedded.ParseKeys(keys, zooKeeperJavaOptions())
		}
		if err != nil {
			return err
		}
		cfg.Log = logging.Part(newLog(logrus.InfoLevel), "zookeeper")
		cfg.Import.DryRun = c.Bool("dry-run")
		return run(c, cfg)
	}
	checkUsage(command)
	return command
}

// zooKeeperConfigFile is --config of a subcommand, or the parent command's flag of the same name.
func zooKeeperConfigFile(c *cli.Context) string {
	return cmp.Or(c.String("config"), c.Lineage()[1].String("config"))
}
