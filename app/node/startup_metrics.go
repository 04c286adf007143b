package node

import (
	"strconv"

	"barnabas/broker/metrics"
	"barnabas/internal/storage/commitlog"
)

// States of a broker that does not serve yet, as Kafka numbers them.
const (
	stateStarting = 1
	stateRecovery = 2
)

// measureBroker adds the broker's metrics to a scrape, or those of its start until it serves.
func (n *Node) measureBroker(s *metrics.Scrape) {
	if n.serving.Load() {
		n.broker.Measure(s)
		return
	}
	measureStartup(s, n.recovery.Dirs())
}

// measureStartup shows the log directories that are being loaded. As in Kafka, their series exist only
// meanwhile.
func measureStartup(s *metrics.Scrape, loading []*commitlog.DirProgress) {
	if len(loading) == 0 {
		s.Set(&metrics.BrokerState, stateStarting)
		return
	}
	s.Set(&metrics.BrokerState, stateRecovery)
	for _, d := range loading {
		dir := metrics.Label{Name: "dir", Value: d.Path}
		s.With(dir).Set(&metrics.RemainingLogsToRecover, float64(d.RemainingLogs()))
		for i := range d.Threads {
			thread := metrics.Label{Name: "threadNum", Value: strconv.Itoa(i)}
			s.With(dir, thread).Set(&metrics.RemainingSegmentsToRecover, float64(d.Threads[i].RemainingSegments()))
		}
	}
}
