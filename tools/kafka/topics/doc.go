// Package topics is kafka-topics, through brokers or directly on ZooKeeper.
package topics
