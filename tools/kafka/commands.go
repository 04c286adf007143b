package kafka

import (
	"io"

	"barnabas/tools/kafka/brokers"
	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/clients"
	"barnabas/tools/kafka/configs"
	"barnabas/tools/kafka/elections"
	"barnabas/tools/kafka/groups"
	"barnabas/tools/kafka/partitions"
	"barnabas/tools/kafka/replicas"
	"barnabas/tools/kafka/security"
	"barnabas/tools/kafka/topics"
	"barnabas/tools/plan"
)

// CatchSIGPIPE lets the process outlive the reader of its output, as Kafka's tools do. Call it before
// a tool runs.
func CatchSIGPIPE() { cli.CatchSIGPIPE() }

// ACLs runs kafka-acls and returns its exit code.
func ACLs(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return security.ACLs(args, stdin, stdout, stderr)
}

// BrokerAPIVersions runs kafka-broker-api-versions and returns its exit code.
func BrokerAPIVersions(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return brokers.BrokerAPIVersions(args, stdin, stdout, stderr)
}

// ClientMetrics runs kafka-client-metrics and returns its exit code.
func ClientMetrics(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return configs.ClientMetrics(args, stdin, stdout, stderr)
}

// Cluster runs kafka-cluster and returns its exit code.
func Cluster(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return brokers.Cluster(args, stdin, stdout, stderr)
}

// Configs runs kafka-configs and returns its exit code.
func Configs(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return configs.Run(args, stdin, stdout, stderr)
}

// ConsoleConsumer runs kafka-console-consumer and returns its exit code.
func ConsoleConsumer(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.ConsoleConsumer(args, stdin, stdout, stderr)
}

// ConsoleProducer runs kafka-console-producer and returns its exit code.
func ConsoleProducer(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.ConsoleProducer(args, stdin, stdout, stderr)
}

// ConsoleShareConsumer runs kafka-console-share-consumer and returns its exit code.
func ConsoleShareConsumer(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.ConsoleShareConsumer(args, stdin, stdout, stderr)
}

// ConsumerGroups runs kafka-consumer-groups and returns its exit code.
func ConsumerGroups(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return groups.ConsumerGroups(args, stdin, stdout, stderr)
}

// ConsumerPerf runs kafka-consumer-perf-test and returns its exit code.
func ConsumerPerf(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.ConsumerPerf(args, stdin, stdout, stderr)
}

// DelegationTokens runs kafka-delegation-tokens and returns its exit code.
func DelegationTokens(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return security.DelegationTokens(args, stdin, stdout, stderr)
}

// DeleteRecords runs kafka-delete-records and returns its exit code.
func DeleteRecords(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return partitions.DeleteRecords(args, stdin, stdout, stderr)
}

// E2ELatency runs kafka-e2e-latency and returns its exit code.
func E2ELatency(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.E2ELatency(args, stdin, stdout, stderr)
}

// Features runs kafka-features and returns its exit code.
func Features(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return brokers.Features(args, stdin, stdout, stderr)
}

// GetOffsets runs kafka-get-offsets and returns its exit code.
func GetOffsets(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return partitions.GetOffsets(args, stdin, stdout, stderr)
}

// JMX runs kafka-jmx and returns its exit code.
func JMX(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return brokers.JMX(args, stdin, stdout, stderr)
}

// LeaderElection runs kafka-leader-election and returns its exit code.
func LeaderElection(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return elections.LeaderElection(args, stdin, stdout, stderr)
}

// LogDirs runs kafka-log-dirs and returns its exit code.
func LogDirs(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return replicas.LogDirs(args, stdin, stdout, stderr)
}

// MetadataQuorum runs kafka-metadata-quorum and returns its exit code.
func MetadataQuorum(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return brokers.MetadataQuorum(args, stdin, stdout, stderr)
}

// MirrorMaker runs kafka-mirror-maker and returns its exit code.
func MirrorMaker(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.MirrorMaker(args, stdin, stdout, stderr)
}

// PreferredReplicaElection runs kafka-preferred-replica-election and returns its exit code.
func PreferredReplicaElection(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return elections.PreferredReplicaElection(args, stdin, stdout, stderr)
}

// ProducerPerf runs kafka-producer-perf-test and returns its exit code.
func ProducerPerf(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.ProducerPerf(args, stdin, stdout, stderr)
}

// ReassignPartitions runs kafka-reassign-partitions and returns its exit code.
func ReassignPartitions(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return replicas.Run(args, stdin, stdout, stderr)
}

// ReplicaVerification runs kafka-replica-verification and returns its exit code.
func ReplicaVerification(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return partitions.ReplicaVerification(args, stdin, stdout, stderr)
}

// SecurityMigration runs zookeeper-security-migration and returns its exit code.
func SecurityMigration(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return security.SecurityMigration(args, stdin, stdout, stderr)
}

// ShareGroups runs kafka-share-groups and returns its exit code.
func ShareGroups(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return groups.ShareGroups(args, stdin, stdout, stderr)
}

// Storage runs kafka-storage and returns its exit code.
func Storage(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return brokers.Storage(args, stdin, stdout, stderr)
}

// StreamsReset runs kafka-streams-application-reset and returns its exit code.
func StreamsReset(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return groups.StreamsReset(args, stdin, stdout, stderr)
}

// Topics runs kafka-topics and returns its exit code.
func Topics(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return topics.Run(args, stdin, stdout, stderr)
}

// Transactions runs kafka-transactions and returns its exit code.
func Transactions(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return partitions.Transactions(args, stdin, stdout, stderr)
}

// VerifiableConsumer runs kafka-verifiable-consumer and returns its exit code.
func VerifiableConsumer(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.VerifiableConsumer(args, stdin, stdout, stderr)
}

// VerifiableProducer runs kafka-verifiable-producer and returns its exit code.
func VerifiableProducer(args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	return clients.VerifiableProducer(args, stdin, stdout, stderr)
}

// ReadReassignment reads a file as kafka-reassign-partitions --execute does, but refuses
// reassignments between log directories.
func ReadReassignment(path string) (plan.Assignment, error) { return replicas.ReadReassignment(path) }
