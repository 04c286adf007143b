// Package sharegroups compares share groups (KIP-932) with those of Kafka 4.4.0. It sends the same
// requests to both brokers, and runs the same clients against both.
package sharegroups
