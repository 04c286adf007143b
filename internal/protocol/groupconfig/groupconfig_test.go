package groupconfig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
)

func brokerWith(t *testing.T, protocols string) Broker {
	v, err := config.New(map[string]string{"group.coordinator.rebalance.protocols": protocols})
	require.NoError(t, err)
	return v.String
}

func TestInvalidOverridesAreRefused(t *testing.T) {
	b := brokerWith(t, "classic,consumer,share")
	for override, problem := range map[string]string{
		"share.delivery.count.limit=11": "range 2 to 10", "share.record.lock.duration.ms=1s": "Not a number",
		"share.isolation.level=all": "read_committed", "share.auto.offset.reset=none": "latest, earliest",
		"share.auto.offset.reset=by_duration:PT": "PT1H", "share.auto.offset.reset=by_duration:-PT1H": "PT1H",
		DeadLetterTopic + "=__x": "must not start", DeadLetterCopy + "=yes": "true or false", "share.x=1": "Unknown",
	} {
		name, value, _ := strings.Cut(override, "=")
		assert.ErrorContains(t, b.Check(map[string]string{name: value}), problem, override)
	}
	assert.ErrorContains(t, brokerWith(t, "classic,consumer").Check(map[string]string{DeadLetterCopy: "true"}), "classic,consumer,share")
}

func TestValuesAreClampedOrTheDefaults(t *testing.T) {
	v := brokerWith(t, "classic,consumer,share").Values(map[string]string{
		"share.delivery.count.limit": "99", "share.auto.offset.reset": "none", DeadLetterCopy: " TRUE ",
	})
	assert.Equal(t, &Values{Consumer: Timeouts{45000, 5000}, Share: Timeouts{45000, 5000}, LockMs: 30000, DeliveryLimit: 10, MaxLocks: 2000,
		OffsetReset: "latest", MayRenew: true, CopyRecords: true}, v)
}

func TestADurationCountsBackFromNow(t *testing.T) {
	const now = 1_000_000_000
	for text, ms := range map[string]int64{"P1DT2H3M4.5S": 93_784_500, "pt1m": 60_000, "P99999999999999999999D": now} {
		at, ok := ResetTime("by_duration:"+text, now)
		assert.True(t, ok)
		assert.Equal(t, now-ms, at, text)
	}
}
