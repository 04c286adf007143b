package simulation

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// entry is one record of a replica.
type entry struct {
	offset    int64
	epoch     int32
	key       string
	value     string // for a tombstone of tableTopic, its header
	tombstone bool
	// control is set for a transaction marker.
	control bool
	by      writer
}

// equals is ==, but faster: that calls a function for each part of the struct.
func (e *entry) equals(o *entry) bool {
	return e.offset == o.offset && e.epoch == o.epoch && e.tombstone == o.tombstone && e.control == o.control && e.by == o.by &&
		e.key == o.key && e.value == o.value
}

// writer is the producer of a batch, with the producer's state after that batch.
type writer struct {
	id            int64
	epoch         int16
	lastSequence  int32
	inTransaction bool
}

// logCache caches a log as it was last read. An inspection decodes only the bytes that changed, and
// checks immutable properties once per record.
type logCache struct {
	chunks  []readChunk
	entries []entry
	checked checkProgress
	// appendedOnly is set while the log's files have only grown since it was last read.
	appendedOnly bool
	texts        texts
}

// texts has one copy of each key and value of a run. Equal entries of two replicas then share their
// strings, and comparing them reads no bytes.
type texts map[string]string

func (t texts) intern(s string) string {
	if first, known := t[s]; known {
		return first
	}
	t[s] = s
	return s
}

// readChunk is the result of one Log.Read.
type readChunk struct {
	from, next int64
	raw        []byte
	entries    int // number of entries in the log up to the end of this piece
}

// checkProgress counts how many leading entries of a log have passed each invariant check. The
// counts are reset when an entry changes or the topic is recreated.
type checkProgress struct {
	of   *history
	sent int
	once int
	// offsets maps each value from an idempotent producer to its offset, for the entries that the
	// duplicate check has covered (the field once counts them).
	offsets   map[string]int64
	committed int // entries that match the history's committed values
	dropCount int // the value of history.forgets when committed was counted
}

// progress returns how many leading entries of the log have passed each check against h. The counts
// restart if h is not the history last used.
func (r *logCache) progress(h *history) *checkProgress {
	c := &r.checked
	if c.of != h {
		*c = checkProgress{of: h, offsets: map[string]int64{}}
	}
	if c.dropCount != h.dropCount {
		c.committed, c.dropCount = 0, h.dropCount
	}
	return c
}

// keepFirstChunks drops all but the first n pieces.
func (r *logCache) keepFirstChunks(n int) {
	if n == len(r.chunks) {
		return
	}
	entries := 0
	if n > 0 {
		entries = r.chunks[n-1].entries
	}
	r.chunks, r.entries, r.checked = r.chunks[:n], r.entries[:entries], checkProgress{}
}

// storeChunk stores the bytes in raw, which were read starting at the offset from, as piece number
// i. It returns the offset to read next.
func (r *logCache) storeChunk(i int, from int64, raw []byte) (next int64, err error) {
	if i < len(r.chunks) && r.chunks[i].from == from && bytes.HasPrefix(raw, r.chunks[i].raw) {
		if len(raw) == len(r.chunks[i].raw) {
			return r.chunks[i].next, nil
		}
		r.keepFirstChunks(i + 1)
	} else {
		r.keepFirstChunks(i)
		r.chunks = append(r.chunks, readChunk{from: from, next: from})
	}
	return r.extend(raw[len(r.chunks[i].raw):])
}

// extend adds bytes to the last piece, and returns the offset to read next.
func (r *logCache) extend(added []byte) (next int64, err error) {
	p, before := &r.chunks[len(r.chunks)-1], len(r.entries)
	r.entries, p.next, err = appendEntries(r.entries, added, p.next)
	for i := before; i < len(r.entries); i++ {
		e := &r.entries[i]
		e.key, e.value = r.texts.intern(e.key), r.texts.intern(e.value)
	}
	p.raw, p.entries = append(p.raw, added...), len(r.entries)
	if err != nil {
		p.from = -1 // no later read matches this piece, so it is decoded again and fails again
	}
	return p.next, err
}

// noteDiskChanges marks the logs whose files were truncated, replaced or removed since the last
// call, so that they are read again from the start.
func (b *broker) noteDiskChanges() {
	for _, op := range b.n.disk.History(b.seenDiskOps) {
		b.seenDiskOps++
		if op.Kind != vfstest.OpTruncate && op.Kind != vfstest.OpRename && op.Kind != vfstest.OpRemove {
			continue
		}
		for log, r := range b.logCaches {
			r.appendedOnly = r.appendedOnly && !strings.HasPrefix(op.Name, log.Dir())
		}
	}
}

// read returns all records of one of the broker's logs. The result is valid until it is read again.
// If the log's files have only grown, it reads just the new records, except in the periodic
// inspection.
func (b *broker) read(log *commitlog.Log) (*logCache, error) {
	r := b.logCaches[log]
	if r == nil {
		r = &logCache{texts: b.n.s.texts}
		b.logCaches[log] = r
	}
	s, pieces := b.n.s, 0
	defer func() { r.keepFirstChunks(pieces) }()
	b.noteDiskChanges()
	at, local, end := s.firstRequired(log), log.LocalStartOffset(), log.EndOffset()
	continues := r.appendedOnly && !s.rereads && !b.n.filesWereDamaged &&
		len(r.chunks) > 0 && r.chunks[0].from == at && r.chunks[len(r.chunks)-1].next <= end
	if continues {
		pieces, at = len(r.chunks), r.chunks[len(r.chunks)-1].next
	}
	r.appendedOnly = false
	for at < local {
		batches, err := b.readRemote(log, at)
		if err != nil {
			return r, err
		}
		at, err = r.storeChunk(pieces, at, batches)
		if pieces++; err != nil {
			return r, err
		}
	}
	for at < end {
		got, err := log.Read(at, commitlog.ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: end})
		if err != nil {
			return r, err
		}
		if got.Bytes == 0 && s.isCompacted(log.TP().Topic) {
			break // keyModel decides whether the remaining offsets may be missing
		}
		if got.Bytes == 0 {
			return r, fmt.Errorf("nothing at offset %d of a log that ends at %d", at, end)
		}
		s.scratch = slices.Grow(s.scratch[:0], int(got.Range.Length))[:got.Range.Length]
		err = got.Range.ReadInto(s.scratch)
		got.Range.Release()
		if err != nil {
			return r, err
		}
		before := at
		if continues && got.Range.Offset > 0 { // the last piece's segment has grown
			at, err = r.extend(s.scratch)
		} else {
			at, err = r.storeChunk(pieces, at, s.scratch)
			pieces++
		}
		if err != nil {
			return r, err
		}
		if at == before {
			return r, fmt.Errorf("nothing at offset %d of a log that ends at %d", at, end)
		}
	}
	r.appendedOnly = true
	return r, nil
}

// appendEntries appends the records of the batches in buf that are at or after offset from.
func appendEntries(out []entry, buf []byte, from int64) ([]entry, int64, error) {
	for len(buf) > 0 {
		b, rest, err := record.Next(buf)
		if err != nil {
			return out, from, err
		}
		by := writer{b.ProducerID(), b.ProducerEpoch(), b.LastSequence(), b.IsTransactional() && !b.IsControl()}
		for r, err := range b.Records(record.Limits{MaxDecompressed: 1 << 20}) {
			if err != nil {
				return out, from, err
			}
			if r.Offset < from {
				continue
			}
			e := entry{r.Offset, b.PartitionLeaderEpoch(), string(r.Key), string(r.Value), r.Value == nil, b.IsControl(), by}
			if e.tombstone && len(r.Headers) > 0 {
				e.value = string(r.Headers[0].Value)
			}
			out = append(out, e)
		}
		from, buf = max(from, b.LastOffset()+1), rest
	}
	return out, from, nil
}
