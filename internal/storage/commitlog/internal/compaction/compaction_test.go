package compaction

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/record"
)

func TestTheScopeOfACleaning(t *testing.T) {
	f := Facts{
		Sealed: []Segment{
			{Base: 0, Size: 100, Newest: 10, Oldest: 5}, {Base: 10, Size: 100, Newest: 20, Oldest: 15}, {Base: 20, Size: 100, Newest: 30, Oldest: 25},
		},
		Active: 30, Stable: 35, NowMs: 100, MaxLagMs: math.MaxInt64, MinDirtyRatio: 0.5,
	}
	require.Equal(t, Scope{Dirty: 0, Bound: 30, Ratio: 1, Ready: true}, f.Scope())
	// The last stable offset is inside the last sealed segment, so that segment is not cleaned.
	f.Stable = 25
	require.Equal(t, Scope{Dirty: 0, Bound: 20, Ratio: 1, Ready: true}, f.Scope())
	f.Stable, f.Dirty = 35, 20
	s := f.Scope()
	require.InDelta(t, 1.0/3, s.Ratio, 1e-9)
	require.False(t, s.Ready, "too little is dirty")
	f.MaxLagMs = 50
	require.True(t, f.Scope().Ready, "a record is older than max.compaction.lag.ms")
	f.Dirty, f.LagMs = 0, 85 // segments newer than time 15 are not cleaned
	require.Equal(t, int64(10), f.Scope().Bound)
	f.Dirty = 30
	require.False(t, f.Scope().Ready)
	require.Equal(t, int64(3), FirstDirty(100, 3, 50))
	require.Equal(t, int64(3), FirstDirty(fileformat.NoOffset, 3, 50))
	require.Equal(t, int64(40), FirstDirty(40, 3, 50))
}

func TestEmptySegmentsAreMergedHoweverFarApart(t *testing.T) {
	list := []SegmentSizes{{Base: 0, Size: 1}, {Base: 1 << 31}, {Base: 2 << 31}, {Base: 3 << 31, Size: 1}}
	require.Equal(t, []int{3, 1}, GroupSegments(list, 4<<31, 100, 100))
}

func TestLegacyMessagesAreCleaned(t *testing.T) {
	for _, magic := range []int8{0, 1} {
		for _, codec := range []record.Codec{record.None, record.Gzip} {
			var set []byte
			for i := range int64(4) {
				set = record.AppendMessage(set, magic, record.None, false, i, 50+i, fmt.Appendf(nil, "k%d", i), []byte("v"))
			}
			if codec != record.None {
				packed, err := record.Compress(codec, record.DefaultLevel, nil, set)
				require.NoError(t, err)
				set = record.AppendMessage(nil, magic, codec, false, 3, 53, nil, packed)
			}
			f := Filter{Keys: NewOffsetMap(1000, 0.9, 100), Txns: NewTxnTracker(nil, 0)}
			require.True(t, f.Keys.put(f.Keys.hash([]byte("k1")), 9))
			var left []int64
			for rest := set; len(rest) > 0; {
				m, next, err := record.NextMessage(rest)
				require.NoError(t, err)
				out, err := f.Entry(m)
				require.NoError(t, err)
				rest = next
				if out == nil {
					continue
				}
				o, _, err := record.NextMessage(out)
				require.NoError(t, err)
				require.NoError(t, o.CheckCRC())
				for r, err := range o.Messages(record.Limits{}) {
					require.NoError(t, err)
					require.Equal(t, fmt.Sprint("k", r.Offset), string(r.Key))
					left = append(left, r.Offset)
				}
			}
			require.Equal(t, []int64{0, 2, 3}, left, "magic %d, %s", magic, codec)
		}
	}
}

func TestANaNLoadFactorUsesTheDefault(t *testing.T) {
	require.NotPanics(t, func() { require.GreaterOrEqual(t, NewOffsetMap(math.MaxInt64, math.NaN(), 100).limit, 100) })
}

func TestTheThrottleKeepsToItsRate(t *testing.T) {
	var th Throttle
	now := time.UnixMilli(1000)
	require.Zero(t, th.wait(1<<30, now), "without a rate nothing waits")
	th.SetRate(1000)
	require.Equal(t, time.Second, th.wait(1000, now))
	require.Equal(t, 1500*time.Millisecond, th.wait(500, now))
	require.Equal(t, 500*time.Millisecond, th.wait(500, now.Add(10*time.Second)))
	stop := make(chan struct{})
	close(stop)
	require.True(t, errors.Is(th.Pace(1e9, stop), ErrStopping))
}
