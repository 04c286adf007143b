// Package liveness finds brokers that still have their ZooKeeper session but cannot do their work:
// a dead host, a stopped process, a broken link, a disk that hangs.
//
// Each broker's [Witness] probes the others and watches its own log directories. It publishes what
// it sees as a [Report] in an ephemeral znode, which works while the controller is unreachable too.
// [Judge] turns all reports into a [Fencing], the same on every broker. The controller fences the
// brokers that it names.
//
// Fencing only decides when an election is held. Safety rests on leader and controller epochs, so
// fencing a healthy broker costs an election and no record. Nothing here does I/O or reads a clock.
package liveness
