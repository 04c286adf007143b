// Package cluster describes and changes a cluster over the Kafka protocol: topics, groups, offsets,
// log directories, reassignments and transactions.
//
// The Kafka-compatible tools and the native commands share it, so that each rule exists once. Rules
// (a group's lag, the target of an offset reset, whether a partition is under-replicated) are pure
// functions, and requests are methods of Cluster. An error code in a response becomes a
// *ResponseError. IsUnreachable identifies the errors that mean that no broker responded.
package cluster
