package producerstate

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog/internal/fileformat"
)

func idleProducer(id, timestamp int64) Producer {
	p := NewProducer(id)
	p.Epoch, p.LastTimestamp = 0, timestamp
	p.Add(Batch{LastOffset: id, Timestamp: timestamp})
	return p
}

func TestATableBehavesLikeAMapAndItsViewsDoNotChange(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var s State
	model := map[int64]Producer{}
	views := map[*View][]Producer{}
	for step := range int64(20_000) {
		id := []int64{random.Int64N(3000), 3000 + step, -step}[random.IntN(3)]
		p, known := s.Get(id)
		want, wantKnown := model[id]
		require.True(t, known == wantKnown && p == want, "producer %d", id)
		if !known {
			p = NewProducer(id)
		}
		p.Add(Batch{LastOffset: step})
		p.LastTimestamp = step
		s.table.put(&p)
		model[id] = p

		if step%1500 == 0 {
			x := Expiry{NowMs: step, AfterMs: random.Int64N(6000)}
			s.Expire(x)
			maps.DeleteFunc(model, func(_ int64, p Producer) bool { return step-p.LastTimestamp >= x.AfterMs })
		}
		if step%1100 == 0 {
			view := s.View()
			views[&view] = slices.Collect(view.All())
			require.Len(t, views[&view], len(model))
			require.True(t, slices.IsSortedFunc(views[&view], func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) }))
			recounted := s.table
			recounted.recount()
			require.Equal(t, recounted.bytes(), s.Bytes())
			require.Equal(t, len(model), s.Len())
		}
	}
	for view, want := range views {
		require.True(t, slices.Equal(want, slices.Collect(view.All())))
	}
}

// snapshotOf returns a snapshot with the producers in the given order.
func snapshotOf(producers []Producer) []byte {
	var b tableBuilder
	for i := range producers {
		b.add(&producers[i], int64(len(producers)-1-i))
	}
	return View(b).Snapshot()
}

// heap returns the bytes of live objects, and the bytes that were ever allocated.
func heap() (live, allocated int64) {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc), int64(m.TotalAlloc)
}

const many = 100_000

func TestAnIdleProducerTakesUnder100Bytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for order, idOf := range map[string]func(i int64) int64{
		"ascending":                   func(i int64) int64 { return i },
		"the blocks of three brokers": func(i int64) int64 { return i/3000*3000 + i%3*1000 + i%3000/3 },
		"random":                      func(int64) int64 { return random.Int64() },
	} {
		before, _ := heap()
		var s State
		for i := range int64(many) {
			s.table.put(new(idleProducer(idOf(i), 0)))
		}
		after, _ := heap()
		t.Logf("%s: %d bytes for each producer", order, (after-before)/many)
		require.Equal(t, many, s.Len())
		require.Less(t, after-before, int64(100*many), order)
		require.InEpsilon(t, after-before, s.Bytes(), 0.05, order)
	}
}

// All that is allocated bounds the peak, whenever the collector runs.
func TestLoadingWritingAndExpiringMakeNoCopy(t *testing.T) {
	producers := make([]Producer, many)
	for i, id := range rand.New(rand.NewPCG(1, 2)).Perm(many) { // Kafka does not sort its snapshots
		producers[i] = idleProducer(int64(id), int64(id))
	}
	src := InMemory(snapshotOf(producers))
	var s State
	allocatedBy := func(do func()) int64 {
		_, before := heap()
		do()
		_, after := heap()
		return after - before
	}
	loading := allocatedBy(func() { require.NoError(t, s.Load(src, many, KeepAll)) })
	live := s.Bytes()
	require.Equal(t, many, s.Len())
	require.Less(t, loading, live*11/10)
	require.Less(t, allocatedBy(func() { require.NoError(t, src.Check()) }), live/10)
	require.Less(t, allocatedBy(func() { require.NoError(t, s.View().WriteSnapshot(func([]byte) error { return nil })) }), live/10)

	keepTen := Expiry{NowMs: many, AfterMs: 11}
	full, _ := heap()
	require.Less(t, allocatedBy(func() { s.Expire(keepTen) }), live/10)
	empty, _ := heap()
	require.Equal(t, 10, s.Len())
	require.Greater(t, full-empty, live*95/100, "the memory is freed")

	require.Less(t, allocatedBy(func() { require.NoError(t, s.Load(src, many, keepTen)) }), live/10)
	require.Equal(t, 10, s.Len())
}

func TestLoadKeepsAnExpiredProducerWithAnOpenTransaction(t *testing.T) {
	open := idleProducer(2, 0)
	open.TxnStart = 7
	var s State
	data := snapshotOf([]Producer{idleProducer(3, 91), open, idleProducer(1, 90), idleProducer(3, 91)})
	require.NoError(t, s.Load(InMemory(data), 10, Expiry{NowMs: 100, AfterMs: 10}))
	require.Equal(t, snapshotOf([]Producer{open, idleProducer(3, 91)}), s.View().Snapshot())
	first, _ := s.FirstUnstable()
	require.EqualValues(t, 7, first.Offset)
}

func TestASnapshotIsCheckedAcrossItsPieces(t *testing.T) {
	for _, count := range []int{1, pieceEntries, pieceEntries + 1, 2*pieceEntries + 1} {
		producers := make([]Producer, count)
		for i := range producers {
			producers[i] = idleProducer(int64(i), 5)
		}
		data := snapshotOf(producers)
		require.EqualValues(t, SnapshotBytes(count), len(data))
		require.Equal(t, crc32.Checksum(data[snapshotDataOffset:], fileformat.Castagnoli), binary.BigEndian.Uint32(data[snapshotCRCOffset:]))
		var s State
		require.NoError(t, s.Load(InMemory(data), 1, KeepAll))
		require.Equal(t, data, s.View().Snapshot())

		require.ErrorContains(t, s.Load(InMemory(data[:len(data)-1]), 2, KeepAll), "announced")
		data[len(data)-1]++
		require.ErrorContains(t, s.Load(InMemory(data), 2, KeepAll), "crc")
		require.EqualValues(t, 1, s.End, "the state is unchanged")
	}
}
