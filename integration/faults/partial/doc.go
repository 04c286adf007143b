// Package partial tests brokers that are half dead: hung and slow disks, cut links, silent hosts.
// Each broker has a network namespace of its own. The package also plays whole topologies on
// Barnabas and on Kafka, and holds the benchmark of how long such faults stop writes. See
// docs/design/testing.md.
package partial
