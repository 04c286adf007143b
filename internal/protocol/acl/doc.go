// Package acl authorizes operations, as Kafka's AclAuthorizer does (KIP-11, KIP-290): a [Table]
// holds the ACLs, and [Policy] evaluates them. Nothing here does I/O, waits or locks: a Table is
// immutable, and a change creates a new one.
//
// Resource types, pattern types, operations and permissions use the enums of package kmsg, which
// have the numbers of the Kafka protocol.
package acl
