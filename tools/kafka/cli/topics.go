package cli

import (
	"slices"
	"strings"

	"barnabas/tools/input/pasted"
	"barnabas/tools/input/spelling"
)

// NearestTopic returns the existing topic that a missing one was probably meant to be, or "".
func NearestTopic(missing string, existing []string) string {
	if slices.Contains(existing, missing) {
		return ""
	}
	name := pasted.Name(missing)
	if at := slices.IndexFunc(existing, func(topic string) bool { return strings.EqualFold(topic, name) }); at >= 0 {
		return existing[at]
	}
	if like := spelling.Closest(name, existing); like != nil {
		return like[0]
	}
	return ""
}
