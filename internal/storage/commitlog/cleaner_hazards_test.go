package commitlog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/compaction"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

// appendRepeatedKeys fills a log with several sealed segments that repeat a few keys.
func appendRepeatedKeys(t *testing.T, l *Log, ts int64, batches int) {
	for i := range batches {
		appendKeyed(t, l, record.BuilderOptions{}, ts, keyedRecord{key: fmt.Sprint("k", i%7), value: fmt.Sprintf("%0100d", i)})
	}
}

// prepareNextCleanPass returns the log that the cleaner would clean now, with a pass prepared for
// it.
func prepareNextCleanPass(t *testing.T, m *testManager) (*Log, *cleanedLog) {
	l, scope := m.cleaner.choose(m.clock.at.UnixMilli())
	require.NotNil(t, l)
	require.NoError(t, l.flushSealed())
	return l, newCleaning(l, scope, m.clock.at.UnixMilli(), 1<<16, func(int64) error { return nil })
}

func TestH10TruncationAndDeletionDoNotWaitForTheCleaner(t *testing.T) {
	for name, cut := range map[string]func(m *testManager, l *Log) error{
		"truncated":  func(m *testManager, l *Log) error { return l.TruncateTo(l.segmentList()[1].Base) },
		"begun anew": func(m *testManager, l *Log) error { return l.TruncateFullyAndStartAt(5, -1) },
		"deleted":    func(m *testManager, l *Log) error { return m.Delete(l.TP()) },
		"start moved": func(m *testManager, l *Log) error {
			if _, err := l.AdvanceStartOffset(l.segmentList()[2].Base, "test"); err != nil {
				return err
			}
			return l.applyRetention(m.clock.at.UnixMilli())
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := openManager(t, vfstest.NewCrashFS(), compactedConfig(), newClock(), "/data")
			appendRepeatedKeys(t, m.log(), m.clock.at.UnixMilli(), 80)
			l, p := prepareNextCleanPass(t, m)
			if name == "truncated" {
				l.SetHighWatermark(0)
			}
			cutNow := false
			p.pass.Pace = func(int64) error {
				if !cutNow {
					cutNow = true
					return cut(m, l)
				}
				return nil
			}
			require.ErrorIs(t, p.run(1<<20, 0.9), errLogChanged)
			if name == "deleted" {
				return
			}
			names, err := l.fileNames()
			require.NoError(t, err)
			for _, n := range names {
				require.NotContains(t, n, fileformat.CleanedSuffix)
				require.NotContains(t, n, fileformat.SwapSuffix)
			}
			// The aborted cleaning is not resumed: the next one starts from the log as it is now.
			m.cleaner.mu.Lock()
			l.cleaning.busy = false
			m.cleaner.mu.Unlock()
			appendRepeatedKeys(t, l, m.clock.at.UnixMilli(), 80)
			require.True(t, m.cleanOnce())
			require.NoError(t, l.CleanerError())
			require.NoError(t, l.Err())
			values, _ := survivingRecords(t, l)
			require.Len(t, values, 7)
		})
	}
}

func TestAnUncleanablePartitionDoesNotStopTheCleaningOfOthers(t *testing.T) {
	dir := t.TempDir()
	m := openManager(t, vfs.OS, compactedConfig(), newClock(), dir)
	bad := m.log()
	good, err := m.GetOrCreate(topicref.TopicPartition{Topic: "topic", Partition: 1}, topicref.TopicID{}, false)
	require.NoError(t, err)
	appendRepeatedKeys(t, bad, m.clock.at.UnixMilli(), 80)
	appendRepeatedKeys(t, good, m.clock.at.UnixMilli(), 80)
	require.NoError(t, bad.Flush())
	path := filepath.Join(bad.Dir(), fileformat.FileName(0, fileformat.LogSuffix))
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	// A batch with a good CRC but undecodable records cannot be repaired: every replica has the
	// same bytes.
	first, _, err := record.Next(data)
	require.NoError(t, err)
	first[record.HeaderSize] = 0x7e
	binary.BigEndian.PutUint32(first[17:], crc32.Checksum(first[21:], fileformat.Castagnoli))
	require.NoError(t, os.WriteFile(path, data, 0o644))
	for m.cleanOnce() {
	}
	require.Error(t, bad.CleanerError())
	require.Contains(t, bad.CleanerError().Error(), path, "it says where the damage is")
	require.NoError(t, bad.Err(), "the log is served as before")
	require.NoError(t, good.CleanerError())
	require.Positive(t, good.cleanerCheckpoint.Load())
	require.Equal(t, 1, m.CleanerStats().SetAside)
	after, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, data, after)
}

func TestH48SegmentsAreNotMergedIfTheirRelativeOffsetsWouldOverflow(t *testing.T) {
	m := openManager(t, vfstest.NewCrashFS(), compactedConfig(), newClock(), "/data")
	l := m.log()
	want := map[string]keyedRecord{}
	for i, at := range []int64{0, 10, math.MaxInt32 - 1, math.MaxInt32 + 10, 3 * math.MaxInt32, 3*math.MaxInt32 + 1} {
		r := keyedRecord{key: fmt.Sprint("k", i%4), value: fmt.Sprint(i)}
		want[r.key] = r
		b := keyedBatch(t, record.BuilderOptions{BaseOffset: at}, m.clock.at.UnixMilli(), r)
		b.SetPartitionLeaderEpoch(0)
		_, err := l.AppendAsFollower(b)
		require.NoError(t, err)
		require.NoError(t, roll(l))
	}
	l.SetHighWatermark(l.EndOffset())
	require.True(t, m.cleanOnce())
	require.NoError(t, l.CleanerError())
	got, _ := survivingRecords(t, l)
	require.Equal(t, want, got)
	for i, s := range l.segmentList() {
		if i > 0 {
			require.Less(t, l.segmentList()[i-1].Base, s.Base)
		}
	}
	require.NoError(t, m.Close())
	problems, err := Verify(l.env.fs, l.Dir())
	require.NoError(t, err)
	require.Empty(t, problems, "no offset is too far from its segment's base for an index")
}

func TestKeysThatDoNotFitTheOffsetMapAreCleanedInLaterRounds(t *testing.T) {
	m := openManager(t, vfstest.NewCrashFS(), compactedConfig(), newClock(), "/data")
	l := m.log()
	want := map[string]keyedRecord{}
	for i := range 400 {
		r := keyedRecord{key: fmt.Sprint("k", i%50), value: fmt.Sprint(i)}
		want[r.key] = r
		appendKeyed(t, l, record.BuilderOptions{}, m.clock.at.UnixMilli(), r)
	}
	rounds := 0
	for m.cleanWithMapSize(30 * compaction.OffsetMapEntryBytes) {
		rounds++
		require.NoError(t, l.CleanerError())
		require.Less(t, rounds, 100)
	}
	require.Greater(t, rounds, 5)
	got, _ := survivingRecords(t, l)
	require.Equal(t, want, got)
}

// A cleaning can start inside a segment, after DeleteRecords or when the previous cleaning filled
// its offset map. The cleaner then does not see the markers of transactions that were aborted
// earlier. It must still treat later transactions of the same producers as committed. If it left
// their keys out of the offset map, a tombstone in such a transaction would not remove the key's
// older value.
func TestATransactionAbortedBeforeTheDirtyPartDoesNotHideALaterOne(t *testing.T) {
	m := openManager(t, vfstest.NewCrashFS(), compactedConfig(), newClock(), "/data")
	l := m.log()
	end := func(kind record.ControlType) {
		_, err := l.AppendAsLeader(record.NewEndTxnBatch(record.EndTxnMarker{Type: kind}, 5, 0, m.clock.at.UnixMilli()), 0, AppendOptions{Origin: Coordinator})
		require.NoError(t, err)
	}
	send := func(sequence int32, r keyedRecord) AppendInfo {
		return appendKeyed(t, l, record.BuilderOptions{
			Producer: &record.Producer{ID: 5, BaseSequence: sequence, Transactional: true},
		}, m.clock.at.UnixMilli(), r)
	}
	send(0, keyedRecord{key: "other", value: "aborted"})
	end(record.Abort)
	old := appendKeyed(t, l, record.BuilderOptions{}, m.clock.at.UnixMilli(), keyedRecord{key: "k", value: "old"})
	send(1, keyedRecord{key: "k", tombstone: true})
	end(record.Commit)
	require.NoError(t, roll(l))
	l.SetHighWatermark(l.EndOffset())
	_, err := l.AdvanceStartOffset(old.FirstOffset, "test")
	require.NoError(t, err)
	require.True(t, m.cleanOnce())
	require.NoError(t, l.CleanerError())
	values, offsets := survivingRecords(t, l)
	require.NotContains(t, offsets, old.FirstOffset)
	require.True(t, values["k"].tombstone)
}

func TestCleanerThreadsRunInTheBackgroundUntilStopped(t *testing.T) {
	cfg := ManagerConfig{Dirs: []string{"/data"}, FS: vfstest.NewCrashFS(), Default: compactedConfig()}
	cfg.Cleaner = CleanerConfig{Threads: 2, DedupeBytes: 1 << 16, Backoff: time.Millisecond, MaxBytesPerSecond: 1e9}
	m := openWith(t, cfg, newClock())
	l := m.log()
	appendRepeatedKeys(t, l, m.clock.at.UnixMilli(), 100)
	require.Eventually(t, func() bool { return l.cleanerCheckpoint.Load() == l.active().Base }, time.Minute, time.Millisecond)
	m.ConfigureCleaner(CleanerConfig{})
	require.Positive(t, m.CleanerStats().Cleanings)
}

// Cleaning a log that Kafka wrote and partly cleaned leaves the same last record for each key.
func TestALogWrittenByKafkaIsCleaned(t *testing.T) {
	for _, name := range []string{"2.8.2-clean", "3.9.1-clean", "2.8.2-crashed", "3.9.1-crashed"} {
		t.Run(name, func(t *testing.T) {
			dir := unpack(t, name)
			m := openWith(t, ManagerConfig{Dirs: []string{dir}, FS: vfs.OS, TopicConfig: func(topic string) Config {
				c := topicConfig(topic)
				c.CleanupCompact = topic == "compacted"
				c.CleanupDelete, c.MinCleanableDirtyRatio = false, 0
				return c
			}}, fixtureClock(t, dir))
			l := m.Get(topicref.TopicPartition{Topic: "compacted", Partition: 0})
			require.NotNil(t, l)
			require.NoError(t, roll(l))
			l.SetHighWatermark(l.EndOffset())
			before, offsets := survivingRecords(t, l)
			for m.cleanOnce() {
				require.NoError(t, l.CleanerError())
			}
			require.Equal(t, l.EndOffset(), l.cleanerCheckpoint.Load())
			after, left := survivingRecords(t, l)
			require.Equal(t, before, after)
			require.Len(t, left, len(after), "each key occurs once")
			require.LessOrEqual(t, len(left), len(offsets))
			path := l.Dir()
			require.NoError(t, m.Close())
			requireVerified(t, path)
		})
	}
}

// A producer snapshot does not say that a marker was above the high watermark.
func TestAfterARestartTheCleanerWaitsUntilACommitMarkerIsReplicated(t *testing.T) {
	disk := vfstest.NewCrashFS()
	m := openManager(t, disk, compactedConfig(), newClock(), "/data")
	l, now := m.log(), m.clock.now().UnixMilli()
	appendKeyed(t, l, record.BuilderOptions{}, now, keyedRecord{key: "k", value: "visible"})
	inTxn := record.BuilderOptions{Producer: &record.Producer{ID: 7, Transactional: true}}
	appendKeyed(t, l, inTxn, now, keyedRecord{key: "k", value: "pending"})
	require.NoError(t, roll(l))
	require.NoError(t, endTxn(t, l, 7, record.Commit, 0))
	l.SetHighWatermark(2)
	require.NoError(t, m.Close())

	m = openManager(t, disk, compactedConfig(), m.clock, "/data")
	m.clock.advance(time.Hour)
	m.cleanOnce()
	require.Len(t, readAll(t, m.log(), 0, 2), 2)
	m.log().SetHighWatermark(3)
	require.True(t, m.cleanOnce())
	require.Len(t, readAll(t, m.log(), 0, 2), 1)
}
