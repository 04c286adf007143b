package output

import (
	"fmt"
	"strconv"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
)

// TextOrDash returns a dash for nil.
func TextOrDash(s *string) string {
	if s == nil {
		return "-"
	}
	return *s
}

// Textf formats an optional field of a document.
func Textf(format string, args ...any) *string {
	s := fmt.Sprintf(format, args...)
	return &s
}

// Shortened keeps one long id from widening a whole table.
func Shortened(id string, most int) string {
	if r, tail := []rune(id), most/3; len(r) > most {
		return string(r[:most-tail-1]) + "…" + string(r[len(r)-tail:])
	}
	return id
}

// Size formats bytes, or a dash if they are unknown.
func Size(n *int64) string {
	if n == nil {
		return "-"
	}
	return cluster.ByteCount(*n)
}

// NumberOrDash formats a number, or a dash if it is unknown.
func NumberOrDash(n *int64) string {
	if n == nil {
		return "-"
	}
	return strconv.FormatInt(*n, 10)
}

// OrDash returns a dash for an empty text.
func OrDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// IDs formats a list of brokers or partitions.
func IDs(list []int32) string {
	if len(list) == 0 {
		return "-"
	}
	return phrase.Join(list, ",")
}

// Brokers formats ids with their noun, as "broker 3" or "brokers 1,2".
func Brokers(ids []int32) string {
	switch len(ids) {
	case 0:
		return "no broker"
	case 1:
		return "broker " + IDs(ids)
	}
	return "brokers " + IDs(ids)
}

// FormatMillis formats Unix milliseconds in UTC.
func FormatMillis(ms int64) string {
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

// FirstFew lists the first ten items and counts the rest.
func FirstFew(list []string) string {
	return phrase.FirstFew(list, 10)
}

// AndMore counts the items that a list leaves out.
func AndMore(n int) string {
	if n == 0 {
		return ""
	}
	return fmt.Sprintf(" (and %d more)", n)
}

// NumberOrUnknown formats a number for a sentence.
func NumberOrUnknown(n *int64) string {
	if n == nil {
		return "unknown"
	}
	return NumberOrDash(n)
}

// PerSecond formats bytes per second, or a dash if they are unknown.
func PerSecond(rate *int64) string {
	if rate == nil {
		return "-"
	}
	return cluster.ByteCount(*rate) + "/s"
}

// Seconds formats a duration, or a dash if it is unknown.
func Seconds(n *int64) string {
	if n == nil {
		return "-"
	}
	return phrase.Duration(time.Duration(*n) * time.Second)
}

// OrNone returns -1 for an unknown number.
func OrNone(n *int64) int64 {
	if n == nil {
		return -1
	}
	return *n
}
