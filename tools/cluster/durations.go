package cluster

import (
	"strings"
	"time"

	"barnabas/tools/input/units"
)

// ParseAnyDuration parses a duration in any form that Barnabas's own commands accept: 1h30m, 2d 3h
// or ISO 8601.
func ParseAnyDuration(text string) (time.Duration, error) { return units.Duration(text) }

// FormatDuration writes a duration without trailing zero units: 1h rather than 1h0m0s.
func FormatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
