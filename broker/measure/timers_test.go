package measure

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/metrics"
	"barnabas/internal/protocol/apis"
)

func TestEveryVersionOfEveryAPIHasACounter(t *testing.T) {
	measured := measuredAPIs(apis.All)
	for _, api := range apis.Table {
		assert.True(t, slices.ContainsFunc(measured, func(m metrics.API) bool {
			return m.Key == api.Key && m.MaxVersion == api.MaxWith(apis.All)
		}), api.Name)
	}
	assert.Contains(t, measured, metrics.API{Key: 22, MaxVersion: 5, Name: "InitProducerId"})
}

func TestTheNetworkIdleShareIsThatOfTheCPUQuota(t *testing.T) {
	assert.InDelta(t, 0, idleWithin(0.2, 0.9, 2), 1e-9)
	assert.InDelta(t, 0.8, idleWithin(1, 0.9, 2), 1e-9)
	assert.InDelta(t, 0.9, idleWithin(2, 0.9, 2), 1e-9)
}
