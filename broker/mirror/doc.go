// Package mirror copies the partitions of another cluster, byte for byte.
//
// On each broker, a Copier fetches the partitions of one mirror that the broker leads. It asks the
// source for their leaders, and has a Line to each. Neither does network I/O or starts a goroutine: both
// are a Requester, which a goroutine or the simulation drives. So a source is whatever responds to
// Metadata, ApiVersions, Fetch, ListOffsets and OffsetForLeaderEpoch.
//
// A Copier never gives up a record. Where a follower would truncate, the partition stops and reports a
// mirrorstate.Stop.
//
// A Coordinator decides the rest for one mirror, on the active controller's broker: topics, partitions,
// configs, leader epochs, realignments, group offsets, ACLs and promotions. Its caller runs Sync when the
// last one says, and Do for each command, one at a time. Both are procedures that wait only in the methods
// of Cluster and Source, so the simulation can run them with iter.Pull.
//
// What is skipped, deleted, truncated, overwritten or called equal is decided by functions without
// side effects, in the files named *_rules.go and in stops.go. The other files read the facts for
// those functions, and act on their results.
package mirror
