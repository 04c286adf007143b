// Package native has Barnabas's own commands: barnabas topic, group, broker list and drain, plan,
// reassign, consume, produce, config, acl, quota, user, elect, disk, top, health, doctor, zk, log
// and completion.
//
// Unlike the kafka-* tools, which keep Kafka's output and exit codes, these print tables, JSON or
// YAML, preview changes with --dry-run, and exit with a code that reflects the result. The logic is
// in tools/cluster, tools/plan and tools/diagnose/health, which the kafka-* tools use too.
//
// Each family of commands is a package below internal. This package lists and completes them.
//
// -o json and -o yaml print one versioned document. Its fields keep their names and meaning as long
// as the version stays, and an unknown value is null.
package native
