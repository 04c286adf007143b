package measure

import (
	"time"

	"barnabas/broker/metrics"
	"barnabas/internal/protocol/extension"
)

func (c *Collector) measureLiveness(s *metrics.Scrape, view *extension.Liveness) {
	if view.TimeoutMs == 0 {
		return
	}
	s.Set(&metrics.SilentPeers, float64(len(view.Current.Silent)))
	s.Set(&metrics.StalledDirectories, float64(len(view.Current.Stalled)))
	s.Set(&metrics.MetadataOutdated, boolValue(view.Outdated))
	// Fenced brokers are counted only if the controller publishes a liveness report. A controller
	// without one may be Apache Kafka's, which fences no broker.
	if _, acts := view.Published[c.src.Cluster.Load().ControllerID]; !acts {
		return
	}
	fenced := map[extension.FenceCause]int{extension.FenceSilent: 0, extension.FenceBrokenLink: 0, extension.FenceStalled: 0}
	for _, f := range view.Fences {
		fenced[f.Cause]++
	}
	for cause, n := range fenced {
		s.With(metrics.Label{Name: "cause", Value: string(cause)}).Set(&metrics.FencedBrokers, float64(n))
	}
}

func measureCertificates(s *metrics.Scrape, certificates []extension.Certificate) {
	for _, c := range certificates {
		of := s.With(metrics.Label{Name: "listener", Value: c.Listener})
		of.Set(&certificateExpiry, float64(c.UntilMs/1000))
		of.Set(&certificateDue, boolValue(c.Due(time.Now())))
	}
}
