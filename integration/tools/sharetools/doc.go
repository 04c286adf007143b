// Package sharetools tests the kafka-* tools with share groups, alone and beside Kafka 4.4.0's.
package sharetools
