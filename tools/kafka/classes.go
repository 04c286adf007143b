package kafka

import (
	"maps"
	"slices"
	"strings"

	"barnabas/tools/input/spelling"
)

// commandsOfClasses maps the Java main classes that scripts pass to kafka-run-class.sh to commands.
// It has both the old Scala names and the current ones.
var commandsOfClasses = map[string]string{
	"kafka.Kafka": "kafka-server-start",
	"org.apache.zookeeper.server.quorum.QuorumPeerMain":          "zookeeper-server-start",
	"org.apache.zookeeper.server.ZooKeeperServerMain":            "zookeeper-server-start",
	"kafka.admin.TopicCommand":                                   "kafka-topics",
	"org.apache.kafka.tools.TopicCommand":                        "kafka-topics",
	"kafka.admin.AclCommand":                                     "kafka-acls",
	"kafka.admin.DelegationTokenCommand":                         "kafka-delegation-tokens",
	"org.apache.kafka.tools.DelegationTokenCommand":              "kafka-delegation-tokens",
	"kafka.admin.ZkSecurityMigrator":                             "zookeeper-security-migration",
	"kafka.admin.ConfigCommand":                                  "kafka-configs",
	"kafka.admin.ReassignPartitionsCommand":                      "kafka-reassign-partitions",
	"org.apache.kafka.tools.reassign.ReassignPartitionsCommand":  "kafka-reassign-partitions",
	"kafka.admin.LeaderElectionCommand":                          "kafka-leader-election",
	"org.apache.kafka.tools.LeaderElectionCommand":               "kafka-leader-election",
	"kafka.admin.PreferredReplicaLeaderElectionCommand":          "kafka-preferred-replica-election",
	"kafka.admin.DeleteRecordsCommand":                           "kafka-delete-records",
	"org.apache.kafka.tools.DeleteRecordsCommand":                "kafka-delete-records",
	"kafka.admin.LogDirsCommand":                                 "kafka-log-dirs",
	"org.apache.kafka.tools.LogDirsCommand":                      "kafka-log-dirs",
	"kafka.tools.ClusterTool":                                    "kafka-cluster",
	"org.apache.kafka.tools.ClusterTool":                         "kafka-cluster",
	"kafka.admin.ConsumerGroupCommand":                           "kafka-consumer-groups",
	"org.apache.kafka.tools.consumer.group.ConsumerGroupCommand": "kafka-consumer-groups",
	"org.apache.kafka.tools.consumer.group.ShareGroupCommand":    "kafka-share-groups",
	"org.apache.kafka.tools.consumer.ConsoleShareConsumer":       "kafka-console-share-consumer",
	"kafka.admin.BrokerApiVersionsCommand":                       "kafka-broker-api-versions",
	"kafka.tools.GetOffsetShell":                                 "kafka-get-offsets",
	"org.apache.kafka.tools.GetOffsetShell":                      "kafka-get-offsets",
	"kafka.tools.ConsoleProducer":                                "kafka-console-producer",
	"org.apache.kafka.tools.ConsoleProducer":                     "kafka-console-producer",
	"kafka.tools.ConsoleConsumer":                                "kafka-console-consumer",
	"org.apache.kafka.tools.consumer.ConsoleConsumer":            "kafka-console-consumer",
	"org.apache.kafka.tools.ProducerPerformance":                 "kafka-producer-perf-test",
	"org.apache.kafka.tools.VerifiableProducer":                  "kafka-verifiable-producer",
	"org.apache.kafka.tools.TransactionsCommand":                 "kafka-transactions",
	"org.apache.kafka.tools.VerifiableConsumer":                  "kafka-verifiable-consumer",
	"kafka.tools.ConsumerPerformance":                            "kafka-consumer-perf-test",
	"org.apache.kafka.tools.ConsumerPerformance":                 "kafka-consumer-perf-test",
	"kafka.tools.EndToEndLatency":                                "kafka-e2e-latency",
	"org.apache.kafka.tools.EndToEndLatency":                     "kafka-e2e-latency",
	"kafka.tools.ReplicaVerificationTool":                        "kafka-replica-verification",
	"org.apache.kafka.tools.ReplicaVerificationTool":             "kafka-replica-verification",
	"kafka.tools.DumpLogSegments":                                "kafka-dump-log",
	"kafka.tools.StreamsResetter":                                "kafka-streams-application-reset",
	"org.apache.kafka.tools.StreamsResetter":                     "kafka-streams-application-reset",
	"kafka.admin.FeatureCommand":                                 "kafka-features",
	"org.apache.kafka.tools.FeatureCommand":                      "kafka-features",
	"kafka.tools.MirrorMaker":                                    "kafka-mirror-maker",
	"org.apache.kafka.tools.ClientMetricsCommand":                "kafka-client-metrics",
	"kafka.admin.MetadataQuorumCommand":                          "kafka-metadata-quorum",
	"org.apache.kafka.tools.MetadataQuorumCommand":               "kafka-metadata-quorum",
	"kafka.tools.StorageTool":                                    "kafka-storage",
	"kafka.tools.JmxTool":                                        "kafka-jmx",
	"org.apache.kafka.tools.JmxTool":                             "kafka-jmx",
	"org.apache.zookeeper.ZooKeeperMainWithTlsSupportForKafka":   "zookeeper-shell",
	"org.apache.zookeeper.ZooKeeperMain":                         "zookeeper-shell",
}

// CommandOfClass returns the command for a Java main class, or "" if the class is unknown.
func CommandOfClass(class string) string { return commandsOfClasses[class] }

// ClassLike is the known main class that was probably meant, or "". Only the simple names are
// compared, since the tools have moved between packages.
func ClassLike(class string) string {
	simple := func(class string) string { return strings.ToLower(class[strings.LastIndexByte(class, '.')+1:]) }
	bySimpleName := map[string]string{}
	for _, known := range slices.Sorted(maps.Keys(commandsOfClasses)) {
		bySimpleName[simple(known)] = known
	}
	like := spelling.Closest(simple(class), slices.Collect(maps.Keys(bySimpleName)))
	if like == nil {
		return ""
	}
	return bySimpleName[like[0]]
}
