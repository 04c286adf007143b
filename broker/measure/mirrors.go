package measure

import (
	"barnabas/broker/metrics"
	"barnabas/internal/protocol/mirrorstate"
)

func (c *Collector) measureMirrors(s *metrics.Scrape) {
	all, _ := readReplicasWithTimeout(&c.readingReplicas, c.src.Mirrors)
	for _, m := range all {
		measureMirror(s, m)
	}
}

func measureMirror(s *metrics.Scrape, m mirrorstate.Local) {
	name := metrics.Label{Name: "mirror", Value: m.Name}
	s.With(name).Set(&metrics.MirrorBytes, float64(m.Bytes))
	if m.Sync != nil {
		s.With(name).Set(&metrics.MirrorSyncErrors, float64(len(m.Sync.Errors)))
	}
	type sum struct {
		lag, ms, stopped, unknown int64
		timeUnknown               bool
	}
	topics, gaps, promoting := map[string]sum{}, 0, 0
	for _, p := range m.Partitions {
		switch p.Condition() {
		case mirrorstate.Ending:
			promoting++
			continue
		case mirrorstate.SourceDeleted:
			continue
		}
		if p.Gap != nil {
			gaps++
		}
		t := topics[p.Topic]
		lag, ms := p.Lag()
		switch {
		case p.Condition() == mirrorstate.Stopped:
			t.stopped++
		case lag < 0, m.Paused:
			t.unknown++
		}
		t.lag, t.ms, t.timeUnknown = t.lag+lag, max(t.ms, ms), t.timeUnknown || ms < 0
		topics[p.Topic] = t
	}
	s.With(name).Set(&mirrorGaps, float64(gaps))
	s.With(name).Set(&mirrorPromoting, float64(promoting))
	for topic, t := range topics {
		at := s.With(name, metrics.Label{Name: "topic", Value: topic})
		at.Set(&metrics.MirrorStopped, float64(t.stopped))
		at.Set(&metrics.MirrorUnknown, float64(t.unknown))
		if t.stopped+t.unknown == 0 {
			at.Set(&metrics.MirrorLag, float64(t.lag))
		}
		if !t.timeUnknown {
			at.Set(&metrics.MirrorLagSeconds, float64(t.ms)/1000)
		}
	}
}
