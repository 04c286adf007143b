package commitlog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/memory"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/storage/record"
)

func zerosBatch(t *testing.T, c record.Codec, count, size int) []byte {
	build := record.NewBuilder(record.BuilderOptions{Codec: c})
	for range count {
		build.Append(1, nil, make([]byte, size))
	}
	b, err := build.Build()
	require.NoError(t, err)
	return b
}

func logWithLimit(t *testing.T, c Config) *Log {
	return openWith(t, ManagerConfig{Dirs: []string{"/data"}, FS: vfstest.NewCrashFS(), Default: c, MaxDecompressed: 64 << 20}, newClock()).log()
}

func TestLargeConversionsWaitForMemoryAndSmallOnesPassThem(t *testing.T) {
	c := DefaultConfig()
	c.Compression = Compression{Codec: record.Zstd}
	l := logWithLimit(t, c)
	wrapper := record.NewMessageBuilder(nil, nil, record.MessageOptions{Magic: 1, Codec: record.Gzip})
	wrapper.Append(&record.Record{Value: make([]byte, 3<<20)})
	legacy, err := wrapper.Build()
	require.NoError(t, err)

	pool := memory.Recompression.Pool()
	for name, large := range map[string][]byte{"recompression": zerosBatch(t, record.Gzip, 900, 1000), "up-conversion": legacy} {
		pool.Add(pool.Bound())
		done := make(chan error, 1)
		go func() {
			_, err := l.AppendAsLeader(large, 0, AppendOptions{Origin: Client})
			done <- err
		}()
		require.Eventually(t, pool.HasWaiters, time.Minute, time.Millisecond, name)
		small, err := l.AppendAsLeader(zerosBatch(t, record.Gzip, 10, 1000), 0, AppendOptions{Origin: Client})
		require.NoError(t, err)
		pool.Release(pool.Bound())
		require.NoError(t, <-done)
		require.Greater(t, l.EndOffset(), small.LastOffset+1)
		require.Zero(t, pool.Used())
	}
}

func TestTheLimitOfDecompressedBytesIsNamedAndFollowsTheTopic(t *testing.T) {
	b := zerosBatch(t, record.Zstd, 65, 1<<20)
	c := DefaultConfig()
	info, err := logWithLimit(t, c).AppendAsLeader(b, 0, AppendOptions{Origin: Client})
	require.ErrorIs(t, err, kerr.MessageTooLarge)
	require.Equal(t, "The zstd batch decompresses to more than the limit of 67108864 bytes. Send smaller batches, or raise max.message.bytes",
		info.ErrorMessage)

	c.MaxMessageBytes = 4 << 20
	info, err = logWithLimit(t, c).AppendAsLeader(b, 0, AppendOptions{Origin: Client})
	require.NoError(t, err)
	require.Equal(t, 65, info.Count)
}
