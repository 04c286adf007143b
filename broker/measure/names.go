package measure

import "barnabas/broker/metrics"

// This file declares the metrics that package metrics does not export. docs/reference/metrics.md is
// generated from both.

func gauge(name, help string) metrics.Family {
	return metrics.Family{Name: name, Help: help, Kind: metrics.Gauge}
}

func counter(name, help string) metrics.Family {
	return metrics.Family{Name: name, Help: help, Kind: metrics.Counter}
}

// Gaps and drills of mirrors. These have the label mirror, and count the partitions that this broker
// leads.
var (
	mirrorGaps = gauge("barnabas_mirror_gap_partitions",
		"Partitions of which the source deleted unread records before they were copied.")
	mirrorPromoting = gauge("barnabas_mirror_promoting_partitions",
		"Partitions in a drill, or in a promotion that has not ended. They are not copied.")
)

// Faults of mirrors. Only the controller reports these, with the label mirror.
var (
	mirrorUnreadable = gauge("barnabas_mirror_unreadable", "1 if the mirror's znode is malformed, or of a later release.")
	mirrorUnaware    = gauge("barnabas_mirror_unaware_brokers", "Registered brokers that do not know mirrors, until all topics are promoted.")
	mirrorPromotions = gauge("barnabas_mirror_promoting_topics", "Topics whose promotion or failover has not ended. Drills do not count.")
)

// Faults of the cluster. Each has a [finding](findings.md) and an alert.
var (
	lossPartitions = gauge("barnabas_data_loss_partitions",
		"Partitions of the whole cluster that have lost committed records, until `barnabas log clear-loss`. The label certainty is known or possible. "+
			"Absent until ZooKeeper was read, and up to a minute old while it can be read.")
	zooKeeperConnected = gauge("barnabas_zookeeper_connected", "1 while this broker is connected to ZooKeeper.")
	metadataChecksum   = gauge("barnabas_metadata_checksum",
		"A checksum of the controller, the live brokers and the partition leaders in this broker's metadata. Brokers that agree have the same.")
	stuckPartitions = gauge("barnabas_stuck_partitions",
		"Partitions led by this broker with records above a high watermark that has not advanced since a scrape at least 5 s ago.")
	overdueBytes = gauge("barnabas_cleanup_overdue_bytes",
		"Bytes of closed segments that the configs would delete or compact, in the logs of the finding log_not_shrinking. "+
			"The label reason has seven fixed values. Up to a minute old.")
	wrongTopicIDs     = gauge("barnabas_topic_id_mismatch_replicas", "Replicas of this broker whose log has another topic id than ZooKeeper.")
	duplicateReplicas = gauge("barnabas_duplicate_replica_partitions", "Partitions of the whole cluster whose assignment names a broker twice.")
	uncreatableTopic  = gauge("barnabas_internal_topic_awaited",
		"1 if a client has waited for it in the last 5 minutes. Present for each coordinator's topic that needs more brokers than are alive, with the label topic.")
	expiringTopic = gauge("barnabas_internal_topic_expires",
		"1 if retention may delete records of an internal topic that are in use, with the label topic.")
	protocolRefused = gauge("barnabas_group_protocol_refused",
		"1 if a group was refused for it in the last 5 minutes. Present for each group protocol that other brokers lack, with the label protocol.")
)

// State in the coordinators. Apache Kafka has neither of these.
var (
	groupMembers     = gauge("barnabas_group_members", "Members of all classic, consumer and share groups that this broker coordinates.")
	transactionalIDs = gauge("barnabas_transactional_ids", "Transactional ids that this broker coordinates, with or without an open transaction.")
)

// TLS listeners. Apache Kafka has none of these.
var (
	certificateExpiry = gauge("barnabas_certificate_expiry_timestamp_seconds",
		"Unix time at which the first certificate in a TLS listener's loaded key store expires, with the label listener.")
	certificateDue = gauge("barnabas_certificate_expiring",
		"1 from 28 days before that time, with the label listener. For a certificate that is valid for at most a week, in the last fifth of its life.")
)

// Memory. These have the label kind, whose values the sizing page lists.
var (
	memoryBound   = gauge("barnabas_memory_bound_bytes", "Bytes that a kind of memory may take.")
	memoryUsed    = gauge("barnabas_memory_used_bytes", "Bytes of that kind that are held or promised.")
	memoryWaiting = gauge("barnabas_memory_waiting", "Requests or fetchers that wait for that kind.")
	memoryWaited  = counter("barnabas_memory_wait_seconds_total", "Total time of the waits for that kind.")
	memoryShort   = gauge("barnabas_memory_short", "1 if that kind has slowed clients in the last minute, as in the finding memory_short.")
)

// Limits, and the state that clients create. The broker measures its memory every 5 seconds.
var (
	brokerNearLimit = gauge("barnabas_near_limit",
		"1 while the finding broker_near_limit is a warning, with the label resource, which is memory or connections. Absent if that limit is unknown.")
	liveMemory = gauge("barnabas_memory_live_bytes",
		"Memory that the last garbage collection found in use, without the buffers of requests in progress.")
	liveMemoryLimit = gauge("barnabas_memory_limit_bytes",
		"The soft memory limit. Without one, it is half the machine's memory on Linux, and absent elsewhere.")
	clientStateBytes = gauge("barnabas_client_state_bytes",
		"Estimated memory of the state that clients create, with the label kind: producer_ids, transactional_ids, groups (with their offsets), members, sessions or connections.")
	networkLoops      = gauge("barnabas_network_loops", "Event loops that serve small requests. It is 0 while the broker is quiet, or the loops are paused or disabled.")
	networkLoopPauses = counter("barnabas_network_loop_pauses_total",
		"How often the event loops have paused because a slow disk, a lock or a CPU limit blocked them. During a pause, each connection has a goroutine.")
	connectionLimitUsed = gauge("barnabas_connection_limit_used_ratio",
		"Open connections as a share of the nearest limit at which the broker stops accepting: max.connections, a listener's, or three quarters of the open file limit.")
)
