package fetcher

import "barnabas/internal/base/topicref"

// Lag is how many records a follower replica was behind the high watermark in its leader's last
// fetch response.
type Lag struct {
	topicref.TopicPartition
	Leader  int32
	Fetcher int // the fetcher's number among those for the same leader
	Records int64
}

// Lags lists the partitions that are being fetched, for metrics.
func (m *Manager) Lags() []Lag {
	m.mu.Lock()
	defer m.mu.Unlock()
	lags := make([]Lag, 0, len(m.mu.byPartition))
	for k, l := range m.mu.loops {
		l.mu.Lock()
		for tp, p := range l.mu.core.parts {
			lags = append(lags, Lag{tp, k.leader.ID, k.number, p.lag})
		}
		l.mu.Unlock()
	}
	return lags
}
