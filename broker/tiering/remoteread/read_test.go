package remoteread

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

func from(all []record.Batch, offset int64) []record.Batch {
	return all[slices.IndexFunc(all, func(b record.Batch) bool { return b.LastOffset() >= offset }):]
}

func TestEveryOffsetIsReadAsWritten(t *testing.T) {
	for name, c := range map[string]struct {
		value    int
		interval int32
		chunk    int64
	}{"small batches": {20, 200, 0}, "batches above the block size": {2500, 200, 0}, "no index": {200, 1 << 30, 0}, "chunks": {100, 200, 3000}} {
		t.Run(name, func(t *testing.T) {
			all := history(1, 0, 0, 130, c.value, false)
			n := tieredLeader(t, all, 40, func(r *Config, l *commitlog.Config) {
				r.CacheBytes, r.ChunkBytes, l.IndexInterval = 24000, c.chunk, c.interval
			})
			end := n.log.LocalStartOffset()
			for i := range end {
				offset := (end - 1 + i*997) % end
				r, got := n.fetch(request(offset, int32(1+i*37%3000)))
				require.NoError(t, r.Err)
				require.NotEmpty(t, got)
				require.Equal(t, from(all, offset)[:len(got)], got)
				require.True(t, len(got) == 1 || r.Records.Length <= 1+i*37%3000)
				require.Zero(t, r.LogStartOffset)
				n.pass(leaseTime)
			}
		})
	}
}

func TestGapsFromCompactionAreSkipped(t *testing.T) {
	all := history(1, 0, 0, 130, 100, false)
	n := tieredLeader(t, all, 40, func(_ *Config, l *commitlog.Config) { l.IndexInterval = 1 << 30 })
	for _, s := range n.store.segments { // remove the second and the last batch
		first, last := from(all, s.Base), from(all, s.End-1)[0]
		s.data = slices.Delete(s.data[:len(s.data)-len(last)], len(first[0]), len(first[0])+len(first[1]))
		s.Size = int64(len(s.data))
	}
	var got []record.Batch
	for offset := int64(0); offset < n.log.EndOffset(); offset = got[len(got)-1].NextOffset() {
		more, err := n.poll(offset)
		require.NoError(t, err)
		got = append(got, more...)
	}
	require.Len(t, got, len(all)-2*len(n.store.segments))
}

// abortedIn returns the aborted transactions that have a batch in [from, upTo).
func abortedIn(all []record.Batch, from, upTo int64) (found []commitlog.AbortedTxn) {
	open := map[int64]int64{}
	for _, b := range all {
		first, isOpen := open[b.ProducerID()]
		if !b.IsControl() {
			if !isOpen {
				open[b.ProducerID()] = b.BaseOffset()
			}
			continue
		}
		delete(open, b.ProducerID())
		for r := range b.Records(record.Limits{}) {
			if m, _, _ := record.ParseEndTxnMarker(r); m.Type == record.Abort && first < upTo && b.BaseOffset() >= from {
				found = append(found, commitlog.AbortedTxn{ProducerID: b.ProducerID(), FirstOffset: first})
			}
		}
	}
	return found
}

func TestAbortedTransactionsAreFoundInRemoteAndLocalSegments(t *testing.T) {
	for _, snapshots := range []bool{true, false} {
		all := history(2, 0, 0, 200, 30, true)
		n := tieredLeader(t, all, 7, nil)
		for _, s := range n.store.segments {
			if !snapshots {
				s.indexes[ProducerSnapshot] = nil
			}
		}
		for offset := range n.log.LocalStartOffset() {
			req := request(offset, 300)
			req.ReadCommitted = true
			r, got := n.fetch(req)
			require.NoError(t, r.Err)
			require.NotNil(t, r.Aborted)
			require.ElementsMatch(t, abortedIn(all, offset, got[len(got)-1].NextOffset()), r.Aborted, "offset %d", offset)
			if offset == 0 && snapshots {
				require.Less(t, n.store.txnsReads.Load(), int64(len(n.store.segments)/2))
			}
		}
	}
}

func TestACorruptByteIsNeverServedAndNoBatchIsSkipped(t *testing.T) {
	all := history(3, 0, 4, 45, 60, false)
	n := tieredLeader(t, all, 40, nil)
	s, pos := n.store.segments[0], 0
	for _, victim := range all[:40] {
		for _, flip := range [][2]int{{7, 1}, {7, 2}, {6, 1}, {11, 1}, {8, 64}, {15, 1}, {16, 2}, {26, 1}, {len(victim) - 1, 1}} {
			s.data[pos+flip[0]] ^= byte(flip[1])
			for _, offset := range []int64{0, victim.LastOffset()} {
				s.ID[2]++ // bypasses the cache
				s.ID[3] = byte(victim.BaseOffset())
				for {
					got, err := n.poll(offset)
					if err != nil {
						require.ErrorIs(t, err, kerr.ReplicaNotAvailable)
						break
					}
					require.Equal(t, from(all, offset)[:len(got)], got, "batch %d, flip %v", victim.BaseOffset(), flip)
					offset = got[len(got)-1].NextOffset()
				}
			}
			s.data[pos+flip[0]] ^= byte(flip[1])
		}
		pos += len(victim)
	}
}

func TestRemotePartitionsNeverDelayLocalOnes(t *testing.T) {
	all := history(1, 0, 0, 50, 100, false)
	n := tieredLeader(t, all, 40, nil)
	produce := func() {
		n.m.Produce(&partition.ProduceRequest{Acks: 1, Version: 9, Partitions: []partition.ProducePartition{
			{Topic: "local", Records: slices.Clone(all[0])},
		}}, func(r []partition.ProduceResult) { require.NoError(t, r[0].Err) })
	}
	both := func() *partition.FetchRequest {
		req := request(0, 1000)
		req.MaxWait, req.Partitions = time.Hour, append(req.Partitions, req.Partitions[0])
		req.Partitions[1].Topic = "local"
		return req
	}
	waiting := n.start(both())
	require.Empty(t, waiting)
	produce()
	for _, done := range []chan []partition.FetchResult{waiting, n.start(both())} {
		require.Len(t, done, 1)
		r := <-done
		require.NoError(t, r[0].Err)
		require.Empty(t, batchesOf(t, r[0]))
		require.Len(t, batchesOf(t, r[1]), 1)
	}
}

func TestADownloadWakesAFetchInASession(t *testing.T) {
	n := tieredLeader(t, history(1, 0, 0, 50, 100, false), 40, nil)
	var session partition.Session
	defer session.Close()
	req := request(0, 1000)
	session.Add(req.Partitions[0])
	req.Session, req.Partitions = session.Begin(false, nil)
	_, got := n.fetch(req)
	require.NotEmpty(t, got)
}

func TestWhileTheStoreIsDownAFetchWaitsAndGetsARetriableError(t *testing.T) {
	n := tieredLeader(t, history(1, 0, 0, 50, 100, false), 40, nil)
	n.store.down.Store(true)
	_, err := n.poll(0)
	require.ErrorIs(t, err, kerr.ReplicaNotAvailable)

	req := request(0, 1000)
	req.MaxWait = time.Hour
	done := n.start(req)
	n.settle()
	require.Empty(t, done, "an immediate error would make the client spin")
	n.store.down.Store(false)
	n.pass(retryBackoff)
	n.fetch(request(0, 1000))
	require.Len(t, done, 1)
	require.NotEmpty(t, batchesOf(t, (<-done)[0]))
}

func TestOffsetsBelowTheStartAndFetchesOfReplicas(t *testing.T) {
	n := tieredLeader(t, history(1, 0, 0, 50, 100, false), 40, nil)
	tp := topicref.TopicPartition{Topic: "t"}
	n.m.DeleteRecords(map[topicref.TopicPartition]int64{tp: 10}, time.Hour, func(r map[topicref.TopicPartition]partition.DeleteRecordsResult) {
		require.Equal(t, partition.DeleteRecordsResult{LowWatermark: 10}, r[tp])
	})
	_, err := n.poll(9)
	require.ErrorIs(t, err, kerr.OffsetOutOfRange)
	_, err = n.poll(10)
	require.NoError(t, err)
	for _, replica := range []int32{2, partition.DebuggingConsumer} {
		req := request(10, 1000)
		req.ReplicaID = replica
		r, _ := n.fetch(req)
		require.ErrorIs(t, r.Err, kerr.OffsetMovedToTieredStorage)
		require.EqualValues(t, 10, r.LogStartOffset)
	}
	old := request(10, 30)
	old.Version = 2
	r, _ := n.fetch(old)
	require.EqualValues(t, 30, r.Records.Length)
}

func TestTheQuotaHoldsBackDownloads(t *testing.T) {
	n := tieredLeader(t, history(1, 0, 0, 400, 100, false), 390, nil)
	n.r.SetMaxWait(0)
	n.r.SetRate(2000)
	var offset, bytes int64
	for range 200 {
		if r, got := n.fetch(request(offset, 1<<20)); len(got) > 0 {
			offset, bytes = got[len(got)-1].NextOffset(), bytes+r.Records.Length
		}
		n.pass(100 * time.Millisecond)
	}
	require.InDelta(t, 40000, bytes, 9000)
}

func TestStalledClientsDoNotStopOtherReads(t *testing.T) {
	all := history(1, 0, 0, 200, 100, false)
	n := tieredLeader(t, all, 190, func(r *Config, _ *commitlog.Config) { r.CacheBytes = 2100 })
	var stalled []partition.FetchResult
	for _, offset := range []int64{0, 100} {
		done := n.start(request(offset, 1))
		n.settle()
		stalled = append(stalled, (<-done)[0])
	}
	n.pass(stallTime)
	_, got := n.fetch(request(200, 1))
	require.Equal(t, from(all, 200)[:1], got)
	require.Equal(t, all[:1], batchesOf(t, stalled[0]))
	require.Equal(t, from(all, 100)[:1], batchesOf(t, stalled[1]))
	require.Zero(t, n.r.stalled)

	held := n.r.used
	require.Positive(t, held)
	n.r.cfg.Freed = func(bytes int64) { held -= bytes }
	n.pass(2 * idleTime)
	n.r.housekeep()
	require.Zero(t, n.r.used+n.r.indexBytes)
	require.Zero(t, held)
}

func TestALookupThatHangsStillEndsAtItsTimeout(t *testing.T) {
	r, hang, done := New(Config{Now: time.Now}), make(chan struct{}), make(chan error, 2)
	run(r, &r.lookups, time.Millisecond, func(context.Context) (int, error) {
		<-hang
		return 1, nil
	}, func(_ int, err error) { done <- err })
	require.ErrorIs(t, <-done, context.DeadlineExceeded)
	close(hang)
	r.Close()
	require.Empty(t, done)
}

func TestALostFirstSnapshotIsRestoredFromRemoteStorage(t *testing.T) {
	n := tieredLeader(t, history(1, 0, 0, 100, 100, true), 45, nil)
	base := n.log.LocalStartOffset()
	path := fmt.Sprintf("%s/%020d.snapshot", n.log.Dir(), base)
	require.NoError(t, n.disk.Remove(path))
	_, lost := n.log.LacksFirstSnapshot()
	require.True(t, lost)
	n.m.Partition("t", 0).RestoreFirstSnapshot(n.log, func(err error) { require.NoError(t, err) })
	n.settle()
	_, lost = n.log.LacksFirstSnapshot()
	require.False(t, lost)
	want := n.store.segments[len(n.store.segments)-1].indexes[ProducerSnapshot]
	info, err := n.disk.Stat(path)
	require.NoError(t, err)
	require.EqualValues(t, len(want), info.Size())
}

// Each reader has a segment of its own, and the cache has room for a tenth of them.
func TestManyReadersTakeTurnsWithoutDownloadingTwice(t *testing.T) {
	const readers, cacheBytes = 200, 20_000
	all := history(1, 0, 0, readers*25+1, 100, false)
	n := tieredLeader(t, all, 25, func(r *Config, _ *commitlog.Config) { r.CacheBytes, r.Go = cacheBytes, nil })
	var wg sync.WaitGroup
	var total int64
	for _, s := range n.store.segments {
		total += s.Size
		wg.Go(func() {
			for offset := s.Base; offset < s.End; {
				got := batchesOf(t, (<-n.start(request(offset, 400)))[0])
				if !assert.NotEmpty(t, got) || !assert.Equal(t, from(all, offset)[:len(got)], got) {
					return
				}
				offset = got[len(got)-1].NextOffset()
				assert.LessOrEqual(t, n.r.Stats().CachedBytes, int64(2*cacheBytes))
			}
		})
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	// Read-ahead into a segment whose reader has finished is freed only by the clock.
	for downloaded := int64(-1); ; downloaded = n.store.bytes.Load() {
		select {
		case <-done:
			require.Less(t, n.store.bytes.Load(), total*3/2)
			return
		case <-time.After(time.Second):
			if downloaded == n.store.bytes.Load() {
				n.pass(leaseTime)
			}
		}
	}
}

// The clock stands still, so no lease expires. Each read takes one batch of a block.
func TestAConsumerThatSeeksDoesNotWaitForTheBlocksThatItHasLeft(t *testing.T) {
	const segments, cacheBytes = 100, 20_000
	all := history(1, 0, 0, segments*25+1, 100, false)
	n := tieredLeader(t, all, 25, func(r *Config, _ *commitlog.Config) { r.CacheBytes = cacheBytes })
	read := func(connection uint64, offset int64) record.Batch {
		req := request(offset, 1)
		req.Connection = connection
		_, got := n.fetch(req)
		require.Equal(t, from(all, offset)[:1], got)
		return got[0]
	}
	const steady, seeking = 1, 2
	position := read(steady, 0).NextOffset()
	for _, s := range slices.Backward(n.store.segments[1:]) {
		read(seeking, s.Base)
	}
	require.Greater(t, n.store.bytes.Load(), int64(3*cacheBytes))

	n.store.down.Store(true)
	read(steady, position) // its block has kept its lease
}

func BenchmarkBacklog(b *testing.B) {
	for _, value := range []int{1 << 10, 300 << 10} {
		b.Run(fmt.Sprint(value), func(b *testing.B) {
			count := 100 << 20 / value
			n := tieredLeader(b, history(1, 0, 0, count+1, value, false), count/2, func(r *Config, _ *commitlog.Config) {
				r.CacheBytes, r.BlockBytes, r.Go = 64<<20, 0, nil
			})
			b.SetBytes(n.store.segments[0].Size + n.store.segments[1].Size)
			b.ReportAllocs()
			for b.Loop() {
				for offset := int64(0); offset < n.log.LocalStartOffset(); {
					r := (<-n.start(request(offset, 1<<20)))[0].Records
					p := r.File.(pieces)
					for rest := p[len(p)-1]; len(rest) > 0; rest = rest[len(firstEntry(rest)):] {
						offset = firstEntry(rest).LastOffset() + 1
					}
					r.Release()
				}
			}
		})
	}
}
