// Package metrics serves a broker's metrics at /metrics for Prometheus.
//
// The names are those that the JMX exporter's kafka-2_0_0.yml makes of Kafka's MBeans, so that
// dashboards and alerts made for Kafka keep working: kafka.server:type=ReplicaManager,name=LeaderCount
// is kafka_server_replicamanager_leadercount, and SomethingPerSec a counter ..._something_total.
// names.go is the whole list, and spelling.go derives the names of other rule files from it. What
// Kafka measures and this broker has not is left out.
//
// Only distributions and the counts of requests are kept for a scrape. A Source reads counters that
// the other packages keep anyway, so the series of a deleted topic end with it.
package metrics
