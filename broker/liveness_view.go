package broker

import (
	"barnabas/broker/metrics"
	"barnabas/internal/engine/liveness"
	"barnabas/internal/extension"
)

// livenessView returns the state of failure detection, for tools and metrics. It waits for no disk,
// peer or ZooKeeper server.
func (b *Broker) livenessView() *extension.Liveness {
	w, view := b.detector, &extension.Liveness{Broker: new(b.brokerID)}
	if w == nil {
		return view
	}
	w.mu.Lock()
	reports, current := w.mu.reports, w.mu.Report()
	w.mu.Unlock()
	ids := func(peers []liveness.Peer) (ids []int32) {
		for _, p := range peers {
			if reports[p.ID].Epoch == p.Epoch {
				ids = append(ids, p.ID)
			}
		}
		return ids
	}
	convert := func(r liveness.Report) extension.LivenessReport {
		return extension.LivenessReport{Silent: ids(r.Silent), UnheardBy: ids(r.UnheardBy), Stalled: r.Stalled}
	}
	view.TimeoutMs, view.Outdated, view.Current = w.timeout.Milliseconds(), w.metadataOutdated(), convert(current)
	if _, sessionNumber := b.zk.Session(); !b.zk.Alive(sessionNumber) {
		return view // without a ZooKeeper session the reports may be stale, so omit them
	}
	view.Published = make(map[int32]extension.LivenessReport, len(reports))
	for id, published := range reports {
		view.Published[id] = convert(published.Report)
	}
	for _, f := range liveness.Judge(reports, b.cluster.Load().ControllerID).Fences {
		view.Fences = append(view.Fences, f.Wire())
	}
	return view
}

func (b *Broker) measureLiveness(s *metrics.Scrape) {
	view := b.livenessView()
	if view.TimeoutMs == 0 {
		return
	}
	s.Set(&metrics.SilentPeers, float64(len(view.Current.Silent)))
	s.Set(&metrics.StalledDirectories, float64(len(view.Current.Stalled)))
	s.Set(&metrics.MetadataOutdated, boolValue(view.Outdated))
	// Fenced brokers are counted only if the controller publishes a liveness report. A controller
	// without one may be Apache Kafka's, which fences no broker.
	if _, acts := view.Published[b.cluster.Load().ControllerID]; !acts {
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
