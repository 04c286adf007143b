package measure

import (
	"barnabas/broker/metrics"
	"barnabas/internal/protocol/extension"
)

func measureClientState(s *metrics.Scrape, state *extension.ClientState) {
	nearLimit := func(resource string, level extension.LimitLevel) {
		s.With(metrics.Label{Name: "resource", Value: resource}).Set(&brokerNearLimit, boolValue(level.Warns()))
	}
	for _, a := range state.Kinds {
		s.With(metrics.Label{Name: "kind", Value: string(a.Kind)}).Set(&clientStateBytes, float64(a.Bytes))
	}
	if len(state.Kinds) > 0 {
		s.Set(&liveMemory, float64(state.Memory.Live))
	}
	if state.Memory.Limit > 0 {
		s.Set(&liveMemoryLimit, float64(state.Memory.Limit))
		nearLimit("memory", state.Memory.Level)
	}
	if use := state.Connections; use.Limit > 0 {
		s.Set(&connectionLimitUsed, float64(use.Open)/float64(use.Limit))
		nearLimit("connections", use.Level)
	}
}
