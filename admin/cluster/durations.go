package cluster

import (
	"fmt"
	"strings"
	"time"
)

// ParseAnyDuration reads a duration such as 1h30m, or ISO 8601 as Kafka's tools take it.
func ParseAnyDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	if d, err := ParseDuration(text); err == nil {
		return d, nil
	}
	return 0, fmt.Errorf("%q is not a duration such as 1h, 30m or P1DT2H", text)
}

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
