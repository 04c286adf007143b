package logging

// aliasesOf lists, for a logger, Kafka's other loggers whose lines it writes. Unless it has its own
// level, it takes the most verbose one that was given to any of them.
var aliasesOf = map[string][]string{
	Controller: {"kafka.controller.ControllerChannelManager", "kafka.controller.RequestSendThread",
		"kafka.controller.TopicDeletionManager", "kafka.controller.ZkPartitionStateMachine", "kafka.controller.ZkReplicaStateMachine"},
	Cleaner:                       {"kafka.log.LogCleanerManager"},
	loggerOfPart["admin"]:         {"kafka.zk.AdminZkClient"},
	loggerOfPart["configuration"]: {"kafka.server.ZkConfigManager"},
	loggerOfPart["fetcher"]:       {"kafka.server.ReplicaFetcherManager"},
	loggerOfPart["groups"]:        {"kafka.coordinator.group.GroupMetadataManager"},
	loggerOfPart["log"]:           {"kafka.log.Log", "kafka.log.LocalLog", "kafka.log.UnifiedLog", "kafka.log.UnifiedLog$", "kafka.log.LogLoader"},
	loggerOfPart["network"]:       {"org.apache.kafka.common.network", "org.apache.kafka.common.network.Selector"},
	loggerOfPart["partition"]:     {"kafka.server.ReplicaManager"},
	loggerOfPart["transactions"]: {"kafka.coordinator.transaction.TransactionMarkerChannelManager",
		"kafka.coordinator.transaction.TransactionStateManager"},
	loggerOfPart["zookeeper"]: {"kafka.zookeeper", "kafka.zookeeper.ZooKeeperClient", "kafka.zk.KafkaZkClient",
		"org.apache.zookeeper.ClientCnxn", "org.apache.zookeeper.ZooKeeper"},
}

// silentLoggers take a level, since operators and Kafka's log4j.properties set one, but Barnabas has
// none of their lines. They are no aliases, or turning them down would hide other lines.
var silentLoggers = []string{
	"kafka.cluster.Replica", "kafka.network.Processor", "kafka.network.RequestChannel$",
	"kafka.security.authorizer.AclAuthorizer", "kafka.server.FetchSessionCache", "kafka.server.KafkaConfig",
	"kafka.server.KafkaRequestHandler", "org.apache.kafka.clients.FetchSessionHandler", "org.apache.kafka.controller",
	"org.apache.kafka.storage.internals.log.ProducerStateManager",
}
