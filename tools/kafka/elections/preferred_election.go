package elections

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/topicref"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
	"barnabas/tools/kafka/replicas"
	"barnabas/tools/plan"
	"barnabas/zkstate"
)

var preferredElectionOptions = []options.Option{
	{Name: "admin.config", Arity: options.One, Value: "String: config file", Doc: "Properties file with client configs, with --bootstrap-server."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: host:port", Doc: "Brokers to connect to, as host:port, separated by commas."},
	{Name: "help", Doc: "Print this text."},
	{Name: "path-to-json-file", Arity: options.One, Value: "String: list of partitions for which preferred replica leader election needs to be triggered",
		Doc: `The partitions, all without it: {"partitions": [{"topic": "foo", "partition": 1}, {"topic": "foobar", "partition": 2}]}.`},
	{Name: "version", Doc: "Print the version."},
	{Name: "zookeeper", Arity: options.One, Value: "String: urls", Doc: "Deprecated: work on ZooKeeper directly, as host:port[,host:port...][/chroot]."},
}

// PreferredReplicaElection is kafka-preferred-replica-election.
func PreferredReplicaElection(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	fmt.Fprintln(stdout, "This tool is deprecated. Please use kafka-leader-election tool. Tracking issue: KAFKA-8405")
	cmd := cli.Command{Class: "kafka.admin.PreferredReplicaLeaderElectionCommand",
		Options: preferredElectionOptions, OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr,
		Intro: "This tool helps to causes leadership for each partition to be transferred back to the 'preferred replica', " +
			"it can be used to balance leadership among the servers."}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if set.Has("bootstrap-server") == set.Has("zookeeper") {
		return cmd.Usage("Exactly one of '[bootstrap-server]' or '[zookeeper]' must be provided")
	}
	if err := preferredElection(cmd, set); err != nil {
		return cmd.Uncaught(err)
	}
	return 0
}

func preferredElection(cmd cli.Command, set *options.Set) error {
	var partitions []plan.Partition
	if set.Has("path-to-json-file") {
		var err error
		if partitions, err = readElectionFile(set, "Preferred replica"); err != nil {
			return err
		}
	}
	if set.Has("zookeeper") {
		fmt.Fprintln(cmd.Stdout, "Warning: --zookeeper is deprecated and will be removed in a future version of Kafka.")
		fmt.Fprintln(cmd.Stdout, "Use --bootstrap-server instead to specify a broker to connect to.")
		servers, err := set.Value("zookeeper")
		if err != nil {
			return err
		}
		zk, err := connect.ZooKeeper(servers, "", "")
		if err != nil {
			return err
		}
		defer zk.Close()
		return preferredElectionByZooKeeper(cmd, zk, partitions)
	}
	client, err := connect.Admin{Stderr: cmd.Stderr, Timeout: electionTimeout}.Connect(connect.ElectionClient, set)
	if err != nil {
		return err
	}
	defer client.Close()
	results, err := cluster.New(client).Elect(context.Background(), cluster.ElectPreferred, partitions)
	if err != nil {
		return electionRefused(cmd, connect.WithCause(client, err))
	}
	return printElection(cmd, results, electionMessages{
		done: "Successfully completed preferred leader election for partitions",
		noop: "Preferred replica already elected for partitions",
		err:  "Error completing preferred leader election for partition:",
		sum:  "preferred replica(s) could not be elected",
	})
}

// preferredElectionByZooKeeper creates the znode that triggers the election. Unknown partitions are
// reported and skipped.
func preferredElectionByZooKeeper(cmd cli.Command, zk *zkstate.Client, requested []plan.Partition) error {
	ctx := context.Background()
	existing, err := partitionsInZooKeeper(ctx, zk, requested)
	if err != nil {
		return err
	}
	elected, missing := existing.Partitions(), []plan.Partition(nil)
	if requested != nil {
		elected = nil
		for _, p := range requested {
			if _, there := existing[p]; there {
				elected = append(elected, p)
			} else {
				missing = append(missing, p)
			}
		}
	}
	list := make([]topicref.TopicPartition, len(elected))
	for i, p := range elected {
		list[i] = topicref.TopicPartition{Topic: p.Topic, Partition: p.ID}
	}
	_, err = zk.One(ctx, zkstate.Create(zkstate.PreferredReplicaElectionPath, zkstate.EncodePreferredReplicaElection(list)))
	if errors.Is(err, zkstate.ErrNodeExists) {
		return &cli.AdminCommandError{Reason: "Admin command failed: Preferred replica leader election currently in progress. Aborting operation"}
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(cmd.Stdout, "Created preferred replica election path with %s\n", cli.JoinPartitions(elected, ","))
	fmt.Fprintf(cmd.Stdout, "Successfully started preferred replica election for partitions %s\n", scalaSet(elected))
	for _, p := range missing {
		fmt.Fprintf(cmd.Stdout, "Skipping preferred replica leader election for partition %v since it doesn't exist.\n", p)
	}
	return nil
}

// scalaSet formats a set as Scala does, with another class name above four elements.
func scalaSet(list []plan.Partition) string {
	const small = 4
	name := "Set"
	if len(list) > small {
		name = "HashSet"
	}
	return name + "(" + cli.JoinPartitions(list, ", ") + ")"
}

// partitionsInZooKeeper lists the partitions of the given topics, or of all topics.
func partitionsInZooKeeper(ctx context.Context, zk *zkstate.Client, requested []plan.Partition) (plan.Assignment, error) {
	topics := map[string]bool{}
	for _, p := range requested {
		if !strings.Contains(p.Topic, "/") {
			topics[p.Topic] = true
		}
	}
	if requested == nil {
		r, err := zk.One(ctx, zkstate.Children(zkstate.TopicsPath))
		if err != nil && !errors.Is(err, zkstate.ErrNoNode) {
			return nil, err
		}
		for _, name := range r.Children {
			topics[name] = true
		}
	}
	svc := &replicas.ByZooKeeper{ZK: zk}
	found, _, err := svc.Replicas(slices.Sorted(maps.Keys(topics)))
	return found, err
}
