package broker

import (
	"barnabas/broker/metrics"
	"barnabas/internal/extension"
)

func (b *Broker) measureDamage(s *metrics.Scrape) {
	status := b.scrubber.Status(extension.Query{})
	s.Set(&metrics.DamageFound, float64(status.Found))
	s.Set(&metrics.DamageRepaired, float64(status.Repaired))
	s.Set(&metrics.FilesRebuilt, float64(status.Rebuilt))
	s.Set(&metrics.DamagedRanges, float64(status.Unrepaired))
	noCopy := 0
	// Count from the logs themselves, because the scrubber's status lists only the first few
	// damaged ranges.
	for _, l := range b.logs.Damaged() {
		for _, d := range l.Damage() {
			if d.NoCopy {
				noCopy++
			}
		}
	}
	s.Set(&metrics.DamagedRangesNoCopy, float64(noCopy))
	s.Set(&metrics.ScrubBytesRead, float64(b.scrubber.BytesRead()))
	if status.Enabled {
		s.Set(&metrics.ScrubPeriod, float64(status.PeriodMs)/1000)
	}
	if ms, _ := status.LastScrub(""); ms > 0 {
		s.Set(&metrics.ScrubLastComplete, float64(ms)/1000)
	}
}
