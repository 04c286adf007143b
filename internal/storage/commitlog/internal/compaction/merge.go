package compaction

import (
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// Merger combines two replicas' versions of a batch, which their cleaners may have compacted
// differently. It keeps the values that both have: one that a cleaner has removed is obsolete, and
// that cleaner may have dropped its tombstone too. It keeps the tombstones and markers that either
// has.
type Merger struct{ Retainer record.Retainer }

// Merge returns what is kept of an entry, or nil. own or theirs is nil if that replica's cleaner has
// removed the entry. ownIsSafe means that this replica has no damage after the entry: it then has
// the tombstones of own's values, which need not depend on the other replica being whole. The result
// is valid until the next call.
func (m *Merger) Merge(own, theirs []byte, ownIsSafe bool) ([]byte, error) {
	if ownIsSafe && own != nil && !isWrapper(own) && (theirs == nil || count(own) > count(theirs)) {
		return own, nil
	}
	larger, smaller := own, theirs
	if own == nil || theirs != nil && count(theirs) >= count(own) {
		larger, smaller = theirs, own
		if own != nil && count(theirs) == count(own) {
			return theirs, nil
		}
	}
	if int8(larger[16]) != 2 {
		// A compressed message loses its last offset in compaction, so two versions cannot be paired.
		if isWrapper(larger) {
			return theirs, nil
		}
		if record.Message(larger).Value() == nil {
			return larger, nil
		}
		return nil, nil
	}
	b := record.Batch(larger)
	if b.IsControl() || b.Count() == 0 {
		return b, nil
	}
	shared := map[int64]bool{}
	if smaller != nil {
		err := fileformat.EachRecord(smaller, m.Retainer.Limits, func(r record.Record) bool {
			shared[r.Offset] = true
			return true
		})
		if err != nil {
			return nil, err
		}
	}
	kept, _, err := m.Retainer.Retain(b, func(run []record.Keyed, keep []bool) {
		for i, k := range run {
			keep[i] = k.Tombstone || shared[k.Offset]
		}
	})
	if kept == nil {
		return smaller, err // it may be the empty batch that keeps a producer's sequence number
	}
	return kept, err
}

func count(whole []byte) int32 {
	if int8(whole[16]) != 2 {
		return 1
	}
	return record.Batch(whole).Count()
}

func isWrapper(whole []byte) bool { return int8(whole[16]) != 2 && record.Message(whole).Codec() != 0 }
