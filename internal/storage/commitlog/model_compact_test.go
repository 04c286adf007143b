package commitlog

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog/internal/compaction"
)

// compact runs a modelCleaning, alone or with concurrent operations, and with an offset map that holds
// all keys or only some. Sometimes it simulates a power failure during the cleaning.
func (m *model) compact() {
	m.clock.advance(time.Duration(2+m.rng.IntN(1500)) * time.Millisecond)
	segments, now := m.segmentInfos(), m.nowMs()
	bound, due := m.plain.cleanable(segments, m.log.LastStableOffset(), now, m.config.MinCompactionLagMs)
	for _, p := range m.log.ProducerStates() { // a marker from before the restart may be unreplicated
		due = due && (p.CoordinatorEpoch < 0 || m.log.HighWatermark() >= min(m.endAtOpen, m.plain.end))
	}
	mapBytes, beside := int64(1<<20), 0
	switch m.rng.IntN(4) {
	case 0:
		mapBytes = compaction.OffsetMapEntryBytes * int64(4+m.rng.IntN(30))
	case 1:
		beside = 1 + m.rng.IntN(3)
	}
	// An unchecked offset gap may be damage, and blocks the cleaner. Reading the whole log checks
	// every gap.
	allEntries(m.t, m.log)
	alone, release := beside == 0, m.holdCommittedRange()
	truncations, ops := m.log.truncations.Load(), m.fs.Ops()
	high := m.log.HighWatermark()
	m.note("compact to %d with room for %d, %d beside it", bound, mapBytes/compaction.OffsetMapEntryBytes, beside)
	worked := m.m.cleanPaced(mapBytes, func(int64) error {
		if beside > 0 && m.rng.IntN(3) == 0 {
			beside--
			m.concurrentOperation()
		}
		return nil
	})
	release()
	require.NoError(m.t, m.log.CleanerError(), "%v", m.trace)
	require.Equal(m.t, due && m.config.CleanupCompact, worked, "%v", m.trace)
	if !worked {
		return
	}
	overtaken, upTo := m.log.truncations.Load() != truncations, m.log.cleanerCheckpoint.Load()
	if overtaken {
		upTo = bound
	}
	require.LessOrEqual(m.t, upTo, bound, "%v", m.trace)
	require.Greater(m.t, upTo, m.plain.firstDirty(), "%v", m.trace)
	require.True(m.t, upTo == bound || mapBytes < 1<<20, "%v", m.trace)
	states := m.interruptedCleaningStates(modelCleaning{
		segments: segments, upTo: upTo, high: high, nowMs: now, retainMs: m.config.DeleteRetentionMs, isLast: m.isLastOfProducer(),
	})
	if overtaken {
		m.counts["overtaken"]++
		m.adoptMatchingState(states[1:])
		return
	}
	before := m.plain
	m.plain = states[0]
	m.requireEqual("after a compaction")
	m.requireLatestValuePerKey()
	m.countCleaningEffects(&before, upTo < bound)
	if alone && m.rng.IntN(5) == 0 {
		m.counts["interrupted"]++
		m.plain = before
		m.crashAt(ops+1+m.rng.IntN(m.fs.Ops()-ops), states)
		m.requireLatestValuePerKey()
		return
	}
	m.synced = max(m.synced, bound)
}

// concurrentOperation runs a random operation while a cleaning is in progress. It avoids idempotent
// producers, because the model could not predict the result: which of a producer's batches is
// retained depends on when the cleaner reads the producer state.
func (m *model) concurrentOperation() {
	switch m.rng.IntN(6) {
	case 0, 1:
		m.produce(0)
	case 2:
		m.advanceHighWatermark()
	case 3:
		m.note("roll")
		require.NoError(m.t, roll(m.log))
	case 4:
		m.note("sweep")
		m.m.writeIdleIndexes()
	default:
		m.truncate()
	}
}

// holdCommittedRange reads a committed range and holds it. The returned function requires that its
// bytes are unchanged, and releases it.
func (m *model) holdCommittedRange() (release func()) {
	from := m.plain.start + m.rng.Int64N(m.plain.high-m.plain.start+1)
	r, err := readPastGaps(m.t, m.log, from, ReadOptions{MaxBytes: 2000, MinOneBatch: true, UpTo: m.plain.high})
	require.NoError(m.t, err, "%v", m.trace)
	before, err := r.Range.ReadAll()
	require.NoError(m.t, err)
	return func() {
		after, err := r.Range.ReadAll()
		require.NoError(m.t, err)
		require.Equal(m.t, before, after, "what a reader holds has changed: %v", m.trace)
		r.Range.Release()
	}
}

// isLastOfProducer returns a function that reports whether a batch is its producer's last: the one
// with its last sequence number or, if no such batch is known, one of its markers.
func (m *model) isLastOfProducer() func(plainHeader) bool {
	states := map[int64]int32{}
	for _, s := range m.log.ProducerStates() {
		states[s.ProducerID] = s.LastSequence
	}
	last := map[int64]int64{}
	for _, b := range m.plain.journal {
		if s, known := states[b.pid]; known && !b.control && b.lastSeq == s {
			last[b.pid] = b.base
		}
	}
	return func(h plainHeader) bool {
		base, known := last[h.pid]
		if !known {
			_, known = states[h.pid]
			return known && h.control
		}
		return base == h.base
	}
}

// interruptedCleaningStates returns all states that an interrupted cleaning may leave. The first is
// the completed and checkpointed modelCleaning, and the second the completed one without its checkpoint.
// In each further state, one segment fewer has been cleaned.
func (m *model) interruptedCleaningStates(c modelCleaning) []plainLog {
	c.untouched = m.plain.end
	var bases []int64
	for _, s := range c.segments {
		if s.base >= c.upTo {
			c.untouched = min(c.untouched, s.base)
		} else {
			bases = append(bases, s.base)
		}
	}
	done := m.plain
	done.clean(c)
	states := []plainLog{done}
	for i := len(bases); i >= 0; i-- {
		upTo := c.untouched
		if i < len(bases) {
			upTo = bases[i]
		}
		partly := m.plain
		partly.cleanedBelow = done.cleanedBelow
		partly.batches = nil
		for _, b := range done.batches {
			if b.base < upTo {
				partly.batches = append(partly.batches, b)
			}
		}
		for _, b := range m.plain.batches {
			if b.base >= upTo {
				partly.batches = append(partly.batches, b)
			}
		}
		states = append(states, partly)
	}
	return states
}

// countCleaningEffects counts the effects of a modelCleaning, so that the test can require that the
// seeds cover all of them.
func (m *model) countCleaningEffects(before *plainLog, inPart bool) {
	m.counts["done"]++
	if inPart {
		m.counts["in part"]++
	}
	left := map[int64]bool{}
	wrappers := map[int64]int{} // the number of records in each wrapper, by its first offset
	latest := map[string]int64{}
	for _, b := range before.batches {
		for _, r := range b.records {
			latest[r.key] = r.offset
		}
	}
	for _, b := range m.plain.batches {
		switch {
		case len(b.records) == 0:
			m.counts["empty batches"]++
		case b.magic < 2:
			wrappers[b.first()] = len(b.records)
		}
		for _, r := range b.records {
			left[r.offset] = true
		}
	}
	for _, b := range before.batches {
		if n := len(b.records); b.magic < 2 && n > 1 &&
			slices.ContainsFunc(b.records, func(r plainRecord) bool { return left[r.offset] }) && wrappers[b.first()] < n {
			m.counts["wrappers made smaller"]++
		}
		for _, r := range b.records {
			switch {
			case left[r.offset]:
			case b.magic < 2 && r.null && latest[r.key] == r.offset:
				m.counts["tombstones in messages gone"]++
			case b.magic < 2:
				m.counts["messages gone"]++
			case b.control:
				m.counts["markers gone"]++
			case r.null && b.horizon >= 0:
				m.counts["tombstones gone"]++
			default:
				m.counts["records gone"]++
			}
		}
	}
}
