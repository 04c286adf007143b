// Package controller is Kafka's controller in ZooKeeper mode. The broker that owns /controller
// elects partition leaders, handles broker startups and failures, creates and deletes topics,
// reassigns replicas, and sends the results to every broker.
//
// # Structure
//
// [Core] is a state machine without I/O: an [Event] and the time go in, [Effect]s come out. It
// starts no goroutine and reads no clock, and its effects never depend on map iteration order.
// [Controller] is the shell around it: one goroutine that feeds the core and carries out its
// effects with a zkstate.Client, one sender goroutine per broker, and timers.
//
// Watches, broker responses, timers and admin requests are all events in one queue. The core waits
// only for ZooKeeper. Each event is handled by a procedure: straight-line code that is suspended at
// each batch of ZooKeeper operations and resumed with the results. The next event starts when the
// procedure has ended. Losing the session aborts the procedure and drops the queue; pending
// requests get NOT_CONTROLLER.
//
// A planned election, such as that of a controlled shutdown, first lets the successors fetch the old
// leaders' acks=1 writes. It waits between events, never in one: see handover.go.
//
// # States
//
// A partition is NonExistent, New (assigned, never led), Online (has a leader) or Offline (its
// leader failed and no replica is eligible). A replica is NonExistent, New, Online, Offline, or in
// one of the three deletion states. The legal transitions are tables in partition_states.go and
// replica_states.go; an illegal one is logged and skipped.
//
// # Invariants
//
//   - Every write to ZooKeeper after the election is a multi that checks the version of
//     /controller_epoch, so a replaced controller can change nothing. It resigns at the first write
//     that fails this check.
//   - The controller epoch strictly grows, and there is one controller per epoch: /controller and
//     /controller_epoch change in one multi.
//   - State is written to ZooKeeper before it is sent to a broker. A leader epoch never decreases.
//   - Watches are hints. A watch makes the core read the state again (setting the next watch in the
//     same call) and act on the difference from its own state. After a reconnect it does so for
//     every watched znode, whether or not its watch fired.
//   - Requests reach a broker in the order in which they were created, one at a time. They carry
//     the broker epoch (the czxid of its registration), so that a restarted broker rejects requests
//     meant for its previous process.
package controller
