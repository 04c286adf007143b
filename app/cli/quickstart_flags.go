package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"barnabas/app/localcluster"
	"barnabas/config"
	"barnabas/tools/input/quickstartfile"
	"barnabas/tools/native"
)

func quickstartCommand() *cli.Command {
	return &cli.Command{
		Name:  "quickstart",
		Usage: "run an embedded ZooKeeper and one or more brokers on this machine",
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "data", Value: quickstartfile.DefaultData, Usage: "data `DIR`, kept between runs with the brokers, ports and overrides of its cluster"},
			&cli.IntFlag{Name: "port", Value: defaultPort, Usage: "`PORT` of the first broker; further brokers use the next ports; 0 picks free ones"},
			&cli.IntFlag{Name: "zookeeper-port", Value: defaultZooKeeperPort, Usage: "`PORT` of ZooKeeper; 0 picks a free one"},
			&cli.IntFlag{Name: "console-port", Value: defaultConsolePort, Usage: "`PORT` of the web console; 0 disables it"},
			&cli.IntFlag{Name: "brokers", Value: 1, Usage: "number of brokers; those with data always start; they run in a process each, except with --temporary"},
			&cli.BoolFlag{Name: "demo", Usage: "run a producer and two consumer groups, and measure each crash-broker; a new cluster gets 3 brokers; it is not remembered"},
			&cli.BoolFlag{Name: "tiered-storage",
				Usage: "turn on tiered storage, with a directory in --data as the remote store; it stays on"},
			&cli.GenericFlag{Name: "topic", Value: &native.Repeated{}, Usage: "create the topic `" + topicForm + "` unless it exists; repeatable"},
			&cli.GenericFlag{Name: "override", Value: &native.Repeated{}, Usage: "set a config of all brokers with `KEY=VALUE`; repeatable"},
			&cli.GenericFlag{Name: "forget-override", Value: &native.Repeated{}, Usage: "remove the override of `KEY` that an earlier run has set; repeatable"},
			&cli.BoolFlag{Name: "temporary", Usage: "for tests: start empty and remove the data at the end; all ports default to 0"},
			&cli.BoolFlag{Name: "faults", Usage: "let a cluster with --temporary accept the subcommands, which break it on purpose"},
			&cli.BoolFlag{Name: "stop-with-stdin", Usage: "stop when standard input is closed, as it is when the parent process dies"},
			&cli.StringFlag{Name: "output", Aliases: []string{"o"}, Value: "text",
				Usage: "text, or json: one line on standard output when the cluster is ready, and all else on standard error"},
		},
		Subcommands: faultCommands(),
		Action: func(c *cli.Context) error {
			q, err := readQuickstart(c)
			if err != nil {
				return err
			}
			if c.String("output") == "json" {
				q.readyLine, os.Stdout = os.Stdout, os.Stderr
			}
			if c.Bool("stop-with-stdin") {
				q.stdinClosed = stdinClosed()
			}
			q.log = newQuietLog()
			q.notifySystemd = takeNotifySocket(q.log)
			runAsServer(q.log)
			return q.run()
		},
	}
}

func readQuickstart(c *cli.Context) (q quickstart, err error) {
	q = quickstart{
		data: c.String("data"), version: c.App.Version,
		temporary: c.Bool("temporary"), faults: c.Bool("faults"), tiered: c.Bool("tiered-storage"), demo: c.Bool("demo"),
	}
	switch output := c.String("output"); {
	case c.NArg() > 0:
		return q, unknownSubcommand(c.Args().First())
	case output != "text" && output != "json":
		return q, fmt.Errorf("--output %.40q is neither text nor json", output)
	case c.Int("brokers") < 1:
		return q, fmt.Errorf("--brokers %d: must be at least 1", c.Int("brokers"))
	case c.Int("brokers") > maxBrokers:
		return q, fmt.Errorf("--brokers %d: must be at most %d", c.Int("brokers"), maxBrokers)
	case q.data == "":
		return q, errors.New("--data must name a directory")
	case q.temporary && c.IsSet("data"):
		return q, errors.New("--temporary cannot be combined with --data; TMPDIR sets the place of temporary data")
	case q.faults && !q.temporary:
		return q, errors.New("--faults needs --temporary; stop-broker, crash-broker, restart-broker and add-broker work without it")
	}
	if err := q.readLayoutAndFlags(c); err != nil {
		return q, err
	}
	// Brokers with tiered replicas do not start without their store.
	if _, err := os.Stat(filepath.Join(q.data, remoteDir)); err == nil && !q.temporary {
		q.tiered = true
	}
	for _, text := range *c.Generic("topic").(*native.Repeated) {
		if err := q.addTopic(text); err != nil {
			return q, fmt.Errorf("--topic %.100q: %w", text, err)
		}
	}
	return q, nil
}

// maxBrokers is far more than one machine runs. Higher ids are those that brokers generate.
const maxBrokers = 1000

// readLayoutAndFlags sets the layout: that of the data directory, changed by the flags that are given.
func (q *quickstart) readLayoutAndFlags(c *cli.Context) (err error) {
	given := func(flag string) *int {
		if !c.IsSet(flag) {
			return nil
		}
		return new(c.Int(flag))
	}
	flags := layoutFlags{
		brokers: given("brokers"), port: given("port"), zooKeeperPort: given("zookeeper-port"), consolePort: given("console-port"),
		forget: *c.Generic("forget-override").(*native.Repeated),
	}
	if flags.overrides, err = config.Read("", *c.Generic("override").(*native.Repeated)); err != nil {
		return err
	}
	if q.demo && flags.brokers == nil && q.isNew() {
		flags.brokers = new(demoBrokers)
	}
	stored := newLayout(0, 0, 0)
	if !q.temporary {
		if stored, err = readLayout(q.data); err != nil {
			return err
		}
	}
	if q.layout, err = stored.apply(flags, brokersWithData(q.data)); err != nil {
		return err
	}
	q.storedOverrides = stored.Overrides
	q.brokers = len(q.layout.Brokers)
	q.countGiven = flags.brokers != nil
	if q.countGiven {
		q.unasked = q.layout.ids()[*flags.brokers:]
	}
	for _, key := range []string{"broker.id", "listeners", "advertised.listeners", "log.dir", "log.dirs", "zookeeper.connect"} {
		if _, set := q.layout.Overrides[key]; set {
			return fmt.Errorf("--override %s: the quickstart chooses ids, addresses and directories; use 'barnabas broker' to set them", key)
		}
	}
	return nil
}

const topicForm = "NAME[:PARTITIONS[:REPLICAS]][:KEY=VALUE...]"

func (q *quickstart) addTopic(text string) error {
	fields := strings.Split(text, ":")
	topic := localcluster.Topic{Name: fields[0], Configs: map[string]string{}}
	counts := []*int{&topic.Partitions, &topic.ReplicationFactor}
	for i, field := range fields[1:] {
		if key, value, ok := strings.Cut(field, "="); ok {
			topic.Configs[key] = value
			continue
		}
		n, err := strconv.ParseInt(field, 10, 32)
		if err != nil || n < 1 || i >= len(counts) || len(topic.Configs) > 0 {
			return errors.New("expected " + topicForm + ", with counts of at least 1")
		}
		*counts[i] = int(n)
	}
	if topic.ReplicationFactor > q.brokers {
		return fmt.Errorf("%d replicas need --brokers %[1]d", topic.ReplicationFactor)
	}
	if slices.ContainsFunc(q.topics, func(other localcluster.Topic) bool { return other.Name == topic.Name }) {
		return errors.New("the topic is given twice")
	}
	q.topics = append(q.topics, topic)
	return nil
}
