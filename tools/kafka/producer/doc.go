// Package producer sends the records of the tools. It builds its own Produce requests, and uses
// franz-go for connections, logins and partitioners. Unlike franz-go's producer, it sends the other
// records of a refused batch again, and goes on after a topic was created again. It reads no topic
// config, because that needs DescribeConfigs and, on Kafka's brokers, ZooKeeper.
//
// The types partition and topic make the decisions, without I/O. Producer has the lock and the
// goroutines.
package producer
