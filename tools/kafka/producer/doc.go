// Package producer sends the records of the tools. It adds to franz-go what the Java producer has:
// it splits a batch that a broker refuses for its size, counts only refusals as retries, and goes on
// after a topic was created again. It reads no topic config, because that needs DescribeConfigs and,
// on Kafka's brokers, ZooKeeper.
package producer
