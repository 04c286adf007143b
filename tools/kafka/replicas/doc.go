// Package replicas is kafka-reassign-partitions, through brokers or directly on ZooKeeper, and
// kafka-log-dirs.
package replicas
