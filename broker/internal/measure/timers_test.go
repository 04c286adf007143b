package measure

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/metrics"
	"barnabas/internal/base/apis"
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
