package simulation

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// keyModel is a compacted partition as it would be without compaction. It is built from the bytes
// that brokers append, so it depends neither on the cleaner nor on reads of damaged logs. Every
// replica is compared with it (I23).
type keyModel struct {
	s         *Sim
	tp        topicref.TopicPartition
	written   map[recordID]entry
	writtenBy map[replicaOffset]entry // what each replica last wrote at an offset
	writes    map[int64]int           // the number of leader epochs in which each offset was written
	contested []int64                 // the offsets with more than one
	records   []modelRecord           // all records below the highest high watermark, by offset
	open      map[int64][]int64       // the offsets of each producer that no marker has decided
	txnStart  map[int64]int64         // the first offset of each producer after its last marker
	latest    map[string]int64        // the offset of each key's last visible record
	lastOf    map[int64]int64         // the offset of each producer's last record
}

type recordID struct {
	offset int64
	epoch  int32
}

type modelRecord struct {
	entry
	committedAt      time.Duration
	visible, aborted bool  // neither is set for a marker, or while the transaction is open
	txnStart         int64 // for a marker, the first offset of its transaction
	expired          bool  // a cleaner has removed the tombstone or marker after delete.retention.ms
}

type replicaOffset struct {
	n      *node
	offset int64
}

func newKeyModel(s *Sim, tp topicref.TopicPartition) *keyModel {
	return &keyModel{s: s, tp: tp, writes: map[int64]int{}, writtenBy: map[replicaOffset]entry{},
		written: map[recordID]entry{}, open: map[int64][]int64{},
		txnStart: map[int64]int64{}, latest: map[string]int64{}, lastOf: map[int64]int64{}}
}

func (m *keyModel) end() int64 { return int64(len(m.records)) }

// update extends the model within a step, for a node that may have advanced its high watermark.
func (m *keyModel) update(n *node) {
	if log := n.broker.logs.Get(m.tp); log != nil {
		m.commit(n, log)
	}
}

// between returns the records from one offset up to another, as far as the model has them.
func (m *keyModel) between(from, to int64) []modelRecord {
	to = min(to, m.end())
	return m.records[min(from, to):to]
}

func (m *keyModel) noteAppend(n *node, batches []byte) {
	entries, _, _ := appendEntries(nil, batches, 0)
	for _, e := range entries {
		if _, known := m.written[recordID{e.offset, e.epoch}]; !known {
			if m.writes[e.offset]++; m.writes[e.offset] == 2 {
				m.contested = append(m.contested, e.offset)
			}
		}
		m.written[recordID{e.offset, e.epoch}], m.writtenBy[replicaOffset{n, e.offset}] = e, e
	}
}

// commit extends the model to a replica's high watermark.
func (m *keyModel) commit(n *node, log *commitlog.Log) {
	for offset := m.end(); offset < log.HighWatermark(); offset++ {
		epoch, _ := log.EpochAt(offset)
		e, written := m.written[recordID{offset, epoch}]
		if !written && n.awaitsRepair(log) { // the epoch may come from a damaged checkpoint
			e, written = m.writtenBy[replicaOffset{n, offset}]
		}
		if !written {
			m.s.check(false, "I23: node %d commits %s offset %d of leader epoch %d, which no broker has written", n.id, m.tp, offset, epoch)
			return
		}
		m.records = append(m.records, modelRecord{entry: e, committedAt: m.s.w.now, txnStart: offset})
		m.lastOf[e.by.id] = offset
		switch {
		case e.control:
			m.decide(e)
			if start, begun := m.txnStart[e.by.id]; begun {
				m.records[offset].txnStart = start
			}
			delete(m.txnStart, e.by.id)
		case e.by.inTransaction:
			if _, begun := m.txnStart[e.by.id]; !begun {
				m.txnStart[e.by.id] = offset
			}
			m.open[e.by.id] = append(m.open[e.by.id], offset)
		default:
			m.show(offset)
		}
	}
	// A producer snapshot has no ended transactions, as in Kafka. So after a restart a marker counts
	// before it is committed. Its outcome is final, because the coordinator has decided it.
	for producer, offsets := range m.open {
		for offset := log.HighWatermark(); offsets[0] < log.LastStableOffset() && offset < log.EndOffset(); offset++ {
			epoch, _ := log.EpochAt(offset)
			if e := m.written[recordID{offset, epoch}]; e.control && e.by.id == producer {
				m.decide(e)
				break
			}
		}
	}
	if !m.s.fetchesHaveTags() {
		m.noteLateEpoch(n, log)
	}
}

// noteLateEpoch ends the run if a follower has kept an uncommitted record because compaction has
// removed the committed one, and its leader's epoch cache begins that record's epoch too late.
func (m *keyModel) noteLateEpoch(n *node, log *commitlog.Log) {
	for _, offset := range m.contested {
		if !m.mayLack(offset) || offset >= log.EndOffset() {
			continue
		}
		epoch := m.records[offset].epoch
		isLate := func(l *commitlog.Log) bool {
			cached, known := l.EpochAt(offset)
			return !known || cached < epoch
		}
		last, _ := log.EpochAt(log.EndOffset() - 1)
		if !isLate(log) || last < epoch && log.HighWatermark() <= offset {
			continue
		}
		status, _ := n.broker.status(m.tp)
		if status.Leader <= 0 || status.Leader == n.id {
			continue
		}
		a, _, _ := m.s.topicNode(m.tp.Topic)
		if leaders := m.s.nodes[status.Leader-1].broker.logOf(m.tp, a.ID); leaders == nil || !isLate(leaders) {
			continue
		}
		if !n.awaitsRepair(log) {
			if r, _ := n.broker.read(log); !hasOffset(r.entries, offset) {
				continue
			}
		}
		m.s.w.tracef("node %d: keeps its own record at %s offset %d", n.id, m.tp, offset)
		m.s.endAtLimit(oldProtocolCompaction)
	}
}

// decide applies a marker to the records of its transaction.
func (m *keyModel) decide(marker entry) {
	kind, err := record.ParseControlType([]byte(marker.key))
	must(err)
	for _, offset := range m.open[marker.by.id] {
		if kind == record.Commit {
			m.show(offset)
		} else {
			m.records[offset].aborted = true
		}
	}
	delete(m.open, marker.by.id)
}

func (m *keyModel) show(offset int64) {
	r := &m.records[offset]
	r.visible, m.latest[r.key] = true, max(m.latest[r.key], offset)
}

// isLatest reports whether a record decides the value of its key.
func (m *keyModel) isLatest(r *modelRecord) bool { return r.visible && m.latest[r.key] == r.offset }

// canExpire reports whether only delete.retention.ms can remove a record.
func (m *keyModel) canExpire(r *modelRecord) bool { return r.control || r.tombstone && m.isLatest(r) }

// mayLack reports whether compaction may have removed the record at an offset. It is false for a
// partition without a model.
func (m *keyModel) mayLack(offset int64) bool {
	if m == nil || offset >= m.end() {
		return false
	}
	r := &m.records[offset]
	return r.aborted || r.expired || r.visible && !m.isLatest(r)
}

// mustKeepAny reports whether compaction must keep a record from one offset up to another.
func (m *keyModel) mustKeepAny(from, to int64) bool {
	return m != nil && slices.ContainsFunc(m.between(from, to), func(r modelRecord) bool { return !m.mayLack(r.offset) })
}

// firstKept returns the first offset that compaction must keep, or 0 without a model. A replica that
// has never had the offsets below it may start there after it has lost its first segment.
func (m *keyModel) firstKept() (offset int64) {
	for m.mayLack(offset) {
		offset++
	}
	return offset
}

func (m *keyModel) pastRetention(r *modelRecord) bool {
	return (m.s.w.now-r.committedAt).Milliseconds()+1 >= m.s.compaction.config.DeleteRetentionMs
}

// noteCleaning marks the tombstones and markers that a cleaning has removed in time. If the log
// cannot be read, it marks all that the cleaning could have removed.
func (m *keyModel) noteCleaning(n *node, log *commitlog.Log) {
	m.update(n)
	var kept []entry
	if !n.broker.failed && !n.awaitsRepair(log) {
		r, _ := n.broker.read(log) // checkReplica reports errors
		kept = r.entries
	}
	records := m.between(0, log.LastStableOffset())
	for i := range records {
		r := &records[i]
		if !r.expired && m.canExpire(r) && (m.pastRetention(r) || m.s.expiry == nil && m.s.Done.ClockJumps > 0) && !hasOffset(kept, r.offset) {
			r.expired = true
			m.s.Done.Expired++
		}
	}
}

func hasOffset(entries []entry, offset int64) bool {
	_, found := slices.BinarySearchFunc(entries, offset, func(e entry, offset int64) int { return int(e.offset - offset) })
	return found
}

// checkRecords checks what a replica has from one offset up to another, below its high watermark:
// the committed records, apart from those that compaction may remove.
func (m *keyModel) checkRecords(n *node, entries []entry, from, to int64) {
	m.update(n)
	records := m.between(from, to)
	for i := range records {
		r := &records[i]
		if len(entries) > 0 && entries[0].offset == r.offset {
			if entries[0] != r.entry {
				m.s.check(false, "I23: node %d has %+v in %s, and committed is %+v", n.id, entries[0], m.tp, r.entry)
			}
			entries = entries[1:]
		} else if !m.mayLack(r.offset) {
			m.s.check(false, "I23: node %d lacks %s offset %d, which compaction must keep: %s", n.id, m.tp, r.offset, r)
		}
	}
}

// checkKeys reads a replica from its start as a read_committed consumer, as far as it is served.
// Each key must have its last committed value, or none if it was deleted.
func (m *keyModel) checkKeys(n *node, log *commitlog.Log) {
	m.update(n)
	values := map[string]int64{}
	end := m.s.txns.readFrom(n, m.tp, log.StartOffset(), func(e entry) {
		if e.offset >= m.end() || !m.records[e.offset].visible || m.records[e.offset].entry != e {
			m.s.check(false, "I23: node %d shows %+v of %s, which is aborted or not committed", n.id, e, m.tp)
		} else {
			values[e.key] = e.offset
		}
	})
	records := m.between(0, end)
	for i := range records {
		r := &records[i]
		if !m.isLatest(r) {
			continue
		}
		m.s.Done.KeysCompared++
		switch offset, has := values[r.key]; {
		case has && offset != r.offset && !(r.tombstone && m.records[offset].tombstone):
			m.s.check(false, "I23: node %d shows %s in %s, and the key's last record is %s", n.id, &m.records[offset], m.tp, r)
		case !has && !r.tombstone:
			m.s.check(false, "I23: node %d shows no value in %s for %s", n.id, m.tp, r)
		}
	}
}

func (r *modelRecord) String() string {
	switch {
	case r.control:
		return fmt.Sprintf("the marker of producer %d at offset %d", r.by.id, r.offset)
	case r.tombstone:
		return fmt.Sprintf("the tombstone of %q at offset %d", r.key, r.offset)
	}
	return fmt.Sprintf("%q=%.20q at offset %d", r.key, r.value, r.offset)
}

// divergence returns the first offset at which a log has another leader epoch than the model, or
// else end.
func (m *keyModel) divergence(entries []entry, end int64) int64 {
	for _, e := range entries {
		if m != nil && e.offset < min(end, m.end()) && e.epoch != m.records[e.offset].epoch {
			return e.offset
		}
	}
	return end
}
