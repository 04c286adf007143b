// Package liveness finds partitions that are stuck although their brokers still have their
// ZooKeeper sessions: a host is dead, a process is stopped, a link is broken or a disk hangs.
//
// Each broker's [Witness] probes the others and watches its own log directories. It publishes what
// it sees as a [Report] in an ephemeral znode, which works while the controller is unreachable too.
// [Judge] turns all reports into a [Fencing], the same on every broker and whatever their order.
// From that, [Fencing.Decide] gives each stuck partition a leader and an ISR that work.
//
// This only decides when an election is held. Safety rests on leader and controller epochs. Nothing
// here does I/O or reads a clock.
package liveness
