// Package partition manages this broker's replicas: their leaders, leader epochs, ISRs and high
// watermarks, and so what clients and followers may append and read.
//
// Manager is the entry point: Produce, Fetch, ListOffset, OffsetForLeaderEpoch, DeleteRecords and
// LogDirs for requests from outside, ApplyLeaderAndISR and StopReplicas for the controller
// requests. Partition is one replica; its rules are in core.go and do no I/O. References such as
// "hazard H17" name entries of docs/design/hazards.md.
//
// Invariants (asserted after every step; a partition that breaks one goes
// offline and stays there until restart):
//
//	log start <= last stable offset <= high watermark <= log end
//	a leader epoch never goes back
//	the in-sync replicas of a leader contain the leader
//
// Locks, in the order they are taken: Manager.requests (one controller request at a time),
// Manager.mu, Partition.releasing, Partition.io, Partition.role, Partition.state, then the log's own; Partition.flush
// and those of package purgatory are leaves. Only Manager.requests is held while Fetchers or OnRoles
// run. No lock is held while a done function or the ISRChanger runs. Appends and truncations do
// their disk I/O under io.RLock, role changes under io.Lock, and reads under no lock.
package partition
