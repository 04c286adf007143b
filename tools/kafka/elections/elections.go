package elections

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/config/textfile"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
	"barnabas/tools/plan"
)

var leaderElectionOptions = []options.Option{
	{Name: "admin.config", Arity: options.One, Value: "String: config file", Doc: "Properties file with client configs."},
	{Name: "all-topic-partitions", Doc: "Elect for all partitions that are eligible."},
	{Name: "bootstrap-server", Arity: options.One, Value: "String: host:port", Doc: "Brokers to connect to, as host:port, separated by commas. Required."},
	{Name: "election-type", Arity: options.One, Value: "[PREFERRED,UNCLEAN]: election type",
		Doc: "preferred: elect the first replica if it is in the ISR; unclean: " +
			"if no ISR member is alive, elect an out-of-sync replica, which can lose records. Required."},
	{Name: "help", Doc: "Print this text."},
	{Name: "partition", Arity: options.One, Value: "Integer: partition id", Doc: "The partition, with --topic."},
	{Name: "path-to-json-file", Arity: options.One, Value: "String: Path to JSON file",
		Doc: `The partitions: {"partitions": [{"topic": "foo", "partition": 1}, {"topic": "foobar", "partition": 2}]}.`},
	{Name: "topic", Arity: options.One, Value: "String: topic name", Doc: "The topic, with --partition."},
	{Name: "version", Doc: "Print the version."},
}

// LeaderElection is kafka-leader-election.
func LeaderElection(args []string, _ io.Reader, stdout, stderr io.Writer) int {
	cmd := cli.Command{Class: "kafka.admin.LeaderElectionCommand", Options: leaderElectionOptions,
		OnParseError: cli.AsException, Stdout: stdout, Stderr: stderr,
		Intro: "This tool attempts to elect a new leader for a set of topic partitions. " +
			"The type of elections supported are preferred replicas and unclean replicas."}
	set, code, over := cmd.Parse(args)
	if over {
		return code
	}
	if err := leaderElection(cmd, set); err != nil {
		return cmd.Uncaught(err)
	}
	return 0
}

func leaderElection(cmd cli.Command, set *options.Set) error {
	if err := checkElectionArgs(set); err != nil {
		return err
	}
	text, err := set.Value("election-type")
	if err != nil {
		return err
	}
	kind := cluster.ElectPreferred
	switch strings.ToLower(text) {
	case "preferred":
	case "unclean":
		kind = cluster.ElectUnclean
	default:
		return &cli.ArgumentError{Reason: fmt.Sprintf("Cannot parse argument '%s' of option election-type", text)}
	}
	var partitions []plan.Partition
	switch {
	case set.Has("path-to-json-file"):
		if partitions, err = readElectionFile(set, "Replica"); err != nil {
			return err
		}
	case set.Has("topic"):
		topic, err := set.Value("topic")
		if err != nil {
			return err
		}
		number, err := set.Value("partition")
		if err != nil {
			return err
		}
		id, err := strconv.ParseInt(number, 10, 32)
		if err != nil {
			return &cli.ArgumentError{Reason: fmt.Sprintf("Cannot parse argument '%s' of option partition", number)}
		}
		partitions = []plan.Partition{{Topic: topic, ID: int32(id)}}
	}
	client, err := connect.Admin{Stderr: cmd.Stderr, Timeout: electionTimeout}.Connect(connect.ElectionClient, set)
	if err != nil {
		return err
	}
	defer client.Close()
	results, err := cluster.New(client).Elect(context.Background(), kind, partitions)
	if err != nil {
		return electionRefused(cmd, connect.WithCause(client, err))
	}
	return printElection(cmd, results, electionMessages{
		done: fmt.Sprintf("Successfully completed leader election (%s) for partitions", kind),
		noop: "Valid replica already elected for partitions",
		err:  fmt.Sprintf("Error completing leader election (%s) for partition:", kind),
		sum:  "replica(s) could not be elected",
	})
}

// electionTimeout is the default.api.timeout.ms of Kafka's election tools.
const electionTimeout = 30 * time.Second

// checkElectionArgs reports all missing options at once.
func checkElectionArgs(set *options.Set) error {
	var missing []string
	for _, option := range []string{"election-type", "bootstrap-server"} {
		if !set.Has(option) {
			missing = append(missing, option)
		}
	}
	if missing != nil {
		return &cli.AdminCommandError{Reason: "Missing required option(s): " + strings.Join(missing, ", ")}
	}
	selectors := 0
	for _, option := range []string{"topic", "all-topic-partitions", "path-to-json-file"} {
		if set.Has(option) {
			selectors++
		}
	}
	switch {
	case selectors != 1:
		return &cli.AdminCommandError{Reason: "One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file"}
	case set.Has("topic") && !set.Has("partition"):
		return &cli.AdminCommandError{Reason: "Missing required option(s): partition"}
	case set.Has("partition") && !set.Has("topic"):
		return &cli.AdminCommandError{Reason: "Option partition is only allowed if topic is used"}
	}
	return nil
}

// readElectionFile reads the partitions of an election. what names the election in errors.
func readElectionFile(set *options.Set, what string) ([]plan.Partition, error) {
	file, err := cli.ReadFileOption(set, "path-to-json-file")
	if err != nil {
		return nil, err
	}
	field, there, err := file.Field("partitions")
	if err != nil {
		return nil, err
	}
	if !there {
		return nil, &cli.AdminOperationError{Reason: what + ` election data is missing "partitions" field`}
	}
	list, err := field.List()
	if err != nil {
		return nil, err
	}
	partitions := []plan.Partition{}
	for item := range list {
		p, err := cli.ReadPartition(item)
		if err != nil {
			return nil, err
		}
		partitions = append(partitions, p)
	}
	if twice := cli.Duplicates(partitions); len(twice) > 0 {
		return nil, &cli.AdminOperationError{Reason: fmt.Sprintf("%s election data contains duplicate partitions: %s", what, textfile.List(twice, ","))}
	}
	return partitions, nil
}

// electionRefused returns the error of Kafka's tools for an election that fails as a whole.
func electionRefused(cmd cli.Command, err error) error {
	for code, text := range map[*kerr.Error]string{kerr.RequestTimedOut: "Timeout waiting for election results",
		kerr.ClusterAuthorizationFailed: "Not authorized to perform leader election"} {
		if errors.Is(err, code) {
			fmt.Fprintln(cmd.Stdout, text)
			return &cli.AdminCommandError{Reason: text}
		}
	}
	return err
}

// electionMessages are the messages in which the two election tools differ.
type electionMessages struct{ done, noop, err, sum string }

func printElection(cmd cli.Command, results map[plan.Partition]error, words electionMessages) error {
	cmd, flush := cmd.Buffered()
	defer flush()
	all := plan.Assignment{}
	for p := range results {
		all[p] = nil
	}
	var done, noop []plan.Partition
	var failed []error
	for _, p := range all.Partitions() {
		switch err := results[p]; {
		case err == nil:
			done = append(done, p)
		case errors.Is(err, kerr.ElectionNotNeeded):
			noop = append(noop, p)
		}
	}
	if done != nil {
		fmt.Fprintf(cmd.Stdout, "%s %s\n", words.done, cli.JoinPartitions(done, ", "))
	}
	if noop != nil {
		fmt.Fprintf(cmd.Stdout, "%s %s\n", words.noop, cli.JoinPartitions(noop, ", "))
	}
	for _, p := range all.Partitions() {
		if err := results[p]; err != nil && !errors.Is(err, kerr.ElectionNotNeeded) {
			fmt.Fprintf(cmd.Stdout, "%s %v: %s: %s\n", words.err, p, cli.ExceptionClass(err), err)
			failed = append(failed, err)
		}
	}
	if failed == nil {
		return nil
	}
	return &cli.SuppressedErrors{AdminCommandError: cli.AdminCommandError{Reason: fmt.Sprintf("%d %s", len(failed), words.sum)}, Others: failed}
}
