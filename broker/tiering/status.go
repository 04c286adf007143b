package tiering

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/broker/metrics"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
)

// report is what a task last saw, for tools and metrics.
type report struct {
	known       bool
	coverage    tier.Coverage
	segments    int // in any state
	took        time.Duration
	sealedAt    map[int64]time.Time // when each segment without a copy was first seen, by its end; never changed
	blocked     string
	uploadError error
	superseded  *int32 // see tier.Segments.Superseded

	deleteLagSegments               int
	deleteLagBytes                  int64
	unreferenced, unreferencedBytes int64
}

// observe updates the task's report. It sends no request.
func (t *task) observe() {
	_, l := t.facts()
	var c tier.Coverage
	var segments int
	var start int64
	var superseded *int32
	began := time.Now()
	err := t.m.view(t.id, func(s *tier.Segments) {
		c, segments = s.Coverage(l), s.Len()
		if epoch, found := s.Superseded(l); found && t.leader {
			superseded = &epoch
		}
		if c.MissingFrom < c.MissingUntil {
			l.RetentionMs, l.RetentionBytes = -1, -1
			start = s.NextStart(l, 0) // Offsets that a leader has deleted are not missing.
		}
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	r := &t.mu.report
	r.known, r.coverage, r.segments, r.took = err == nil, c, segments, time.Since(began)
	sealedAt, blocked := map[int64]time.Time{}, ""
	for _, s := range l.Sealed {
		if s.End <= c.Copied || l.CopyDisabled {
			continue
		}
		if len(sealedAt) == 0 && t.leader && s.End > l.Stable && s.End <= t.log.HighWatermark() {
			blocked = fmt.Sprintf("a transaction has been open since offset %d", l.Stable)
		}
		sealedAt[s.End] = r.sealedAt[s.End]
		if sealedAt[s.End].IsZero() {
			sealedAt[s.End] = began
		}
	}
	if start < c.MissingUntil {
		blocked = fmt.Sprintf("%s names no segment for offsets %d to %d, so no local segment is deleted until the log start offset passes them",
			tier.MetadataTopic, max(start, c.MissingFrom), c.MissingUntil-1)
		if blocked != r.blocked {
			t.logger.Error("Remote records are missing: " + blocked)
		}
	}
	r.sealedAt, r.blocked, r.superseded = sealedAt, blocked, superseded
}

// tasks returns the current tasks. The map is never changed.
func (m *Manager) tasks() map[*commitlog.Log]*task {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mu.tasks
}

func (t *task) report() (r report) {
	t.update(func() { r = t.mu.report })
	return r
}

// Status returns the state of tiered storage from memory. Sizes may be one task interval old.
func (m *Manager) Status(scope extension.Scope) *extension.Tiering {
	status := &extension.Tiering{Store: m.cfg.Storage.String(), StoreFailure: m.storeHealth.status(), MetadataFailure: m.metadataHealth.status()}
	kept := m.kept.Load()
	status.Unreferenced, status.UnreferencedBytes, status.Replaced = kept.objects, kept.bytes, m.damageReplaced.Load()
	if wrong := m.identity.wrong.Load(); wrong != nil {
		status.WrongStore = extension.Clip(wrong.err.Error())
	}
	for _, t := range m.tasks() {
		r := t.report()
		status.Unreferenced += r.unreferenced
		status.UnreferencedBytes += r.unreferencedBytes
		if !scope.Has(t.id.Topic, t.id.Index) {
			continue
		}
		if r.blocked == "" && r.uploadError != nil {
			r.blocked = r.uploadError.Error()
		}
		c := r.coverage
		replica := extension.TieredReplica{Topic: t.id.Topic, Partition: t.id.Index, Leader: t.leader, Start: t.log.StartOffset(),
			LocalStart: t.log.LocalStartOffset(), Known: r.known, RemoteEnd: c.End, RemoteBytes: c.Bytes, RemoteSegments: c.Segments,
			LagBytes: c.LagBytes, LagSegments: c.LagSegments, Blocked: extension.Clip(r.blocked),
			CopyDisabled: t.log.Config().CopyDisabled, SupersededEpoch: r.superseded}
		if r.known && len(r.sealedAt) > 0 {
			replica.LagMs = time.Since(slices.MinFunc(slices.Collect(maps.Values(r.sealedAt)), time.Time.Compare)).Milliseconds()
		}
		status.Replicas = append(status.Replicas, replica)
	}
	return status
}

// The activities that are counted.
const (
	copies = iota
	deletions
	fetches
	restarts
)

// counts has the requests, errors and bytes of each activity, in the order of counters.
type counts [len(counters)][3]int64

var counters = [...][3]*metrics.Family{
	copies:    {&metrics.RemoteCopyRequests, &metrics.RemoteCopyErrors, &metrics.RemoteCopyBytes},
	deletions: {&metrics.RemoteDeleteRequests, &metrics.RemoteDeleteErrors},
	fetches:   {&metrics.RemoteFetchRequests, &metrics.RemoteFetchErrors, &metrics.RemoteFetchBytes},
	restarts:  {&metrics.BuildRemoteLogAuxStateRequests, &metrics.BuildRemoteLogAuxStateErrors},
}

var gauges = [...]*metrics.Family{&metrics.RemoteCopyLagBytes, &metrics.RemoteCopyLagSegments, &metrics.RemoteDeleteLagBytes,
	&metrics.RemoteDeleteLagSegments, &metrics.RemoteLogSizeBytes, &metrics.RemoteLogMetadataCount, &metrics.RemoteLogSizeComputationTime}

func (m *Manager) count(topic string, activity int, bytes int64, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.topics[topic] == nil {
		m.mu.topics[topic] = &counts{}
	}
	for _, c := range []*counts{&m.mu.all, m.mu.topics[topic]} {
		c[activity][0]++
		if err != nil {
			c[activity][1]++
		} else {
			c[activity][2] += bytes
		}
	}
}

// Measure adds the metrics of tiered storage to a scrape. A gauge is absent while the remote
// segments of one of its partitions are unknown.
func (m *Manager) Measure(s *metrics.Scrape) {
	at := func(topic string) metrics.Labelled {
		if topic == "" {
			return s.With()
		}
		return s.With(metrics.Label{Name: "topic", Value: topic})
	}
	m.mu.Lock()
	byTopic := map[string]counts{"": m.mu.all}
	for topic, c := range m.mu.topics {
		byTopic[topic] = *c
	}
	m.mu.Unlock()
	for topic, c := range byTopic {
		for activity, families := range counters {
			for i, family := range families {
				if family != nil {
					at(topic).Set(family, float64(c[activity][i]))
				}
			}
		}
	}
	if s.CountersOnly() {
		return
	}
	sums, unknown, unreferenced := map[string][len(gauges)]int64{"": {}}, map[string]bool{}, m.kept.Load().objects
	for _, t := range m.tasks() {
		if !t.leader {
			continue
		}
		r := t.report()
		unreferenced += r.unreferenced
		for _, topic := range []string{"", t.id.Topic} {
			sum := sums[topic]
			for i, n := range [len(gauges)]int64{r.coverage.LagBytes, int64(r.coverage.LagSegments), r.deleteLagBytes,
				int64(r.deleteLagSegments), r.coverage.Bytes, int64(r.segments), r.took.Milliseconds()} {
				sum[i] += n
			}
			sums[topic], unknown[topic] = sum, unknown[topic] || !r.known
		}
	}
	for topic, sum := range sums {
		for i := 0; i < len(sum) && !unknown[topic]; i++ {
			at(topic).Set(gauges[i], float64(sum[i]))
		}
	}
	s.Set(&metrics.RemoteTasksIdle, 1-float64(len(m.copiers)+len(m.deleters))/float64(cap(m.copiers)+cap(m.deleters)))
	m.throttles.Collect(s, time.Now(), &metrics.RemoteCopyThrottleAvg, &metrics.RemoteCopyThrottleMax)
	s.Set(&metrics.RemoteUnreferenced, float64(unreferenced))
	for part, h := range map[string]*health{"store": &m.storeHealth, "metadata": &m.metadataHealth} {
		seconds := 0.0
		if f := h.status(); f != nil {
			seconds = f.Since.Duration().Seconds()
		}
		s.With(metrics.Label{Name: "part", Value: part}).Set(&metrics.RemoteFailing, seconds)
	}
}
