// Package isr persists the ISR changes that partition leaders propose. From
// inter.broker.protocol.version 2.7-IV2 on they go to the controller (AlterPartition); before it,
// the leader writes the partition's state znode itself (ZooKeeper).
//
// When to shrink or expand an ISR is decided in package partition.
package isr
