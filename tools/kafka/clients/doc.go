// Package clients holds the tools that produce and consume: the console, verifiable and performance
// clients, kafka-e2e-latency and kafka-mirror-maker.
package clients
