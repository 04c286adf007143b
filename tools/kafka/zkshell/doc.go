// Package zkshell is zookeeper-shell, with the arguments, output, streams and exit codes of the
// shell that Kafka ships. It runs one command from the command line, or many from standard input.
//
// Where releases differ, the output is that of Kafka 2.8.2 (ZooKeeper 3.5), or with
// BARNABAS_COMPAT=3.9 that of 3.9.1 (ZooKeeper 3.8). The commands of both are always available.
// Quotas and reconfig are not supported, and are refused by name.
//
// Each connection has one goroutine that reads and one that pings (package client). In interactive
// use another one connects in the background.
package zkshell
