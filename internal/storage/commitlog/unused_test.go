package commitlog

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

func filesOf(t *testing.T, l *Log) []string {
	t.Helper()
	names, err := l.fileNames()
	require.NoError(t, err)
	return names
}

func TestALogHasNoSegmentFilesBeforeItsFirstAppend(t *testing.T) {
	dir, clk, id := t.TempDir(), newClock(), topicref.TopicID{1}
	m := openManager(t, vfs.OS, smallConfig(), clk, dir)
	l, err := m.GetOrCreate(tp0, id, false)
	require.NoError(t, err)
	for _, clean := range []bool{true, false} {
		require.NoError(t, l.AssignEpochStart(3, 0))
		require.NoError(t, l.TruncateTo(0))
		r, err := l.Read(0, ReadOptions{MaxBytes: 100})
		require.NoError(t, err)
		require.Zero(t, r.Bytes)
		m.applyRetention(clk.now().AddDate(1, 0, 0))
		require.NoError(t, m.Close())
		require.Equal(t, []string{fileformat.PartitionMetadataFile}, filesOf(t, l))
		problems, err := Verify(vfs.OS, l.Dir())
		require.NoError(t, err)
		require.Empty(t, problems)

		if !clean {
			require.NoError(t, os.Remove(dir+"/.kafka_cleanshutdown"))
		}
		m = openManager(t, vfs.OS, smallConfig(), clk, dir)
		l = m.Get(tp0)
		require.Equal(t, id, l.TopicID())
		require.Equal(t, Recovery{Ran: !clean}, l.Recovery(), "a leader must learn that it crashed")
	}
	produce(t, l, batchSpec{count: 2, ts: clk.now().UnixMilli()})
	require.ElementsMatch(t, []string{
		"ledger", ".ledger.deleted", ".ledger.tmp",
		fileformat.FileName(0, fileformat.IndexSuffix), fileformat.FileName(0, fileformat.LogSuffix),
		fileformat.FileName(0, fileformat.TimeIndexSuffix), fileformat.PartitionMetadataFile,
	}, filesOf(t, l))
	require.Len(t, readAll(t, l, 0, 2), 2)
}

func TestALogThatLostAllItsSegmentsIsNotMistakenForANeverWrittenOne(t *testing.T) {
	dir, clk := t.TempDir(), newClock()
	m := openManager(t, vfs.OS, smallConfig(), clk, dir)
	l := m.log()
	produce(t, l, batchSpec{count: 2, ts: 1})
	l.SetHighWatermark(2)
	require.NoError(t, m.Close())
	for _, name := range filesOf(t, l) {
		require.NoError(t, os.Remove(l.files.PathOf(name)))
	}
	require.True(t, openManager(t, vfs.OS, smallConfig(), clk, dir).Get(tp0).LacksCommitted())
}

func TestALossDoesNotCommitTheRemainingRecordsAtTheNextStart(t *testing.T) {
	for _, high := range []int64{0, 2} {
		dir, clk := t.TempDir(), newClock()
		m := openManager(t, vfs.OS, smallConfig(), clk, dir)
		l := m.log()
		kept := produce(t, l, batchSpec{count: 2, ts: 1}).Bytes
		produce(t, l, batchSpec{count: 2, ts: 1})
		l.SetHighWatermark(high)
		require.NoError(t, m.Close())
		require.NoError(t, os.Truncate(l.segmentPath(0, fileformat.LogSuffix), int64(kept)+10))
		for start := range 2 {
			m = openManager(t, vfs.OS, smallConfig(), clk, dir)
			require.Equal(t, high, m.Get(tp0).HighWatermark())
			require.Equal(t, start == 0 || high == 2, m.Get(tp0).LacksCommitted())
			require.NoError(t, m.Close())
		}
	}
}

func TestALogWithoutSegmentsDropsOldLeaderEpochs(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(dir+"/topic-0", 0o755))
	require.NoError(t, os.WriteFile(dir+"/topic-0/"+fileformat.EpochFile, []byte("0\n1\n7 40\n"), 0o644))
	require.Empty(t, filesOf(t, openManager(t, vfs.OS, smallConfig(), newClock(), dir).Get(tp0)))
}

func TestANewLogDoesNotAdoptASegmentThatWasInItsFolder(t *testing.T) {
	dir, clk := t.TempDir(), newClock()
	m := openManager(t, vfs.OS, smallConfig(), clk, dir)
	require.NoError(t, os.Mkdir(dir+"/topic-0", 0o755))
	require.NoError(t, os.WriteFile(dir+"/topic-0/"+fileformat.FileName(0, fileformat.LogSuffix), batchSpec{count: 2, ts: 1}.build(t), 0o644))
	m.log()
	require.NoError(t, m.Close())
	require.Zero(t, openManager(t, vfs.OS, smallConfig(), clk, dir).Get(tp0).EndOffset())
}

func TestLogsWithEqualConfigsShareOneCopy(t *testing.T) {
	m := openManager(t, vfs.OS, smallConfig(), newClock(), t.TempDir())
	a := m.log()
	b, err := m.GetOrCreate(topicref.TopicPartition{Topic: "other", Partition: 0}, topicref.TopicID{}, false)
	require.NoError(t, err)
	require.Same(t, a.Config(), b.Config())
	m.UpdateTopicConfigs(map[string]Config{"other": DefaultConfig()})
	require.Equal(t, smallConfig(), *a.Config())
	require.Equal(t, DefaultConfig(), *b.Config())
}
