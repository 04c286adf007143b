package detector

import (
	"barnabas/internal/protocol/extension"
	"barnabas/zkstate/liveness"
)

// View returns the state of failure detection, for tools and metrics. It waits for no disk,
// peer or ZooKeeper server.
func (d *Detector) View() *extension.Liveness {
	view := &extension.Liveness{Broker: new(d.cfg.BrokerID)}
	if d.off() {
		return view
	}
	d.mu.Lock()
	reports, fencing, current := d.mu.reports, d.mu.fencing, d.mu.Report()
	d.mu.Unlock()
	ids := func(peers []liveness.Peer) (ids []int32) {
		for _, p := range peers {
			if reports[p.ID].Epoch == p.Epoch {
				ids = append(ids, p.ID)
			}
		}
		return ids
	}
	convert := func(r liveness.Report) extension.LivenessReport {
		return extension.LivenessReport{Silent: ids(r.Silent), UnheardBy: ids(r.UnheardBy), Stalled: r.Stalled, ConnectionsFull: r.ConnectionsFull}
	}
	view.TimeoutMs, view.Outdated, view.Current = d.cfg.Timeout.Milliseconds(), d.MetadataOutdated(), convert(current)
	if _, sessionNumber := d.cfg.ZK.Session(); !d.cfg.ZK.Alive(sessionNumber) {
		return view // without a ZooKeeper session the reports may be stale, so omit them
	}
	view.Published = make(map[int32]extension.LivenessReport, len(reports))
	for id, published := range reports {
		view.Published[id] = convert(published.Report)
	}
	for _, f := range fencing.Fences {
		view.Fences = append(view.Fences, f.Wire())
	}
	return view
}
