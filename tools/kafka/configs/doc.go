// Package configs is kafka-configs (configs, quotas and SCRAM credentials, through brokers or
// directly on ZooKeeper) and kafka-client-metrics.
package configs
