// Package consumergroup is one group of the consumer rebalance protocol (KIP-848), as a state
// machine without I/O. Package group holds its offsets, writes its records and calls its timer.
//
// The group epoch rises when members, subscriptions or subscribed topics change. An assignor then
// computes the target assignment, and each member converges to its part in its own heartbeats: it
// revokes what it loses, moves to the new epoch, and receives partitions as others release them.
//
// Invariants:
//
//   - a partition is assigned to, or pending revocation by, at most one member
//   - the stored records describe the whole state except deadlines
//   - nothing changes between Changes and the Commit or Rollback that follows it
package consumergroup
