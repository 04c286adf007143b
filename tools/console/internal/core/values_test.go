package core

import (
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/input/units"
)

func TestRetentionText(t *testing.T) {
	for configs, want := range map[[3]string]string{
		{"delete", "604800000", "-1"}:           "7 days",
		{"compact", "604800000", "1000"}:        "latest per key",
		{"compact,delete", "3600000", "-1"}:     "1h",
		{"delete", "86400000", "1000000"}:       "1 day or 1.0 MB per partition",
		{"delete", "-1", "1000000"}:             "1.0 MB per partition",
		{"delete", "-1", "-1"}:                  "unlimited",
		{"delete", "9223372036854775807", "-1"}: "unlimited",
		{"delete", "31536000000001", "-1"}:      "about 365\u202f000 days",
		{}:                                      "–",
	} {
		assert.Equal(t, want, Retention(map[string]string{"cleanup.policy": configs[0], "retention.ms": configs[1], "retention.bytes": configs[2]}), configs)
	}
}

func TestFormsReadWhatPagesPrint(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		n := r.Int64() >> r.IntN(63)
		count, err := units.Count(Number(n))
		require.NoError(t, err)
		require.Equal(t, n, count)

		n >>= 1 // rounded to days, it still fits
		text, err := units.ConfigValue("retention.ms", millisText(n))
		require.NoError(t, err)
		ms, err := strconv.ParseInt(text, 10, 64)
		require.NoError(t, err)
		require.InDelta(t, n, ms, min(float64(n)/6, 12*3600e3+1024), millisText(n))
	}
}
