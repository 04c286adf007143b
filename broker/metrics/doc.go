// Package metrics declares a broker's metrics and offers two views of them: /metrics for
// Prometheus, and Kafka's MBeans, which JMX, Jolokia and Cruise Control's reporter read.
//
// The Prometheus names are those that the JMX exporter's kafka-2_0_0.yml derives from Kafka's
// MBeans, so that dashboards and alerts made for Kafka keep working. For example,
// kafka.server:type=ReplicaManager,name=LeaderCount is kafka_server_replicamanager_leadercount, and
// a rate such as BytesInPerSec is the counter ..._bytesin_total. names*.go declare them, and
// spelling.go derives the names of other rule files. Kafka's metrics for parts that this broker does
// not have are left out.
//
// This package stores only distributions and request counts. For everything else, a Source reads
// counters that the other packages keep anyway, so a deleted topic's series disappear with the
// topic. The moving rates of MBeans come from reading those counters every five seconds, so they
// add no cost to requests.
package metrics
