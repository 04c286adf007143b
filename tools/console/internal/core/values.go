package core

import (
	"math"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/input/units"
)

// Config values in a readable form.

const unlimited = "unlimited"

// millisText is a duration in milliseconds, such as "7 days" or "90m".
func millisText(ms int64) string {
	const day = int64(24 * time.Hour / time.Millisecond)
	switch {
	case ms == math.MaxInt64:
		return unlimited
	case ms > 0 && ms%day == 0:
		return Plural(int(ms/day), "day")
	case ms > 3*day: // also what a time.Duration cannot hold
		return "about " + Plural(int(math.Round(float64(ms)/float64(day))), "day")
	}
	return phrase.Duration(time.Duration(ms) * time.Millisecond)
}

// Retention says when a topic's records are deleted. Compaction alone ignores retention.ms and
// retention.bytes.
func Retention(configs map[string]string) string {
	policy := configs["cleanup.policy"]
	if strings.Contains(policy, "compact") && !strings.Contains(policy, "delete") {
		return "latest per key"
	}
	ms, err := strconv.ParseInt(configs["retention.ms"], 10, 64)
	if err != nil {
		return "–"
	}
	var limits []string
	if ms >= 0 && ms < math.MaxInt64 {
		limits = append(limits, millisText(ms))
	}
	if size, err := strconv.ParseInt(configs["retention.bytes"], 10, 64); err == nil && size >= 0 && size < math.MaxInt64 {
		limits = append(limits, cluster.ByteCount(size)+" per partition")
	}
	if limits == nil {
		return unlimited
	}
	return strings.Join(limits, " or ")
}

// LocalRetention says when the uploaded segments of a tiered topic are deleted from the brokers.
func LocalRetention(configs map[string]string) string {
	local := map[string]string{}
	for _, name := range []string{"retention.ms", "retention.bytes"} {
		local[name] = configs["local."+name]
		if local[name] == "-2" {
			local[name] = configs[name]
		}
	}
	return Retention(local)
}

// configValue is a config's value as a page shows it.
type configValue struct {
	Text string
	Raw  string // if Text replaces it
	Hint string // the value with its unit
}

func configValueOf(name string, value *string) configValue {
	v := configValue{Text: *value}
	n, err := strconv.ParseInt(*value, 10, 64)
	switch {
	case err != nil:
	case n == math.MaxInt64:
		v.Text, v.Raw = unlimited, *value
	case n == -1 && (strings.HasSuffix(name, "retention.ms") || strings.HasSuffix(name, "retention.bytes")) && !strings.Contains(name, "local."):
		v.Hint = unlimited
	case n >= 1000 && strings.HasSuffix(name, ".ms"):
		v.Hint = millisText(n)
	case n >= 1000 && strings.HasSuffix(name, ".bytes"):
		v.Hint = cluster.ByteCount(n)
	}
	return v
}

func ListItems(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// ParseTime reads a time from a form or a URL.
func ParseTime(text string) (time.Time, error) {
	at, err := units.Time(text, time.Now())
	if err != nil {
		return at, BadRequest("%v", err)
	}
	return at, nil
}
