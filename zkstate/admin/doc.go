// Package admin implements cluster administration in ZooKeeper mode: creating topics, adding
// partitions, marking topics for deletion, and altering and describing configs and quotas. The
// broker's API handlers, the tools with --zookeeper and the controller (which assigns replicas)
// share it.
//
// It writes what Kafka writes, in Kafka's order: a topic's configuration before its assignment,
// because the assignment is what the controller watches; a configuration before the notification
// that makes brokers read it. Errors are, or wrap, franz-go's kerr errors, with the text that Kafka
// 3.9 gives in ZooKeeper mode.
package admin
