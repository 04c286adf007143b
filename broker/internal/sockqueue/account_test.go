package sockqueue

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/internal/base/memory"
)

const mib = 1 << 20

// fakeSocket follows Linux: reads double an unlocked receive buffer, up to 32 MiB.
type fakeSocket struct {
	limit, unsent, delivered int64
	size                     int64
	locked, cannotLock       bool
}

func (f *fakeSocket) limitUnsent(bytes int64)   { f.limit = bytes }
func (f *fakeSocket) sendState() (int64, int64) { return f.unsent, f.delivered }
func (f *fakeSocket) receiveSize() int64        { return f.size }

func (f *fakeSocket) setReceiveSize(bytes int64) {
	f.size = bytes
	f.locked = true
}

func (f *fakeSocket) lockReceiveSize(locked bool) bool {
	if !f.cannotLock {
		f.locked = locked
	}
	return !f.cannotLock
}

func receiveBulk(s *Socket) {
	f := s.kernel.(*fakeSocket)
	for range 20 {
		if !f.locked {
			f.size = min(2*f.size, 32*mib)
		}
		s.Received(mib)
	}
}

func TestSlowConsumersShareTheSendPool(t *testing.T) {
	pool := memory.NewPool(18 * mib)
	a := New(pool, nil)
	var sockets []*Socket
	var limits int64
	for range 300 {
		f := &fakeSocket{}
		s := a.open(f)
		s.WillSend(8 * mib)
		f.unsent = f.limit
		limits += f.limit
		sockets = append(sockets, s)
	}
	require.LessOrEqual(t, limits, pool.Bound()+300*SendAllowance)
	require.False(t, sockets[299].Roomy())

	held := pool.Used()
	a.Review()
	require.True(t, sockets[0].Roomy(), "the review may have come right after the grant")
	a.Review()
	require.False(t, sockets[0].Roomy(), "it has read nothing")
	require.Greater(t, pool.Used(), held*9/10, "what is queued stays charged")

	for _, s := range sockets {
		s.kernel.(*fakeSocket).unsent = SendAllowance
	}
	a.Review()
	require.Zero(t, pool.Used())
	require.Empty(t, a.mu.sending)
}

func TestAFastConsumerKeepsItsGrant(t *testing.T) {
	pool := memory.NewPool(18 * mib)
	a := New(pool, nil)
	f := &fakeSocket{}
	s := a.open(f)
	s.WillSend(SendAllowance)
	require.Zero(t, pool.Used())
	s.WillSend(mib - 100)
	for range 3 {
		f.delivered += 50 * mib
		a.Review()
		require.EqualValues(t, mib, f.limit)
	}
	s.Close()
	s.WillSend(4 * mib)
	require.Zero(t, pool.Used())
}

func TestReceiveBuffersShareTheirPool(t *testing.T) {
	for _, oldKernel := range []bool{false, true} {
		pool := memory.NewPool(18 * mib)
		a := New(memory.NewPool(1), pool)
		var sockets []*Socket
		for range 150 {
			s := a.open(&fakeSocket{size: receiveAllowance, cannotLock: oldKernel})
			receiveBulk(s)
			sockets = append(sockets, s)
			if len(sockets) == 1 {
				require.Greater(t, s.kernel.receiveSize(), int64(6*mib), "a lone producer gets what Linux usually allows")
			}
			a.Review()
		}
		require.LessOrEqual(t, pool.Used(), pool.Bound())

		for _, s := range sockets[:149] {
			s.Close()
		}
		receiveBulk(sockets[149])
		require.Greater(t, sockets[149].kernel.receiveSize(), int64(6*mib), "it grows once the others have gone")
		sockets[149].Close()
		require.Zero(t, pool.Used())
	}
}

func TestFitReceive(t *testing.T) {
	for name, row := range map[string]struct {
		growth, allowed int64
		locked          bool
		want            receiveAction
	}{
		"plenty":                     {growth: mib, allowed: 8 * mib, want: leave},
		"the next step may exceed":   {growth: 5 * mib, allowed: 8 * mib, want: lock},
		"a new buffer when short":    {allowed: 100 << 10, want: lock},
		"above its share":            {growth: 9 * mib, allowed: 8 * mib, locked: true, want: shrink},
		"locked near its share":      {growth: 3 * mib, allowed: 8 * mib, locked: true, want: leave},
		"locked far below its share": {growth: mib, allowed: 8 * mib, locked: true, want: unlock},
	} {
		require.Equal(t, row.want, fitReceive(row.growth, row.allowed, row.locked), name)
	}
}
