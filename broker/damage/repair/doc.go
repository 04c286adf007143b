// Package repair contains the damage that a broker's logs have found, and fetches the missing
// offsets from other replicas.
//
// It reads as Kafka's debugging consumer (replica id -2), which leaders and followers of both
// Kafka and Barnabas serve up to their high watermark. So a leader can repair itself from a
// follower, and two damaged replicas from each other.
//
// search.go decides which replica is asked for which offset, without I/O. A Repairer applies that
// to a disk's logs in turn; Run gives it a goroutine and connections. A compacted log is replaced
// rather than patched (replace.go). In its spare time a Repairer compares the offset gaps of
// compacted logs that another broker wrote (compare.go, live_keys.go).
package repair
