package mirrorstate

// This file decides which changes of a copy's configs would delete records that its source keeps.

import (
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"

	"barnabas/internal/protocol/topiccopy"
)

// GuardRetention returns the overrides that a copy gets if requested are to replace stored. A request
// that leaves out a needed override succeeds, and the override stays: tools that manage a topic remove
// whatever they have not set. kept names those. A request for a value that deletes more is an error.
func GuardRetention(stored, requested map[string]string, defaults Defaults) (overrides map[string]string, kept []string, _ error) {
	overrides = map[string]string{}
	maps.Copy(overrides, requested)
	for _, name := range topiccopy.Deleting {
		before, wasSet := stored[name]
		if !wasSet {
			before = defaults[name]
		}
		after, isSet := requested[name]
		if !isSet {
			after = defaults[name]
		}
		switch {
		case !deletesMore(name, before, after):
		case isSet:
			return nil, nil, fmt.Errorf("%s=%s would delete records that %[1]s=%[3]s keeps", name, after, before)
		default:
			overrides[name] = before
			kept = append(kept, name)
		}
	}
	return overrides, kept, nil
}

// deletesMore reports whether a config's new value lets a topic delete a record that the old one keeps.
func deletesMore(name, before, after string) bool {
	if name == "cleanup.policy" {
		adds := func(policy string) bool { return strings.Contains(after, policy) && !strings.Contains(before, policy) }
		return adds("delete") || adds("compact")
	}
	old, hasOld := limitOf(before)
	next, hasNext := limitOf(after)
	return hasOld && hasNext && next < old // a malformed value is refused anyway, or pauses retention
}

// limitOf parses a time or size. A negative one is unlimited.
func limitOf(value string) (limit int64, ok bool) {
	limit, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if limit < 0 {
		limit = math.MaxInt64
	}
	return limit, err == nil
}
