package peer

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/host/memory"
	"barnabas/internal/protocol/wire"
)

// fetchRig has lines to a leader that always has more records, in batches of batchBytes.
type fetchRig struct {
	t      *testing.T
	memory *fetchMemory
	lines  []*Line
}

func newFetchRig(t *testing.T, bound int64, lines, batchBytes int) *fetchRig {
	dial := inMemory(t, func(_ net.Conn, h wire.Header, req kmsg.Request) []byte {
		records := make([]byte, max(int(req.(*kmsg.FetchRequest).MaxBytes), batchBytes))
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.Topics = []kmsg.FetchResponseTopic{{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: records}}}}
		return wire.AppendResponse(nil, h, resp)
	})
	r := &fetchRig{t: t, memory: &fetchMemory{pool: memory.NewPool(bound)}}
	for range lines {
		l := newLine(t, "pipe", dial)
		l.join(r.memory)
		r.lines = append(r.lines, l)
	}
	return r
}

const configuredFetchBytes = 2 << 20

func (r *fetchRig) fetch(line int) (bytes int, release func()) {
	req := kmsg.NewPtrFetchRequest()
	req.Version = 17
	req.MaxBytes = configuredFetchBytes
	resp, release, err := r.lines[line].Fetch(context.Background(), req)
	require.NoError(r.t, err)
	return len(resp.Topics[0].Partitions[0].RecordBatches), release
}

func TestFetchersThatCatchUpShareTheirMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bound = 6 << 20
		r := newFetchRig(t, bound, 30, 1000)
		for range 3 {
			total := 0
			var releases []func()
			for i := range r.lines {
				bytes, release := r.fetch(i)
				require.GreaterOrEqual(t, bytes, bound/2/len(r.lines))
				total += bytes
				releases = append(releases, release)
			}
			require.LessOrEqual(t, total, bound)
			require.InEpsilon(t, total, r.memory.pool.Used(), 0.01)
			for _, release := range releases {
				release()
			}
		}
		bytes, release := r.fetch(0)
		release()
		require.Equal(t, configuredFetchBytes, bytes, "a fetcher that catches up alone is not slowed")
		require.Zero(t, r.memory.pool.Used())
		require.Zero(t, r.memory.pool.Read().Waited)

		require.NoError(t, r.lines[0].Close())
		synctest.Wait()
		require.EqualValues(t, 29, r.memory.lines.Load())
	})
}

func TestBatchesLargerThanThePoolAreFetchedOneAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newFetchRig(t, 1<<20, 3, 2<<20)
		_, release := r.fetch(0)
		go func() {
			r.fetch(1) // its disk hangs, so it never releases
		}()
		synctest.Wait()
		require.True(t, r.memory.pool.HasWaiters())
		release()
		synctest.Wait()
		require.False(t, r.memory.pool.HasWaiters())

		began := time.Now()
		_, release = r.fetch(2)
		release()
		require.Equal(t, 2*time.Second, time.Since(began))
	})
}
