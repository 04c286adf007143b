package commitlog

import (
	"math"
	"slices"
)

// plainLog is the reference model of a log: a plain list, with rules that are simple enough to
// check by reading. It has no segments, indexes, offset map or files, and shares no code with Log.
// Whatever depends on byte sizes is passed in (segmentInfo, cleaning).
//
//   - Offsets never change. An append adds a batch; a truncation removes every batch that ends at
//     or after its offset.
//   - A transaction's marker decides its outcome. Until the marker is below the high watermark,
//     nothing from the transaction's first record on is stable.
//   - A cleaning changes nothing from the last stable offset on. It removes a committed record if
//     it knows a later one with the same key, a tombstone after its delete horizon, an aborted
//     record always, and a marker after its delete horizon once no batch of its transaction is
//     left. A producer's last batch keeps its header.
//   - A v0 or v1 message, a single record or a wrapper of many, is a batch that knows only its last
//     offset. It has no producer or leader epoch, and clears earlier epochs. After a cleaning it
//     ends with its last remaining record. A tombstone in it expires by the age of its segment.
type plainLog struct {
	journal []plainBatch // everything that was appended and not truncated
	// What cleanings have left of the journal, including batches before the first segment, which a
	// power failure may restore.
	batches []plainBatch
	start   int64 // log start offset
	// The highest start offset so far; earlier records may be gone even if a power failure restores
	// an older start.
	maxStartOffset int64
	end            int64
	high           int64 // high watermark
	dirty          int64 // the first dirty offset; -1 if the log was never cleaned
	// All offsets that were cleaned, or were being cleaned at a power failure, are below decided.
	cleanedBelow int64
	// The log treats transaction markers below trusted as replicated, even above the high
	// watermark. That happens when it reloads its producer state. trustable is the log end offset
	// at the last reload, and so the limit for trusted.
	markersReplicatedBelow, endAtProducerReload int64
}

// plainHeader has the header fields that matter to consumers, producers and later cleanings.
type plainHeader struct {
	magic         int8
	base, last    int64 // for a legacy message, both are the offset of its last record
	epoch         int32 // leader epoch
	pid           int64 // producer id; -1 if there is none
	lastSeq       int32
	transactional bool
	control       bool
	appendTime    bool
	newest        int64 // ms; the largest timestamp, as the header says
	horizon       int64 // delete horizon in ms; -1 if there is none
}

type plainBatch struct {
	plainHeader
	records []plainRecord
}

type plainRecord struct {
	offset, ts int64
	key, value string
	keyless    bool
	null       bool // no value: a tombstone, if there is a key
	aborts     bool // the record is an abort marker
}

func (b plainBatch) equal(o plainBatch) bool {
	return b.plainHeader == o.plainHeader && slices.Equal(b.records, o.records)
}

// first returns the first offset of the batch or legacy message.
func (b plainBatch) first() int64 {
	if b.magic < 2 {
		return b.records[0].offset
	}
	return b.base
}

// segmentInfo is a segment's base offset, size and modification time.
type segmentInfo struct{ base, size, modified int64 }

// segmentOf returns the index of the segment that contains offset.
func segmentOf(segments []segmentInfo, offset int64) int {
	i := len(segments) - 1
	for i > 0 && segments[i].base > offset {
		i--
	}
	return i
}

func (p *plainLog) append(b plainBatch) {
	p.journal, p.batches = append(p.journal, b), append(p.batches, b)
	p.end = b.last + 1
}

func (p *plainLog) startAt(offset int64) {
	p.start = max(p.start, offset)
	p.maxStartOffset = max(p.maxStartOffset, p.start)
}

// truncate removes the batches that end at or after offset, and returns the new end offset.
func (p *plainLog) truncate(offset int64) int64 {
	reaches := func(b plainBatch) bool { return b.last >= offset }
	for _, b := range p.batches {
		if reaches(b) {
			offset = min(offset, b.first())
		}
	}
	p.batches = slices.DeleteFunc(slices.Clone(p.batches), reaches)
	p.journal = slices.DeleteFunc(slices.Clone(p.journal), reaches)
	p.end = min(p.end, offset)
	p.high, p.start, p.dirty = min(p.high, p.end), min(p.start, p.end), min(p.dirty, p.end)
	return p.end
}

// applyRecovery updates the model after a power failure. end, start and high are the recovered
// log's end offset, start offset and high watermark, and first is the base offset of its first
// segment. A log that lost all its records continues at its start offset.
func (p *plainLog) applyRecovery(end, first, start, high int64) {
	p.high = min(p.high, end, max(high, start))
	p.truncate(end)
	if start == end {
		p.end, p.high = end, end
	}
	p.batches = slices.DeleteFunc(p.batches, func(b plainBatch) bool { return b.last < first })
	p.start = start
}

// firstDirty returns the first dirty offset. A cleaner checkpoint outside the log is ignored.
func (p *plainLog) firstDirty() int64 {
	if p.dirty < p.start || p.dirty > p.end {
		return p.start
	}
	return p.dirty
}

// openTxnStartOffsets is the first offset of each open transaction, by producer.
func (p *plainLog) openTxnStartOffsets() map[int64]int64 {
	open := map[int64]int64{}
	for _, b := range p.journal {
		if b.control {
			delete(open, b.pid)
		} else if _, known := open[b.pid]; b.transactional && !known {
			open[b.pid] = b.base
		}
	}
	return open
}

// boundary returns the lowest offset at or after offset that is not in the middle of a batch.
func (p *plainLog) boundary(offset int64) int64 {
	for _, b := range p.batches {
		if b.first() < offset && b.last >= offset {
			return b.last + 1
		}
	}
	return offset
}

// lastStableOffset returns the last stable offset, computed from the given batches.
func (p *plainLog) lastStableOffset(batches []plainBatch) int64 {
	stable := p.high
	began := map[int64]int64{}
	for _, b := range batches {
		first, known := began[b.pid]
		switch {
		case b.control:
			if known && b.base >= max(p.high, p.markersReplicatedBelow) {
				stable = min(stable, first)
			}
			delete(began, b.pid)
		case b.transactional && !known:
			began[b.pid] = b.base
		}
	}
	for _, first := range began {
		stable = min(stable, first)
	}
	return min(max(stable, p.start), p.high)
}

// alignLastStableOffset raises p.trusted, marker by marker, until the model's last stable offset
// equals stable, which the real log reports. If no value up to p.trustable achieves that, p.trusted
// stays unchanged.
func (p *plainLog) alignLastStableOffset(stable int64, present []plainBatch) {
	before := p.markersReplicatedBelow
	is := func() bool { return p.lastStableOffset(p.journal) == stable || p.lastStableOffset(present) == stable }
	for _, b := range present {
		if is() {
			return
		}
		if b.control && b.base >= p.markersReplicatedBelow && b.base < p.endAtProducerReload {
			p.markersReplicatedBelow = b.base + 1
		}
	}
	if !is() {
		p.markersReplicatedBelow = before
	}
}

// aborted returns the base offsets of the batches that belong to aborted transactions.
func (p *plainLog) aborted() map[int64]bool {
	out := map[int64]bool{}
	// The journal is scanned backwards. ends says, for each producer, whether the marker seen last
	// was an abort.
	ends := map[int64]bool{}
	for _, b := range slices.Backward(p.journal) {
		switch {
		case b.control:
			ends[b.pid] = b.records[0].aborts
		case b.transactional && ends[b.pid]:
			out[b.base] = true
		}
	}
	return out
}

// lastSequences returns each producer's last sequence number in the given batches.
func lastSequences(batches []plainBatch) map[int64]int32 {
	out := map[int64]int32{}
	for _, b := range batches {
		if b.pid >= 0 && !b.control {
			out[b.pid] = b.lastSeq
		}
	}
	return out
}

// lastRecordPerKey returns the last record of each key, as seen by a read_committed consumer that
// has read up to stable.
func (p *plainLog) lastRecordPerKey(stable int64) map[string]plainRecord {
	out := map[string]plainRecord{}
	aborted := p.aborted()
	for _, b := range p.journal {
		if b.control || b.last >= stable || aborted[b.base] {
			continue
		}
		for _, r := range b.records {
			if !r.keyless {
				out[r.key] = r
			}
		}
	}
	return out
}

// maxTimestampIn is the largest timestamp of the batches with base offsets from..upTo-1; -1 when
// there is none.
func (p *plainLog) maxTimestampIn(from, upTo int64) int64 {
	newest := int64(-1)
	for _, b := range p.batches {
		if b.base >= from && b.base < upTo {
			newest = max(newest, b.newest)
		}
	}
	return newest
}

// cleanable returns the offset up to which a cleaning may read: the base of the segment with the
// first unstable offset, or with records younger than min.compaction.lag.ms. The second result is
// false if there is nothing to clean.
func (p *plainLog) cleanable(segments []segmentInfo, stable, nowMs, lagMs int64) (bound int64, due bool) {
	active := len(segments) - 1
	limit := min(stable, segments[active].base)
	first := segmentOf(segments, p.firstDirty())
	for i := first; i < active && lagMs > 0; i++ {
		newest := p.maxTimestampIn(segments[i].base, segments[i+1].base)
		if newest < 0 {
			newest = segments[i].modified
		}
		if newest > nowMs-lagMs {
			limit = min(limit, segments[i].base)
			break
		}
	}
	last := segmentOf(segments, max(limit, p.firstDirty()))
	for _, s := range segments[first:max(first, last)] {
		due = due || s.size > 0
	}
	return segments[last].base, due
}

// cleaning is the input of a cleaning of the model.
type modelCleaning struct {
	segments  []segmentInfo          // the log's segments; records before the first one are deleted
	untouched int64                  // base offset of the first segment that is not rewritten
	upTo      int64                  // the offset map covers the dirty section up to here
	high      int64                  // the high watermark; the batch or message before it stays
	nowMs     int64                  // the time of the cleaning
	retainMs  int64                  // delete.retention.ms
	isLast    func(plainHeader) bool // reports whether a batch is its producer's last
}

// clean applies cleaning c to the model, removing the records that the real cleaner would remove.
func (p *plainLog) clean(c modelCleaning) {
	aborted, dirty := p.aborted(), p.firstDirty()
	last := map[string]int64{}
	for _, b := range p.batches {
		for _, r := range b.records {
			if !b.control && !aborted[b.base] && !r.keyless && r.offset >= dirty && r.offset < c.upTo {
				last[r.key] = r.offset
			}
		}
	}
	// A tombstone in a legacy message is removed if its segment was last modified at or before
	// horizon.
	horizon := int64(0)
	for _, segment := range c.segments {
		if segment.base < dirty {
			horizon = segment.modified - c.retainMs
		}
	}
	met := map[int64]bool{} // producers with a remaining batch in their current transaction
	var left []plainBatch
	for _, b := range p.batches {
		if b.last < c.segments[0].base || b.base >= c.untouched {
			left = append(left, b)
			continue
		}
		switch {
		case b.control:
			b = b.cleanedMarker(met[b.pid], b.last < dirty, c)
			delete(met, b.pid)
		case b.magic < 2:
			tombstonesGo := c.segments[segmentOf(c.segments, b.last)].modified <= horizon
			b = b.afterCleaning(func(r plainRecord) bool { return r.offset == c.high-1 || p.survives(r, tombstonesGo, last, c) }, c)
		default:
			met[b.pid] = met[b.pid] || b.transactional
			tombstonesGo := b.horizon >= 0 && c.nowMs >= b.horizon
			b = b.afterCleaning(func(r plainRecord) bool { return !aborted[b.base] && p.survives(r, tombstonesGo, last, c) }, c)
		}
		if len(b.records) > 0 || c.isLast(b.plainHeader) || b.magic == 2 && b.last == c.high-1 {
			left = append(left, b)
		}
	}
	// If the offset map filled up, upTo can be inside a batch. The rest of that batch is committed
	// too.
	p.cleanedBelow = max(p.cleanedBelow, p.boundary(c.upTo))
	p.batches, p.dirty = left, c.upTo
}

func (p *plainLog) survives(r plainRecord, tombstonesGo bool, last map[string]int64, c modelCleaning) bool {
	switch {
	case r.offset < p.start:
		return false
	case r.offset >= c.upTo:
		return true
	case r.keyless, r.null && tombstonesGo && r.offset < p.firstDirty():
		return false
	}
	later, known := last[r.key]
	return !known || later <= r.offset
}

// afterCleaning returns what a cleaning leaves of the batch, given which of its records survive.
func (b plainBatch) afterCleaning(survives func(plainRecord) bool, c modelCleaning) plainBatch {
	var stay []plainRecord
	newest, tombstones := int64(math.MinInt64), false
	for _, r := range b.records {
		if survives(r) {
			stay, newest, tombstones = append(stay, r), max(newest, r.ts), tombstones || r.null
		}
	}
	switch {
	case len(stay) == 0:
		b.horizon = -1
	case !b.appendTime:
		b.newest = newest
	}
	b.records = stay
	switch {
	case b.magic < 2 && len(stay) > 0:
		b.base, b.last = stay[len(stay)-1].offset, stay[len(stay)-1].offset
	case b.magic == 2 && tombstones && b.horizon < 0:
		b.horizon = c.nowMs + c.retainMs
	}
	return b
}

// cleanedMarker returns what a cleaning leaves of a marker. met means that a batch of its
// transaction remains. As a tombstone does, it expires only in the part that was clean before.
func (b plainBatch) cleanedMarker(met, wasClean bool, c modelCleaning) plainBatch {
	switch {
	case met || len(b.records) == 0:
	case b.horizon < 0:
		b.horizon = c.nowMs + c.retainMs
	case b.horizon <= c.nowMs && wasClean:
		b.records, b.horizon = nil, -1
	}
	return b
}
