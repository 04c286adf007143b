package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/group/consumergroup"
	"barnabas/internal/storage/record"
)

// This file simulates the offsets partition, and the moves of its coordinator between brokers.

type simRecord struct {
	coordinator.KeyValue
	offset, timeMs int64
}

// simBatch is an append that is in the leader's log and not committed.
type simBatch struct {
	records []simRecord
	waiting *coordinator.Append // nil once the append has been completed
}

type simLog struct {
	committed []simRecord
	tail      []*simBatch
	next      int64
	unsure    bool // the log may have records that the core has rolled back or removed
}

// runEffects carries out the core's effects, as the shell does.
func (s *sim) runEffects() {
	out := s.core.Take()
	for _, line := range out.Remarks {
		s.note("coordinator: %s", line)
	}
	for _, a := range out.Appends {
		s.append(a)
	}
	for _, replyFn := range out.Answers {
		replyFn()
	}
}

// onCore schedules an event for the current core. The event is dropped if the core has been
// replaced by then.
func (s *sim) onCore(delayMs int64, event func()) {
	core := s.core
	s.after(delayMs, func() {
		if s.core == core {
			event()
			s.runEffects()
		}
	})
}

func (s *sim) append(a *coordinator.Append) {
	// Appends without Done are rare, so make them fail more often.
	if s.chance(3) || a.Done == nil && s.chance(25) {
		s.count("rejected append")
		s.note("an append of %d records is rejected", len(a.Records))
		err := []error{kerr.NotEnoughReplicas, kerr.KafkaStorageError}[s.rng.IntN(2)]
		s.log.unsure = true
		s.onCore(1, func() { a.Ended(s.nowMs, 0, err) })
		return
	}
	b := &simBatch{waiting: a}
	for _, r := range a.Records {
		if _, _, ok := consumergroup.DecodeKey(r.Key); ok && r.Value != nil && s.guarded {
			s.fail("guard: a record was written while a broker lacks the protocol")
		}
		if !s.planted.dropsRecord(r) {
			b.records = append(b.records, simRecord{r, s.log.next, s.nowMs})
		}
		s.log.next++
	}
	s.log.tail = append(s.log.tail, b)
	first := s.log.next - int64(len(a.Records))
	end := func(err error) {
		if a := b.waiting; a != nil {
			b.waiting = nil
			a.Ended(s.nowMs, first, err)
		}
	}
	delayMs := s.between(1, 30)
	if s.chance(5) {
		delayMs = s.between(200, 3000)
	}
	switch {
	case s.planted == ackBeforeCommit:
		s.onCore(0, func() { end(nil) })
	case s.chance(4):
		s.count("failed append that stays in the log")
		s.log.unsure = true
		err := []error{kerr.RequestTimedOut, kerr.NotEnoughReplicasAfterAppend}[s.rng.IntN(2)]
		if s.planted == failedAppendTakenAsAbsent {
			err = kerr.MessageTooLarge
		}
		s.onCore(0, func() { end(err) })
	}
	s.commitMs = max(s.commitMs, s.nowMs+delayMs)
	s.onCore(s.commitMs-s.nowMs, func() {
		s.log.committed, s.log.tail = append(s.log.committed, b.records...), s.log.tail[1:]
		awaited := b.waiting != nil && a.Done != nil
		end(nil)
		if _, _, ok := consumergroup.DecodeKey(a.Records[len(a.Records)-1].Key); ok && awaited {
			s.checkOverwritten()
		}
	})
}

// checkOverwritten requires that a consumer group's successful write overwrites the records that
// its failed writes may have left in the log.
func (s *sim) checkOverwritten() {
	if g := s.core.groups[simGroup]; s.log.unsure && len(s.log.tail) == 0 && g != nil && g.consumer != nil && !g.consumer.writing {
		s.log.unsure = false
		s.compareWithLog()
	}
}

// compact does what the log cleaner does to the first n committed records.
func (l *simLog) compact(n int, dropTombstones bool) {
	latest := map[string]int64{}
	for _, r := range l.committed[:n] {
		latest[string(r.Key)] = r.offset
	}
	l.committed = slices.DeleteFunc(l.committed, func(r simRecord) bool {
		last, found := latest[string(r.Key)]
		return found && (r.offset < last || r.offset == last && r.Value == nil && dropTombstones)
	})
}

// moveCoordinator ends the current core, as if its broker was killed or resigned. The next leader
// has the committed records and a random prefix of the uncommitted ones, and commits them before it
// finishes loading.
func (s *sim) moveCoordinator() {
	if s.core == nil {
		return
	}
	tail := s.log.tail
	kept := s.rng.IntN(len(tail) + 1)
	if s.rng.IntN(3) == 0 {
		s.count("resignation")
		s.core.Unload(s.nowMs)
		for _, b := range tail {
			if b.waiting != nil {
				b.waiting.Ended(s.nowMs, 0, kerr.NotLeaderForPartition)
			}
		}
		for _, replyFn := range s.core.Take().Answers {
			replyFn()
		}
	} else {
		s.count("kill")
	}
	if kept < len(tail) {
		s.count("truncation")
	}
	for _, b := range tail[:kept] {
		s.log.committed = append(s.log.committed, b.records...)
	}
	s.note("the coordinator moves; %d of %d uncommitted batches survive", kept, len(tail))
	s.core, s.log.tail, s.commitMs = nil, nil, 0
	s.after(s.between(10, 2000), s.load)
}

func (s *sim) load() {
	s.core = s.loadedCore(s.cfg)
	s.checkOffsets(s.core)
	s.runEffects()
}

func (s *sim) loadedCore(cfg CoreConfig) *Core {
	l := NewLoader(record.Limits{})
	for _, r := range s.log.committed {
		if err := l.record(record.NoProducerID, &record.Record{Offset: r.offset, Timestamp: r.timeMs, Key: r.Key, Value: r.Value}); err != nil {
			s.fail("unreadable record: %v", err)
		}
	}
	core := NewCore(cfg)
	core.Loaded(s.nowMs, l)
	return core
}
