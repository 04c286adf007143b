// Package dynconfig follows the configs that can change while a broker runs, below /config in
// ZooKeeper: topic overrides, per-broker and cluster-wide broker configs (KIP-226), and client and
// IP quotas.
//
// A broker calls New and Load before it opens its logs, LogsOpened afterwards, and then runs
// Follow. Invalid content in a config znode never prevents startup. If the intended retention
// cannot be determined, no records are deleted.
package dynconfig
