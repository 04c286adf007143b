// Package group is the group coordinator: members of consumer groups, their
// rebalances, and the offsets that groups commit (the classic protocol, as
// Kafka's ZooKeeper mode has it). consumer.go adds the groups of package consumergroup.
//
// A group belongs to one partition of __consumer_offsets, by the hash of its name, and that
// partition's leader is its coordinator. Core holds the groups of one partition, as a state machine
// without I/O. Its inputs are requests, timers and append results; its outputs are responses,
// records to append and log lines. Coordinator keeps the Cores in a coordinator.Shell, which loads
// them, delivers their events and writes their records. The Shell owns all goroutines, including
// the one that expires offsets.
//
// The states of a group:
//
//	Empty                no members, maybe offsets
//	PreparingRebalance   waiting for all members to rejoin
//	CompletingRebalance  all have joined and wait for the leader's assignment
//	Stable               all know their assignment
//	Dead                 deleted, expired, or moved away
//
// Invariants:
//
//   - a generation belongs to one set of members and is never reused: it is in the log before any
//     member gets its assignment
//   - an offset is returned only when its record is below the high watermark or, if it was loaded
//     from the log, when all in-sync replicas have it
//   - offsets are returned only while no other broker can be the coordinator
//   - of two commits for one partition, the one later in the log wins
//   - a group that consumes a topic gets no response without an offset for a partition that this
//     coordinator has seen added
//   - a client's deletion succeeds only when its tombstones are committed
//   - every request gets exactly one response
package group
