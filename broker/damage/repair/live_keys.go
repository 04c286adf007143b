package repair

import (
	"crypto/sha256"
	"sort"

	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// maxKeys bounds the memory of a comparison. A lost segment shows in its first keys.
const maxKeys = 1 << 17

// liveKeys decides, without I/O, whether the offset gaps of a compacted log hide a loss. Another
// replica may have records there just because it is less compacted. They show a loss only if no
// cleaner could have removed them: the latest value of a key that this log lacks, or the tombstone
// of a value that it still has.
//
// It is given the other replica's records in order, and then, if keys are left, this log's.
type liveKeys struct {
	gaps []commitlog.OffsetRange
	keys map[[sha256.Size]byte]*liveKey
	open map[int64][]*liveKey // by producer id: the keys of transactions without a marker yet
}

// liveKey is a key whose last record in the other replica is in a gap.
type liveKey struct {
	offset    int64
	tombstone bool
	committed bool
	lacking   bool // by the records of this log so far
}

func newLiveKeys(gaps []commitlog.OffsetRange) *liveKeys {
	return &liveKeys{gaps: gaps, keys: map[[sha256.Size]byte]*liveKey{}, open: map[int64][]*liveKey{}}
}

// gapFrom returns the index of the first gap that ends above offset.
func (k *liveKeys) gapFrom(offset int64) int {
	return sort.Search(len(k.gaps), func(i int) bool { return k.gaps[i].To > offset })
}

// skipFrom returns the first offset, at or after offset, at which the other replica's records
// matter, or false if there is none.
func (k *liveKeys) skipFrom(offset int64) (int64, bool) {
	if len(k.keys) > 0 {
		return offset, true
	}
	if i := k.gapFrom(offset); i < len(k.gaps) {
		return max(offset, k.gaps[i].From), true
	}
	return 0, false
}

// theirs takes a record of the other replica. b is nil for a message of format v0 or v1.
func (k *liveKeys) theirs(b record.Batch, r record.Record) {
	if b != nil && b.IsControl() {
		marker, ok, _ := record.ParseEndTxnMarker(r)
		for _, key := range k.open[b.ProducerID()] {
			key.committed = ok && marker.Type == record.Commit
		}
		delete(k.open, b.ProducerID())
		return
	}
	hash := sha256.Sum256(r.Key)
	delete(k.keys, hash)
	if i := k.gapFrom(r.Offset); r.Key == nil || i == len(k.gaps) || !k.gaps[i].Has(r.Offset) || len(k.keys) >= maxKeys {
		return
	}
	key := &liveKey{offset: r.Offset, tombstone: r.Value == nil, lacking: r.Value != nil, committed: b == nil || !b.IsTransactional()}
	if k.keys[hash] = key; !key.committed {
		k.open[b.ProducerID()] = append(k.open[b.ProducerID()], key)
	}
}

// own takes a record of this log.
func (k *liveKeys) own(b record.Batch, r record.Record) {
	key := k.keys[sha256.Sum256(r.Key)]
	switch {
	case key == nil || b != nil && b.IsControl():
	case r.Offset >= key.offset:
		key.lacking = false
	case key.tombstone:
		key.lacking = r.Value != nil
	}
}

// lost returns the gaps that hide a loss at or above the log start offset.
func (k *liveKeys) lost(start int64) (gaps []commitlog.OffsetRange) {
	hides := make([]bool, len(k.gaps))
	for _, key := range k.keys {
		if key.committed && key.lacking && key.offset >= start {
			hides[k.gapFrom(key.offset)] = true
		}
	}
	for i, gap := range k.gaps {
		if hides[i] {
			gaps = append(gaps, gap)
		}
	}
	return gaps
}
