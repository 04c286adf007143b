// Package recovery rebuilds the znodes of a cluster whose ZooKeeper is lost or was restored from an
// older copy. Scan makes a Report of each stopped broker, ReadTree reads what ZooKeeper has, NewPlan
// decides from both without I/O, and Plan.Apply writes. See docs/recovery.md.
package recovery
