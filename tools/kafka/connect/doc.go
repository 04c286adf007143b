// Package connect creates Kafka and ZooKeeper clients from a tool's options and client properties,
// with TLS and SASL. It also has the wait of the kafka-* tools for a broker.
package connect
