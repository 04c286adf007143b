// Package compat checks this tree against the two compatibility promises, for each release in
// releases.txt. The release is built from git history, and every list of names is taken from its
// binary or its source.
//
// Stored data and messages: everything a release stored can be read (stored_test.go,
// consumer_protocol_test.go, console_test.go, zookeeper_test.go, replica_state_test.go,
// segment_list_test.go), and this tree continues its backups, mirrors and kept topics
// (backup_test.go, mirror_test.go, kept_topics_test.go).
//
// Only the newest release shares a cluster with this tree, and opens what this tree has stored. That
// cluster is upgraded and rolled back one process at a time under load (rolling_test.go), also with
// damage, fencing, tiered storage and the other version's tools (rolling_faults_test.go).
//
// Interfaces (the other tests): commands, flags, config keys, scripts, console routes, JSON fields,
// metric names, exit codes and exported Go names are all still there. Help texts and messages may
// be reworded, and unexported code may move between packages.
package compat
