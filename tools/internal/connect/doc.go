// Package connect creates Kafka and ZooKeeper clients from a tool's options and client properties,
// with TLS and SASL.
package connect
