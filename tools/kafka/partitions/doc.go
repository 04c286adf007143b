// Package partitions holds the tools about the contents of partitions: kafka-get-offsets,
// kafka-delete-records, kafka-replica-verification and kafka-transactions.
package partitions
