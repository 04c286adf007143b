package record

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"runtime/debug"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/memory"
)

// allocatedBy returns the bytes that f allocates.
func allocatedBy(f func()) int {
	before := totalAllocatedBytes()
	f()
	return int(totalAllocatedBytes() - before)
}

func dropIdleStates() {
	idle.age()
	idle.age()
}

// exhaust makes a pool's users wait until the returned function is called.
func exhaust(pool *memory.Pool) (release func()) {
	n := pool.Bound()
	pool.Add(n)
	return func() { pool.Release(n) }
}

func requireWaitsFor(t *testing.T, pool *memory.Pool, work func() error) {
	t.Helper()
	release := exhaust(pool)
	done := make(chan error, 1)
	go func() { done <- work() }()
	require.Eventually(t, pool.HasWaiters, time.Minute, time.Millisecond)
	release()
	require.NoError(t, <-done)
}

func TestLargeBatchesAreRewrittenWithoutHoldingTheirRecords(t *testing.T) {
	const size, count = 32 << 10, 1024
	requireRecords := func(t *testing.T, e Entry, want int) {
		n := 0
		for r, err := range e.Records(Limits{}) {
			require.NoError(t, err)
			require.Len(t, r.Value, size)
			require.EqualValues(t, count-want+n, r.Offset)
			n++
		}
		require.Equal(t, want, n)
	}
	for _, c := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		b := compressionBomb(t, c, size, count)
		for name, rewrite := range map[string]func() ([]byte, error){
			"recompression": func() ([]byte, error) { return b.Recompress(c%Zstd+1, 0, Limits{}) },
			"horizon":       func() ([]byte, error) { return b.WithDeleteHorizon(5, Limits{}) },
			"down-conversion": func() ([]byte, error) {
				return (&Downgrade{To: 1}).Append(nil, Entry(b))
			},
			"compaction": func() ([]byte, error) {
				out, _, err := new(Retainer).Retain(b, func(run []Keyed, keep []bool) {
					for i := range run {
						keep[i] = run[i].Offset > 0
					}
				})
				return out, err
			},
		} {
			if c == Zstd && name == "down-conversion" {
				continue
			}
			t.Run(fmt.Sprint(c, "/", name), func(t *testing.T) {
				var out []byte
				var err error
				allocated := allocatedBy(func() { out, err = rewrite() })
				require.NoError(t, err)
				require.Less(t, allocated, size*count*3/4)
				want := count
				if name == "compaction" {
					want--
				}
				requireRecords(t, out, want)
				if m, _, err := NextMessage(out); err == nil {
					require.NoError(t, m.CheckCRC())
				} else {
					require.NoError(t, Batch(out).CheckCRC())
				}
			})
		}
	}
}

func TestRecompressionStopsAtTheLargestAllowedBatch(t *testing.T) {
	b := compressionBomb(t, Zstd, 32<<10, 1024)
	var err error
	allocated := allocatedBy(func() { _, err = b.Recompress(None, 0, Limits{MaxRecompressed: 1 << 20}) })
	require.ErrorIs(t, err, kerr.MessageTooLarge)
	require.Less(t, allocated, 12<<20)
}

func TestEncodersAreNotMultipliedByCores(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer memory.Refit()
	memory.Codecs.Pool().SetBound(16 << 20) // less than the encoder takes
	src := sample(10_000)
	allocated := allocatedBy(func() {
		for range 40 {
			done := make(chan error)
			go func() {
				_, err := Compress(Zstd, 10, nil, src)
				done <- err
			}()
			require.NoError(t, <-done)
		}
	})
	require.Less(t, allocated, 2*encoderBytes(Zstd, 10))
}

func TestTheEstimatesCoverTheEncoders(t *testing.T) {
	liveBytes := func() int {
		runtime.GC()
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	src := sample(300_000)
	for c, levels := range map[Codec][]int{Gzip: {1, DefaultLevel, 9}, LZ4: {3}, Zstd: {1, 3, 7, 10}} {
		for _, level := range levels {
			dropIdleStates()
			e := encoder{codec: c, level: level, out: make([]byte, 0, len(src))}
			before := liveBytes()
			e.write(src)
			require.LessOrEqual(t, liveBytes()-before, encoderBytes(c, level), "%s at level %d", c, level)
			_, err := e.finish(src)
			require.NoError(t, err)
		}
	}
}

func TestIdleStatesKeepToHalfOfTheirPoolAndAreDroppedWhenUnused(t *testing.T) {
	pool := memory.Codecs.Pool()
	defer memory.Refit()
	pool.SetBound(8 << 20)
	for i := range 20 {
		idle.put(stateKind{role: scratchRole, variant: i + 1}, i, 1<<20)
		require.LessOrEqual(t, pool.Used(), int64(4<<20))
	}
	require.Nil(t, idle.take(stateKind{role: scratchRole, variant: 1}))
	require.Eventually(t, func() bool {
		runtime.GC()
		return pool.Used() == 0
	}, time.Minute, time.Millisecond)
}

func TestValidationWaitsOnlyBehindWorkOfItsOwnSize(t *testing.T) {
	validate := func(b Batch) func() error {
		return func() error {
			_, err := Validate(b, Rules{})
			return err
		}
	}
	small := validate(compressionBomb(t, Zstd, 1000, 10))
	medium := validate(compressionBomb(t, Zstd, 1000, 500))
	large := validate(compressionBomb(t, Zstd, 1000, 5000))
	requireWaitsFor(t, memory.Codecs.Pool(), medium)
	requireWaitsFor(t, memory.Recompression.Pool(), large)

	defer exhaust(memory.Recompression.Pool())()
	require.NoError(t, medium())
	defer exhaust(memory.Codecs.Pool())()
	require.NoError(t, small())
}

func TestExpandReservesWhatABatchTurnsOutToNeed(t *testing.T) {
	const size = 8 << 20
	value := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value[:100])
	for _, c := range []Codec{Gzip, Snappy, LZ4, Zstd} {
		build := NewBuilder(BuilderOptions{Codec: c})
		build.Append(0, nil, value)
		b, err := build.Build()
		require.NoError(t, err)
		pool := memory.NewPool(1) // the work is larger than the pool, and must still proceed
		read := 0
		err = Limits{}.Expand(Expansion{Pool: pool, InputBytes: len(b)}, func(l Limits, _ *memory.Lease) error {
			for r, err := range b.Records(l) {
				if err != nil {
					return err
				}
				require.True(t, bytes.Equal(value, r.Value))
				require.Greater(t, pool.Used(), int64(2*size))
				read++
			}
			return nil
		})
		require.NoError(t, err)
		require.Equal(t, 1, read)
		require.Zero(t, pool.Used())
	}
}

// Down-conversion drops output that it has no memory for, and relies on getting the same again.
func TestTheOutputOfAReusedEncoderDoesNotDependOnItsEarlierInput(t *testing.T) {
	for _, c := range []Codec{Gzip, Snappy, LZ4} {
		for _, count := range []int{1, 30, 300} {
			src := logLineBatch(t, None, count, 1000).Payload()
			dropIdleStates()
			want, err := Compress(c, DefaultLevel, nil, src)
			require.NoError(t, err)
			for _, earlier := range [][]byte{src, src[len(src)/3:], sample(70_000), nil} {
				_, err := Compress(c, DefaultLevel, nil, earlier)
				require.NoError(t, err)
				got, err := Compress(c, DefaultLevel, nil, src)
				require.NoError(t, err)
				require.True(t, bytes.Equal(want, got), "%s, %d records", c, count)
			}
		}
	}
}
