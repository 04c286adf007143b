// Package reassignment makes the decisions of a reassignment for the native commands, the console
// and kafka-reassign-partitions: which targets are possible, what to start and what to join, the
// rounds of a drain, the rollback, and whether a reassignment has succeeded. Package throttle makes
// those about the throttle.
//
// Only requests.go does I/O. A front end chooses when to submit, and how to show the result.
package reassignment
