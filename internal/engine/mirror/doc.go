// Package mirror copies the partitions of another cluster, byte for byte.
//
// On each broker, a Copier fetches the partitions of one mirror that the broker leads. It asks the
// source for their leaders, and has a Line to each. Neither does network I/O or starts a goroutine: both
// are a Requester, which a goroutine or the simulation drives. So a source is whatever responds to
// Metadata, ApiVersions, Fetch, ListOffsets and OffsetForLeaderEpoch.
//
// A Copier never gives up a record. Where a follower would truncate, the partition stops and reports a
// mirrors.Stop.
package mirror
