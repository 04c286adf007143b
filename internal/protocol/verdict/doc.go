// Package verdict judges consumer groups, without I/O. Times are milliseconds.
//
// Two state machines remember what happened: an Activity is fed a group's commits and rebalances,
// and an Arrivals a partition's offsets. A Barnabas broker feeds them as things happen, so that one
// request tells a tool the past. For other brokers the tool feeds its own from successive readings.
// Judge makes the verdict from their reports and keeps no state, so all readers of a cluster agree.
package verdict
