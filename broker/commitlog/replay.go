package commitlog

import (
	"errors"
	"io"
	"slices"

	"barnabas/broker/commitlog/internal/fileformat"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/producerstate"
	"barnabas/broker/commitlog/internal/segmentindex"
	"barnabas/broker/record"
)

// reloadProducersLocked rewinds the producer state to end after a truncation, from the newest
// remaining snapshot and a replay. It removes the snapshots above end, which describe truncated
// records. lastEpoch is the log's latest leader epoch before the truncation.
func (l *Log) reloadProducersLocked(end int64, lastEpoch int32) error {
	keep := l.mu.snapshots[:0]
	for _, o := range l.mu.snapshots {
		if o > end {
			if err := logdir.RemoveIfExists(l.env.fs, l.segmentPath(o, fileformat.SnapshotSuffix)); err != nil {
				return err
			}
			continue
		}
		keep = append(keep, o)
	}
	l.mu.snapshots = keep
	l.mu.unsynced = slices.DeleteFunc(l.mu.unsynced, func(o int64) bool { return o > end })
	// A log without producers had none before, unless a producer reset was truncated.
	if len(l.mu.producers.ByID) == 0 && l.mu.producers.End >= end && lastEpoch < record.MinProducerResetEpoch {
		l.mu.producers.End = end
		return nil
	}
	return l.loadProducersLocked(end)
}

// loadProducersLocked builds the producer state at end from the newest valid snapshot and a replay.
// The replay includes records below the log start offset that still exist; Kafka skips them, and so
// forgets sequence numbers.
func (l *Log) loadProducersLocked(end int64) error {
	p := &l.mu.producers
	p.Load(nil, l.segmentList()[0].base, 0, 0)
	l.tier.snapshotSeen.Store(0) // LacksFirstSnapshot must notice if the state is rebuilt without it
	for len(l.mu.snapshots) > 0 {
		newest := l.mu.snapshots[len(l.mu.snapshots)-1]
		list, err := readSnapshot(l.env.fs, l.Dir(), newest)
		if err == nil {
			p.Load(list, newest, l.env.nowMs(), l.env.expirationMs.Load())
			break
		}
		if bad := (*CorruptionError)(nil); !errors.As(err, &bad) {
			return err
		}
		l.damage.reportRebuilt("producer state from the log", err)
		l.dirNeedsSync.Store(true)
		if err := logdir.RemoveIfExists(l.env.fs, l.segmentPath(newest, fileformat.SnapshotSuffix)); err != nil {
			return err
		}
		l.mu.snapshots = l.mu.snapshots[:len(l.mu.snapshots)-1]
	}
	return l.replayLocked(end)
}

// replayLocked replays the log into the producer state up to end.
func (l *Log) replayLocked(end int64) error {
	p := &l.mu.producers
	if p.End >= end {
		p.End = end
		return nil
	}
	l.damage.markStaleIfBatchesMissing(p, end)
	list := l.segmentList()
	for _, s := range list[floorSegmentIndex(list, p.End):] {
		if s.base >= end {
			break
		}
		if _, err := l.replaySegment(s, p, end); err != nil {
			return err
		}
	}
	p.End = end
	return nil
}

// replaySegment applies the batches of s below end, and returns the transactions that they abort.
func (l *Log) replaySegment(s *segment, p *producerstate.State, end int64) (aborted []fileformat.AbortedTxn, err error) {
	if s.size.Load() == 0 {
		return nil, nil
	}
	f, err := s.open()
	if err != nil {
		return nil, err
	}
	defer s.file.Release()
	from, err := s.lookup(f, p.End)
	if err != nil {
		return nil, err
	}
	sc := s.validatingScanner(newScanner(f, from, s.size.Load(), walkWindow), never)
	for {
		e, pos, err := sc.next()
		if err == io.EOF {
			l.damage.markStaleIfGapFollows(s, p, end)
		}
		if err == io.EOF || err == nil && e.Base >= end {
			return aborted, nil
		}
		if err != nil {
			return nil, err
		}
		if e.Last < p.End {
			continue
		}
		ended, err := replayBatch(p, sc.scanner, e, pos, s.base)
		if err != nil {
			return nil, err
		}
		aborted = append(aborted, ended...)
	}
}

// replayBatch applies one batch of the log to the producer state s.
func replayBatch(s *producerstate.State, sc *scanner, e fileformat.Entry, pos, base int64) ([]fileformat.AbortedTxn, error) {
	if e.Header == nil || !e.Header.HasProducerID() && !e.Header.IsProducerReset() {
		s.End = e.Last + 1
		return nil, nil
	}
	whole := []byte(e.Header)
	if e.Header.IsControl() {
		var err error
		if whole, err = sc.entryBytes(pos, e.Size); err != nil {
			return nil, err
		}
	}
	var c producerstate.Change
	at := producerstate.Position{Offset: e.Base, SegmentBase: base, SegmentPos: pos}
	if err := s.Plan(&c, record.Batch(whole), at, producerstate.Replication); err != nil {
		return nil, corruptAt(sc.name, pos, "%v", err)
	}
	return s.Apply(&c, e.Last+1), nil
}

// recentBatchBytes is how much of the log's end restoreRecentBatches reads.
const recentBatchBytes = 64 << 10

// restoreRecentBatches restores the producers' recent batches from the end of the log. A snapshot
// has only the last batch of each producer, but after a broker restart a client may retry up to
// five (BR-004).
func (ld *loader) restoreRecentBatches() error {
	s := ld.l.active()
	size := s.size.Load()
	if len(ld.l.mu.producers.ByID) == 0 || size == 0 {
		return nil
	}
	f, err := s.open()
	if err != nil {
		return err
	}
	defer s.file.Release()
	from, err := s.boundaryBefore(size - recentBatchBytes)
	if err != nil {
		return err
	}
	seen := map[int64]*producerstate.Producer{}
	sc := s.validatingScanner(newScanner(f, from, size, walkWindow), never)
	for {
		e, _, err := sc.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
		if e.Header != nil && e.Header.IsProducerReset() {
			clear(seen)
		}
		if e.Header == nil || e.Header.IsControl() || ld.l.mu.producers.ByID[e.Header.ProducerID()] == nil {
			continue
		}
		p := seen[e.Header.ProducerID()]
		if p == nil {
			fresh := producerstate.NewProducer(e.Header.ProducerID())
			p = &fresh
			seen[p.ID] = p
		}
		p.SetEpoch(e.Header.ProducerEpoch())
		p.Add(producerstate.BatchOf(e.Header))
	}
	for id, found := range seen {
		known := ld.l.mu.producers.ByID[id]
		have, _ := known.Last()
		last, _ := found.Last()
		if known.Epoch == found.Epoch && known.Count < found.Count && have.LastOffset == last.LastOffset {
			known.Batches, known.Count = found.Batches, found.Count
		}
	}
	return nil
}

// boundaryBefore returns the position of a batch at or before pos, by the index.
func (s *segment) boundaryBefore(pos int64) (int64, error) {
	if pos <= 0 {
		return 0, nil
	}
	v, err := s.view(&s.offsets)
	if err != nil {
		return 0, err
	}
	var buf [segmentindex.OffsetEntryBytes]byte
	found, err := s.offsets.Lookup(&s.files.Dir, s.base, v, buf[:], func(e []byte) bool {
		_, at := segmentindex.OffsetEntry(e, s.base)
		return at <= pos
	})
	if err != nil || !found {
		return 0, err
	}
	_, at := segmentindex.OffsetEntry(buf[:], s.base)
	return at, nil
}
