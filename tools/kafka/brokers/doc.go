// Package brokers holds the tools about brokers and the cluster as a whole:
// kafka-broker-api-versions, kafka-cluster, kafka-features, kafka-metadata-quorum, kafka-storage
// and kafka-jmx.
package brokers
