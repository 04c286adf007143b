// Package backup copies a cluster continuously to an object store, as a client. See docs/design/backup.md.
//
// The tracker and its cursors decide what is copied and when a restore point is complete, without I/O.
// The archive writes their results in an order that survives a crash, and removes what has expired. A
// session connects both to the source for as long as it has the lease.
package backup
