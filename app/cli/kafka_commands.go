package cli

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"barnabas/internal/base/printable"
	"barnabas/tools/input/pasted"
	"barnabas/tools/kafka"
	"barnabas/tools/kafka/dumplog"
	"barnabas/tools/kafka/zkshell"
)

// kafkaCommand runs one of the tools of Kafka's bin directory and returns its exit code. It parses
// its own arguments, by Kafka's rules.
type kafkaCommand func(args []string, stdin io.Reader, stdout, stderr io.Writer) int

const kafkaCategory = "Kafka's tools"

// zooKeeperShell prints the usage for --help, which the shell would skip as an unknown option.
func zooKeeperShell(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if len(args) == 1 && args[0] == "--help" {
		args = nil
	}
	return zkshell.Run(args, stdin, stdout, stderr)
}

// safeForTerminal keeps the escape sequences in names and records from a terminal. Pipes and files
// get the bytes that Kafka's tools write.
func safeForTerminal(stream *os.File) io.Writer {
	if term.IsTerminal(int(stream.Fd())) {
		return &printable.Writer{To: stream}
	}
	return stream
}

func kafkaCommands() []*cli.Command {
	table := []struct {
		name, usage string
		run         kafkaCommand
	}{
		{"kafka-topics", "create, list, describe, alter or delete topics", kafka.Topics},
		{"kafka-console-producer", "produce records from standard input", kafka.ConsoleProducer},
		{"kafka-console-consumer", "consume records and print them", kafka.ConsoleConsumer},
		{"kafka-console-share-consumer", "consume records in a share group and print them", kafka.ConsoleShareConsumer},
		{"kafka-acls", "list, add or remove ACLs", kafka.ACLs},
		{"kafka-delegation-tokens", "create, renew, expire or describe delegation tokens", kafka.DelegationTokens},
		{"kafka-configs", "describe or alter configs of topics, brokers, clients, users and IPs", kafka.Configs},
		{"kafka-reassign-partitions", "generate, execute, verify or cancel partition reassignments", kafka.ReassignPartitions},
		{"kafka-leader-election", "run a preferred or unclean leader election", kafka.LeaderElection},
		{"kafka-preferred-replica-election", "run a preferred leader election (deprecated)", kafka.PreferredReplicaElection},
		{"kafka-delete-records", "delete records before an offset", kafka.DeleteRecords},
		{"kafka-log-dirs", "describe the log directories of brokers", kafka.LogDirs},
		{"kafka-cluster", "print the cluster id, or the brokers and which are fenced", kafka.Cluster},
		{"kafka-producer-perf-test", "measure producer throughput and latency", kafka.ProducerPerf},
		{"kafka-consumer-perf-test", "measure consumer throughput", kafka.ConsumerPerf},
		{"kafka-e2e-latency", "measure end-to-end latency from producer to consumer", kafka.E2ELatency},
		{"kafka-replica-verification", "verify that the replicas of partitions have the same records", kafka.ReplicaVerification},
		{"kafka-verifiable-producer", "produce increasing integers and print each result as JSON", kafka.VerifiableProducer},
		{"kafka-verifiable-consumer", "consume records and print consumer events as JSON", kafka.VerifiableConsumer},
		{"kafka-consumer-groups", "list, describe or delete consumer groups, or reset their offsets", kafka.ConsumerGroups},
		{"kafka-share-groups", "list, describe or delete share groups, or reset their offsets", kafka.ShareGroups},
		{"kafka-streams-application-reset", "reset a Streams application's offsets and delete its internal topics", kafka.StreamsReset},
		{"kafka-transactions", "describe transactions and producers; find and abort hanging transactions", kafka.Transactions},
		{"kafka-get-offsets", "print partition offsets", kafka.GetOffsets},
		{"kafka-broker-api-versions", "print the API versions of each broker", kafka.BrokerAPIVersions},
		{"kafka-features", "describe or update feature levels (ZooKeeper mode has none)", kafka.Features},
		{"kafka-mirror-maker", "mirror topics from one cluster to another", kafka.MirrorMaker},
		{"kafka-client-metrics", "manage client metrics subscriptions (KRaft clusters only)", kafka.ClientMetrics},
		{"kafka-metadata-quorum", "stub that always fails; for a KRaft cluster, use Kafka's tool", kafka.MetadataQuorum},
		{"kafka-storage", "show information about a broker's log directories", kafka.Storage},
		{"kafka-jmx", "stub that always fails; read /metrics, or use Kafka's kafka-jmx.sh", kafka.JMX},
		{"kafka-dump-log", "print the contents of log segments and indexes", func(args []string, _ io.Reader, stdout, stderr io.Writer) int {
			return dumplog.Run(args, stdout, stderr)
		}},
		{"zookeeper-security-migration", "set or remove the ACLs on Kafka's znodes", kafka.SecurityMigration},
		{"zookeeper-shell", "read and write znodes", zooKeeperShell},
		{"kafka-server-start", "start a broker; -daemon runs it in the background", brokerKind.start},
		{"kafka-server-stop", "stop the brokers on this machine, or one by --node-id", brokerKind.stop},
		{"zookeeper-server-start", "start the embedded ZooKeeper; -daemon runs it in the background", zooKeeperKind.start},
		{"zookeeper-server-stop", "stop the embedded ZooKeeper", zooKeeperKind.stop},
	}
	byName := map[string]kafkaCommand{}
	for _, c := range table {
		byName[c.name] = c.run
	}
	table = append(table, struct {
		name, usage string
		run         kafkaCommand
	}{"kafka-run-class", "run a tool or server by the name of Kafka's Java main class", runClass(byName)})
	var commands []*cli.Command
	for _, c := range table {
		commands = append(commands, &cli.Command{
			Name: c.name, Usage: c.usage, Category: kafkaCategory, SkipFlagParsing: true, HideHelp: true,
			Action: func(ctx *cli.Context) error {
				kafka.CatchSIGPIPE()
				if code := c.run(ctx.Args().Slice(), os.Stdin, safeForTerminal(os.Stdout), safeForTerminal(os.Stderr)); code != 0 {
					if notes := pasted.Notes(ctx.Args().Slice()); notes != "" {
						fmt.Fprintln(os.Stderr, strings.TrimPrefix(notes, "\n"))
					}
					return exitCode(code)
				}
				return nil
			},
		})
	}
	return commands
}
