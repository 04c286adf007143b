package phrase

import (
	"fmt"
	"strings"
	"time"
)

// Duration formats d exactly, without trailing units that are zero: "2h" rather than "2h0m0s".
func Duration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}

// Days is like Duration, but formats whole days as "7d".
func Days(d time.Duration) string {
	if day := 24 * time.Hour; d > 0 && d%day == 0 {
		return fmt.Sprintf("%dd", d/day)
	}
	return Duration(d)
}

// Span formats d briefly, rounded down: "45s", "12m", "3h5m" or "2d4h".
func Span(d time.Duration) string {
	two := func(large int64, unit string, small int64, smallUnit string) string {
		if small == 0 {
			return fmt.Sprint(large, unit)
		}
		return fmt.Sprint(large, unit, small, smallUnit)
	}
	switch s := int64(d / time.Second); {
	case s < 60:
		return fmt.Sprint(s, "s")
	case s < 3600:
		return fmt.Sprint(s/60, "m")
	case s < 86400:
		return two(s/3600, "h", s%3600/60, "m")
	default:
		return two(s/86400, "d", s%86400/3600, "h")
	}
}

// Estimate formats an estimated duration: "90 s", "12 min" or "3 h 5 min". A negative one is unknown.
func Estimate(d time.Duration) string {
	switch s := int64(d.Seconds()); {
	case d < 0:
		return "unknown"
	case s < 120:
		return fmt.Sprintf("%d s", s)
	case s < 3600:
		return fmt.Sprintf("%d min", s/60)
	case s < 48*3600:
		return fmt.Sprintf("%d h %d min", s/3600, s%3600/60)
	default:
		return fmt.Sprintf("%d d %d h", s/86400, s%86400/3600)
	}
}
