package compaction

import (
	"hash/maphash"
	"math"
	"math/bits"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// DefaultLoadFactor is the default of log.cleaner.io.buffer.load.factor.
const DefaultLoadFactor = 0.9

// OffsetMapEntryBytes is the memory of one key in an OffsetMap: 24 bytes, as Kafka counts
// log.cleaner.dedupe.buffer.size.
const OffsetMapEntryBytes = 24

// OffsetMap maps each key to its last offset in bounded memory, by storing a 128-bit hash instead
// of the key. A collision would lose one key's record; with ten million keys its probability is 1
// in 10^24. The hash has secret random seeds, so a client cannot construct a collision.
//
// It uses open addressing with linear probing.
type OffsetMap struct {
	slots []offsetSlot
	used  int
	limit int // maximum number of keys
	seeds [2]maphash.Seed
	// Latest is the last offset that the map covers.
	Latest int64
}

type offsetSlot struct {
	keyHash
	next int64 // the key's last offset plus one; 0 in a free slot
}

// NewOffsetMap returns a map that uses at most bytes of memory, and no more than the given number
// of records needs. load is the load factor. The map holds at least one key.
func NewOffsetMap(bytes int64, load float64, records int64) *OffsetMap {
	if math.IsNaN(load) {
		load = DefaultLoadFactor
	}
	// Cap the size at 2 GiB, as Kafka does. records is computed from an offset range, so for a log
	// with large offset gaps it is too high to limit the size.
	bytes = min(bytes, math.MaxInt32)
	load = min(max(load, 0.01), 1)
	slots := max(bytes/OffsetMapEntryBytes, 2)
	if need := float64(records)/load + 2; need < float64(slots) {
		slots = int64(need)
	}
	limit := max(int(float64(slots)*load), 1)
	return &OffsetMap{
		slots: make([]offsetSlot, slots), limit: min(limit, int(slots)-1), Latest: fileformat.NoOffset,
		seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()},
	}
}

// keyHash represents a key in the map.
type keyHash struct{ a, b uint64 }

func (m *OffsetMap) hash(key []byte) keyHash {
	return keyHash{maphash.Bytes(m.seeds[0], key), maphash.Bytes(m.seeds[1], key)}
}

// hashRun appends the hashes of the records' keys to dst and prefetches their slots. In a map of
// this size each lookup is a cache miss, but the CPU overlaps independent loads.
func (m *OffsetMap) hashRun(dst []keyHash, run []record.Keyed) []keyHash {
	for i := range run {
		dst = append(dst, m.hash(run[i].Key))
	}
	m.prefetchSlots(dst)
	return dst
}

// prefetchSlots loads the first slot of each hash. It returns a value and is not inlined, so that
// the compiler keeps the loads.
//
//go:noinline
func (m *OffsetMap) prefetchSlots(hashes []keyHash) (sum int64) {
	for _, h := range hashes {
		sum += m.slots[m.firstSlotIndex(h)].next
	}
	return sum
}

// firstSlotIndex is the index of the slot at which the search for a key begins.
func (m *OffsetMap) firstSlotIndex(h keyHash) uint64 {
	i, _ := bits.Mul64(h.a, uint64(len(m.slots)))
	return i
}

// slot returns the key's slot, or the free slot where it would go. At least one slot is always
// free.
func (m *OffsetMap) slot(h keyHash) *offsetSlot {
	i := m.firstSlotIndex(h)
	for {
		s := &m.slots[i]
		if s.next == 0 || s.keyHash == h {
			return s
		}
		i++
		if i == uint64(len(m.slots)) {
			i = 0
		}
	}
}

// put records the offset of a key. It returns false if the map is full.
func (m *OffsetMap) put(h keyHash, offset int64) bool {
	if m.used >= m.limit {
		return false
	}
	s := m.slot(h)
	if s.next == 0 {
		m.used++
	}
	*s = offsetSlot{h, offset + 1}
	m.Latest = offset
	return true
}

// get returns the last offset of a key, fileformat.NoOffset when it is not in the map.
func (m *OffsetMap) get(h keyHash) int64 { return m.slot(h).next - 1 }
