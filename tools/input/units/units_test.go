package units_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"
	_ "time/tzdata"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/input/units"
)

const day = 24 * time.Hour

// check reads each accepted text, and expects the hint in the error of each refused one.
func check[T any](t *testing.T, read func(string) (T, error), accepted map[string]T, refused map[string]string) {
	t.Helper()
	for text, want := range accepted {
		got, err := read(text)
		if assert.NoError(t, err, text) {
			assert.Equal(t, want, got, text)
		}
	}
	for text, hint := range refused {
		_, err := read(text)
		assert.ErrorContains(t, err, hint, text)
	}
}

func TestCounts(t *testing.T) {
	check(t, units.Count, map[string]int64{
		"1000": 1000, " 1,000 ": 1000, "1\u202f234\u202f567": 1234567, "1_000": 1000, "-1,000": -1000, "\u22125": -5, "+7": 7, "010": 10,
		"12.0": 12, "1.5k": 1500, "12.345 M": 12_345_000, "1e6": 1e6, "9223372036854775807": math.MaxInt64,
	}, map[string]string{
		"": "whole number", "1,5": "comma", "0,500": "comma", "1,0000": "comma", "1,00,000": "comma", "1.000": "point", "1 2": "whole",
		"1.0005k": "whole", "9223372036854775808": "too large", "--1": "whole", ".": "whole", "1/2": "whole", "e5": "whole",
	})
}

func TestSizesAndRates(t *testing.T) {
	sizes := map[string]int64{
		"1000": 1000, "1,000": 1000, "10MB": 10e6, "10 mb": 10e6, "10M": 10e6, "1.5k": 1500, "2KB": 2000, "10 MiB": 10 << 20, "1Gi": 1 << 30,
		"4.35M": 4_350_000, "7 bytes": 7, "1\u00a0TB": 1e12, "1.1KiB": 1126, ".5GB": 5e8,
	}
	refused := map[string]string{"10Mb": "bits", "10 Mbit": "bits", "1,5 GB": "comma", "1e30": "too large", "1e": "is not", "5 apples": "is not"}
	check(t, units.Size, sizes, refused)
	check(t, units.Rate, sizes, refused)
	check(t, units.Size, map[string]int64{"0": 0}, map[string]string{"1.000": "point", "1.5": "point", "-1MB": "negative", "1MB/s": "not a size"})
	check(t, units.Rate, map[string]int64{"10 MiB/s": 10 << 20, "80MB/sec": 80e6, "5 MBps": 5e6, "1000/s": 1000, "1.5": 1},
		map[string]string{"0": "below", "-5MB": "below", "100Mbps": "bits", "100mbps": "bits", "1GB/h": "not a rate", "NaN": "not a rate"})
}

func TestDurations(t *testing.T) {
	check(t, units.Duration, map[string]time.Duration{
		"0": 0, "1.5h": 90 * time.Minute, "2d 3h": 51 * time.Hour, "2 d 3 h": 51 * time.Hour, "1h30m": 90 * time.Minute, "7 days": 7 * day,
		"about 3 days": 3 * day, "1 hour, 5 minutes and 2s": 3902 * time.Second, "1W": 7 * day, "1,500ms": 1500 * time.Millisecond,
		"-1h": -time.Hour, "P1DT2H": 26 * time.Hour, "1.h": time.Hour, ".5s": time.Second / 2, "3µs": 3000,
	}, map[string]string{
		"": "not a duration", "30": "needs a unit", "1h30": "needs a unit", "1:30": "needs a unit", "1,5h": "comma", "3M": "minutes or months",
		"1 year": "number of days", "5 apples": "the units are", "1000000d": "too large", "1h-5m": "not a duration",
	})
}

func TestTimes(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	now := time.Date(2026, 1, 31, 13, 0, 0, 0, berlin)
	const nine = "2026-01-31T09:00:00Z"
	check(t, func(text string) (string, error) {
		at, err := units.Time(text, now)
		return at.UTC().Format(time.RFC3339Nano), err
	}, map[string]string{
		"2026-01-31T09:00": nine, "2026-01-31 9:00:00": nine, "2026-01-31T10:00:00.000+01": nine, "2026-01-31 10:00 +0100": nine,
		"2026-01-31 10:00 CET": nine, "2026-01-31 10:00 UTC+01:00": nine, "2026-01-31t09:00z": nine, "09:00": nine, "10:00:00 CET": nine,
		"2026/01/31 09:00": nine, "31 Jan 2026 09:00": nine,
		"Jan 31 09:00": nine, "Jan 31, 2026 09:00": nine, "3h": nine, "3 hours ago": nine, "1769850000000": nine, "now": "2026-01-31T12:00:00Z",
		"2026-01-31 10:00:00,000": nine, "[2026-01-31 09:00:00Z]": nine,
		"[2026-01-31 10:00:00,250]": "2026-01-31T09:00:00.25Z", "2026-01-31": "2026-01-31T00:00:00Z", "Dec 24 18:00": "2025-12-24T18:00:00Z",
		"Feb 29 00:00": "2024-02-29T00:00:00Z", "2025-10-26 02:30 CEST": "2025-10-26T00:30:00Z", "2025-10-26 02:30 CET": "2025-10-26T01:30:00Z",
	}, map[string]string{
		"": "not a time", "01/02/2026": "day and month", "1.2.2026 09:00": "day and month", "2026-01-31 09:00 CST": "CST is not this host's",
		"09:00 PM": "24-hour", "1769850000": "13 digits", "2026-02-30": "no such date", "25:00": "no such date", "-10m": "minus", "1mo": "days",
	})
	assert.Regexp(t, `10:00:00 CET on this host.*write 2026-01-31T09:00:00\+01:00`, units.ZoneWarning("2026-01-31 09:00", now))
	assert.Empty(t, units.ZoneWarning("2026-01-31 09:00", now.UTC()))
	for _, text := range []string{nine, "3h", "now", "1769850000000", "10:00 CET", "[2026-01-31 10:00:00,250]", "never"} {
		assert.Empty(t, units.ZoneWarning(text, now), text)
	}
}

func TestConfigValues(t *testing.T) {
	check(t, func(text string) (string, error) {
		var name string
		_, _ = fmt.Sscan(text, &name)
		return units.ConfigValue(name, text[len(name)+1:])
	}, map[string]string{
		"retention.ms 7 days": "604800000", "retention.ms 1,000": "1000", "retention.ms -1": "-1", "retention.ms unlimited": "-1",
		"retention.ms 200000d": "17280000000000", "flush.ms unlimited": "9223372036854775807", "log.retention.hours 2d": "48",
		"retention.bytes 1.5 GB": "1500000000", "log.cleaner.dedupe.buffer.size 128MiB": "134217728", "flush.messages 10k": "10000",
		"leader.replication.throttled.rate 10MB/s": "10000000", "log.cleaner.io.max.bytes.per.second 1.5E7": "1.5E7",
		"min.cleanable.dirty.ratio 0.5": "0.5", "cleanup.policy compact,delete": "compact,delete", "plugin.timeout.ms 5s": "5s",
		"log.retention.ms ${env:MS}": "${env:MS}", "listener.name.in.max.connections 1,000": "1000",
	}, map[string]string{
		"log.retention.hours 90m": "whole number of hours", "segment.bytes 4GB": "maximum of 2147483647", "retention.ms -1d": "negative",
		"retention.ms 1.000": "point", "retention.ms 10MB": "not a duration", "retention.bytes 7d": "not a size",
	})
}

func TestQuotas(t *testing.T) {
	quota := func(name string) func(string) (float64, error) {
		return func(text string) (float64, error) { return units.Quota(name, text) }
	}
	check(t, quota("producer_byte_rate"), map[string]float64{"10MB": 10e6, "1.0 MB/s": 1e6, "1,000": 1000, "0": 0}, map[string]string{"5%": "rate"})
	check(t, quota("request_percentage"), map[string]float64{"12.5 %": 12.5, "1,200": 1200}, map[string]string{"1k": "number", "NaN": "number"})
	check(t, quota("connection_creation_rate"), map[string]float64{"20 /s": 20, "0.5": 0.5}, map[string]string{"0,5": "comma"})
}

// A printer may round, so what is read back must be as close as the printed digits allow.
func TestPrintedValuesAreReadBack(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var zones []*time.Location
	for _, name := range []string{"UTC", "Europe/Berlin", "America/Chicago", "Asia/Kolkata", "Asia/Kathmandu", "America/Sao_Paulo", "Europe/London"} {
		zone, err := time.LoadLocation(name)
		require.NoError(t, err)
		zones = append(zones, zone)
	}
	for range 2000 {
		n := r.Int64N(9e18) >> r.IntN(63)
		text := cluster.ByteCount(n)
		size, err := units.Size(text)
		require.NoError(t, err)
		require.InDelta(t, n, size, float64(n)*0.05, text)
		if n > 0 {
			rate, err := units.Rate(text + "/s")
			require.NoError(t, err)
			require.Equal(t, size, rate, text)
		}
		count, err := units.Count(strconv.FormatInt(n, 10))
		require.NoError(t, err)
		require.Equal(t, n, count)

		d := time.Duration(n)
		for _, text := range []string{d.String(), phrase.Duration(d)} {
			got, err := units.Duration(text)
			require.NoError(t, err)
			require.Equal(t, d, got, text)
		}
		rounded, err := units.Duration(phrase.Estimate(d))
		require.NoError(t, err)
		require.InDelta(t, float64(d), float64(rounded), float64(max(time.Second, d/2)), d)
		require.Equal(t, phrase.Estimate(d), phrase.Estimate(rounded))

		at := time.UnixMilli(1.5e12 + r.Int64N(5e11)).In(zones[r.IntN(len(zones))])
		for _, printed := range []struct {
			text    string
			exactTo time.Duration
			age     time.Duration // when it is typed
		}{
			{strconv.FormatInt(at.UnixMilli(), 10), time.Millisecond, 900 * day},
			{at.Format(time.RFC3339Nano), time.Millisecond, 900 * day},
			{at.UTC().Format("2006-01-02T15:04:05.000Z"), time.Millisecond, 900 * day},
			{at.Format(time.DateTime + ".000 MST"), time.Millisecond, 900 * day},
			{at.Format(time.DateTime + " MST"), time.Second, 900 * day},
			{at.Format("2006-01-02 15:04 MST"), time.Minute, 900 * day},
			{at.Format("Jan 2 15:04:05 MST"), time.Second, 300 * day},
			{at.UTC().Format("Jan 2 15:04"), time.Minute, 300 * day},
			{at.Format("15:04:05 MST"), time.Second, 0},
		} {
			got, err := units.Time(printed.text, at.Add(printed.age))
			require.NoError(t, err)
			require.Equal(t, at.Truncate(printed.exactTo).UTC(), got.UTC(), printed.text)
		}
	}
}
