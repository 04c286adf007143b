package cli

import (
	"os"
	"runtime/debug"
	"slices"
)

// commandsWithAllGroups hold every committed offset of a cluster, and mostly wait for its brokers.
var commandsWithAllGroups = []string{"doctor", "group", "top", "console"}

// limitGarbage lets the heap of such a command grow by a third between collections, instead of
// doubling, unless GOGC is set.
func limitGarbage(args []string) (undo func()) {
	if len(args) < 2 || !slices.Contains(commandsWithAllGroups, args[1]) || os.Getenv("GOGC") != "" {
		return func() {}
	}
	before := debug.SetGCPercent(33)
	return func() { debug.SetGCPercent(before) }
}
