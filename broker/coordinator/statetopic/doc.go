// Package statetopic connects the group and transaction coordinators to the local replicas of their
// internal topics, __consumer_offsets and __transaction_state: appending, loading a partition, and
// checking that this broker still leads it.
package statetopic
