package cluster

import (
	"time"

	"barnabas/tools/input/units"
)

// ParseAnyDuration parses a duration in any form that Barnabas's own commands accept: 1h30m, 2d 3h
// or ISO 8601.
func ParseAnyDuration(text string) (time.Duration, error) { return units.Duration(text) }
