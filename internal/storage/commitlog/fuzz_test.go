package commitlog

import (
	"bytes"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/leaderepoch"
	"barnabas/internal/storage/commitlog/internal/logdir"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// seed adds the files of the Kafka fixtures that have the given name or suffix to the corpus.
func seed(f *testing.F, match string) {
	for _, version := range kafkaVersions {
		for _, state := range []string{"-clean", "-crashed"} {
			dir := unpack(f, version+state)
			for name, data := range files(f, dir) {
				if base := filepath.Base(name); base == match || filepath.Ext(base) == match {
					f.Add(data)
				}
			}
		}
	}
}

func FuzzOffsetCheckpoint(f *testing.F) {
	seed(f, fileformat.RecoveryPointFile)
	seed(f, fileformat.CleanerOffsetFile)
	f.Fuzz(func(t *testing.T, data []byte) {
		offsets, err := parseOffsetCheckpoint(data)
		if err != nil {
			return
		}
		again, err := parseOffsetCheckpoint(linesOf(offsets).encode())
		require.NoError(t, err)
		require.Equal(t, offsets, again)
	})
}

func FuzzEpochs(f *testing.F) {
	seed(f, fileformat.EpochFile)
	f.Add([]byte("0\n2\n0 0\n3 17\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		list, err := leaderepoch.Parse(data)
		if err != nil {
			return
		}
		again, err := leaderepoch.Parse(list.Encode())
		require.NoError(t, err)
		require.Equal(t, list, again)
		for i := range list {
			epoch, ok := list.At(list[i].Start)
			require.True(t, ok)
			require.Equal(t, list[i].Epoch, epoch)
		}
	})
}

func FuzzSnapshot(f *testing.F) {
	seed(f, fileformat.SnapshotSuffix)
	f.Fuzz(func(t *testing.T, data []byte) {
		var first, again producerstate.State
		if first.Load(producerstate.InMemory(data), 0, producerstate.KeepAll) != nil {
			return
		}
		require.NoError(t, again.Load(producerstate.InMemory(first.View().Snapshot()), 0, producerstate.KeepAll))
		require.Equal(t, slices.Collect(first.View().All()), slices.Collect(again.View().All()))
	})
}

func FuzzTransactionIndex(f *testing.F) {
	seed(f, fileformat.TxnIndexSuffix)
	f.Fuzz(func(t *testing.T, data []byte) {
		list, err := segment.ParseAborted("file", data, 0)
		if err != nil {
			return
		}
		var again []byte
		for _, a := range list {
			again = append(again, a.Encode()...)
		}
		require.True(t, bytes.Equal(data, again))
	})
}

func FuzzPartitionMetadata(f *testing.F) {
	seed(f, fileformat.PartitionMetadataFile)
	f.Fuzz(func(t *testing.T, data []byte) {
		id, err := fileformat.ParsePartitionMetadata(data)
		if err != nil {
			return
		}
		again, err := fileformat.ParsePartitionMetadata(fileformat.EncodePartitionMetadata(id))
		require.NoError(t, err)
		require.Equal(t, id, again)
	})
}

func FuzzMeta(f *testing.F) {
	seed(f, fileformat.MetaFile)
	f.Fuzz(func(_ *testing.T, data []byte) { _, _ = fileformat.ParseMeta(data) })
}

func FuzzNames(f *testing.F) {
	for _, name := range []string{"t-0", "a-b-12", "t-0.0123-delete", "t-1.ff-future", "t-2.x-stray", "00000000000000000042.log"} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		if tp, state, ok := parseDirName(name); ok && state == fileformat.CurrentDir {
			again, state, ok := parseDirName(tp.String())
			require.True(t, ok || tp.Partition < 0)
			require.Equal(t, fileformat.CurrentDir, state)
			require.Equal(t, tp, again)
		}
		if base, suffix, ok := fileformat.ParseFileName(name); ok {
			again, same, ok := fileformat.ParseFileName(fileformat.FileName(base, suffix))
			require.True(t, ok)
			require.Equal(t, base, again)
			require.Equal(t, suffix, same)
		}
	})
}

// FuzzSegment opens a log with arbitrary bytes: as a segment after a crash, and as a cleanly closed
// one with arbitrary indexes. Nothing may panic, and reads must return whole batches in order.
func FuzzSegment(f *testing.F) {
	dir := unpack(f, "3.9.1-clean")
	for _, name := range []string{"txn-0/" + fileformat.FileName(0, fileformat.LogSuffix), "fmt-v2-zstd-0/" + fileformat.FileName(0, fileformat.LogSuffix)} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(f, err)
		index, err := os.ReadFile(filepath.Join(dir, name[:len(name)-len(fileformat.LogSuffix)]+fileformat.IndexSuffix))
		require.NoError(f, err)
		f.Add(data[:min(len(data), 3000)], index, true)
		f.Add(data[:min(len(data), 6000)], index, false)
	}
	f.Fuzz(func(t *testing.T, data, index []byte, clean bool) {
		fs := vfstest.NewCrashFS()
		require.NoError(t, fs.MkdirAll("/data/topic-0", 0o755))
		for suffix, content := range map[string][]byte{fileformat.LogSuffix: data, fileformat.IndexSuffix: index, fileformat.TimeIndexSuffix: index} {
			file, err := fs.OpenFile("/data/topic-0/"+fileformat.FileName(0, suffix), openCreate, 0o644)
			require.NoError(t, err)
			require.NoError(t, file.Append(content))
			require.NoError(t, file.Close())
		}
		if clean {
			require.NoError(t, logdir.WriteCleanShutdown(fs, "/data", 1))
		}
		c := smallConfig()
		c.RetentionMs = -1
		m, err := load(withoutPeriodicJobs(ManagerConfig{FS: fs, Dirs: []string{"/data"}, Default: c}, newClock()))
		if err != nil {
			return
		}
		l := m.Get(tp0)
		if l == nil || l.Err() != nil {
			require.NoError(t, m.Close())
			return
		}
		_, _, _, _, _ = l.OffsetForTimestamp(math.MaxInt64 / 2)
		_, _, _, _, _ = l.MaxTimestampOffset()
		r, err := l.Read(l.StartOffset(), ReadOptions{MaxBytes: 1 << 20, UpTo: l.EndOffset()})
		if err == nil {
			served, err := r.Range.ReadAll()
			require.NoError(t, err)
			r.Range.Release()
			sc := &segment.Scanner{F: bytes.NewReader(served), Name: "served", Limit: int64(len(served)), Window: segment.WalkWindow}
			last := int64(-1)
			for {
				e, _, err := sc.Next()
				if err == io.EOF {
					break
				}
				require.NoError(t, err)
				if !clean {
					require.GreaterOrEqual(t, e.Last, last)
				}
				last = e.Last
			}
		}
		_, err = Verify(fs, "/data/topic-0")
		require.NoError(t, err)
		require.NoError(t, m.Close())
	})
}
