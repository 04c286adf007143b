// Package dynconfig follows the configs that can change while a broker runs, below /config in
// ZooKeeper: topic overrides, per-broker and cluster-wide broker configs (KIP-226), and client and
// IP quotas.
//
// A broker calls New and Load before it opens its logs, LogsOpened afterwards, and then runs
// Follow. No content of a config znode stops a start, and when a retention is in doubt nothing is
// deleted.
package dynconfig
