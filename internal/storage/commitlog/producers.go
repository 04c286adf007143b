package commitlog

import (
	"errors"
	"io"
	"iter"
	"slices"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/inspect"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
	"barnabas/internal/storage/record"
)

// ProducerState is what the log knows of one producer id (DescribeProducers, KIP-664).
type ProducerState struct {
	ProducerID       int64
	Epoch            int16
	LastSequence     int32
	LastTimestamp    int64
	CoordinatorEpoch int32 // -1 before the first marker
	TxnStartOffset   int64 // -1 without an open transaction
}

// producerView returns the current producers, which can be read while appends continue.
func (l *Log) producerView() producerstate.View {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.View()
}

// LastProducerOffset returns the last offset of the newest batch in the producer state, or -1.
func (l *Log) LastProducerOffset() int64 {
	newest := int64(noOffset)
	for p := range l.producerView().All() {
		last, _ := p.Last()
		newest = max(newest, last.LastOffset)
	}
	return newest
}

// ProducerStates lists the producers, ordered by id. There can be millions; see Producers.
func (l *Log) ProducerStates() []ProducerState {
	producers := l.producerView()
	list := slices.Grow([]ProducerState(nil), producers.Len())
	for p := range producers.All() {
		list = append(list, describeProducer(&p))
	}
	return list
}

// Producers yields what ProducerStates lists, without making a copy. Appends continue meanwhile.
func (l *Log) Producers() iter.Seq[ProducerState] {
	return func(yield func(ProducerState) bool) {
		for p := range l.producerView().All() {
			if !yield(describeProducer(&p)) {
				return
			}
		}
	}
}

// hasMarkers reports whether a known producer has ended a transaction.
func (l *Log) hasMarkers() bool {
	for p := range l.producerView().All() {
		if p.CoordinatorEpoch >= 0 {
			return true
		}
	}
	return false
}

// OpenTransactions lists the producers that have an open transaction, ordered by id. Unlike
// ProducerStates, its cost does not depend on the number of idle producers.
func (l *Log) OpenTransactions() []ProducerState {
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []ProducerState
	for _, p := range l.mu.producers.InTransaction() {
		list = append(list, describeProducer(&p))
	}
	return list
}

func describeProducer(p *producerstate.Producer) ProducerState {
	last, _ := p.Last()
	return ProducerState{
		ProducerID: p.ID, Epoch: p.Epoch, LastSequence: last.LastSeq, LastTimestamp: p.LastTimestamp,
		CoordinatorEpoch: p.CoordinatorEpoch, TxnStartOffset: p.TxnStart,
	}
}

// VerifyTransaction returns the guard that the first append of a producer's transaction has to pass
// in AppendOptions. It returns nil if the transaction is already open in this log (KIP-890).
func (l *Log) VerifyTransaction(producerID int64, sequence int32, epoch int16) *VerificationGuard {
	l.mu.Lock()
	defer l.mu.Unlock()
	defer l.queueForAllTasks()
	return (*VerificationGuard)(l.mu.producers.Verify(producerID, sequence, epoch, l.env.stampMs()))
}

// producerExpiry returns the rule by which producers are forgotten while their state is loaded. Until
// the clock is confirmed, the log's last change stands in for the time.
func (l *Log) producerExpiry() producerstate.Expiry {
	x := producerstate.Expiry{NowMs: l.env.expiryMs(), AfterMs: l.env.expirationMs.Load(), Arrivals: l.arrivals.Load()}
	x.InDoubt = l.mu.lacksArrivals
	if l.env.clock.Waiting() {
		x.NowMs, x.InDoubt = min(l.env.nowMs(), l.active().Modified), true
	}
	return x
}

// expireProducers removes the producers that have been idle for too long, and returns when the next
// one expires.
func (l *Log) expireProducers(nowMs int64) (dueMs int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.mu.producers.Len()
	dueMs = l.mu.producers.Expire(producerstate.Expiry{NowMs: nowMs, AfterMs: l.env.expirationMs.Load(), Arrivals: l.arrivals.Load()})
	l.publishProducerUsageLocked()
	if l.mu.producers.Len() < before {
		l.queueForAllTasks() // with a smaller snapshot, a resume point may be due
	}
	return dueMs
}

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
	if l.mu.producers.Len() == 0 && l.mu.producers.End >= end && lastEpoch < record.MinProducerResetEpoch {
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
	p.Reset(l.segmentList()[0].Base, l.producerExpiry())
	l.tier.snapshotSeen.Store(0) // LacksFirstSnapshot must notice if the state is rebuilt without it
	for len(l.mu.snapshots) > 0 {
		newest := l.mu.snapshots[len(l.mu.snapshots)-1]
		err := segment.LoadSnapshot(l.env.fs, l.Dir(), newest, p, l.producerExpiry())
		if err == nil {
			break
		}
		if bad := (*CorruptionError)(nil); !errors.As(err, &bad) {
			return err
		}
		l.damage.ReportRebuilt("producer state from the log", err)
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
	l.damage.MarkStaleIfBatchesMissing(p, end)
	list := l.segmentList()
	for _, s := range list[segment.Floor(list, p.End):] {
		if s.Base >= end {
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
func (l *Log) replaySegment(s *segment.Segment, p *producerstate.State, end int64) (aborted []fileformat.AbortedTxn, err error) {
	if s.Size.Load() == 0 {
		return nil, nil
	}
	f, err := s.Open()
	if err != nil {
		return nil, err
	}
	defer s.File.Release()
	from, err := s.Lookup(f, p.End)
	if err != nil {
		return nil, err
	}
	sc := s.ValidatingScanner(segment.NewScanner(f, from, s.Size.Load(), segment.WalkWindow), never)
	for {
		e, pos, err := sc.Next()
		if err == io.EOF {
			l.inspector.markStaleIfGapFollows(s, p, end)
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
		ended, err := inspect.ReplayBatch(p, sc.Scanner, e, pos, s.Base)
		if err != nil {
			return nil, err
		}
		aborted = append(aborted, ended...)
	}
}
