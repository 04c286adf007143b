package sockets

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/internal/host/memory"
)

const mib = 1 << 20

// fakeSocket follows Linux: reads double an unlocked receive buffer, up to 32 MiB.
type fakeSocket struct {
	limit, unsent, delivered int64
	size                     int64
	locked                   bool
	distance                 time.Duration
	full                     bool // the client sends faster than the broker reads
}

func (f *fakeSocket) limitUnsent(bytes int64)   { f.limit = bytes }
func (f *fakeSocket) sendState() (int64, int64) { return f.unsent, f.delivered }
func (f *fakeSocket) receiveSize() int64        { return f.size }
func (f *fakeSocket) roundTrip() time.Duration  { return f.distance }
func (f *fakeSocket) lockReceiveBuffer()        { f.locked = true }

func (f *fakeSocket) growReceiveWindow(bytes int64) { f.size = max(f.size, bytes) }

func (f *fakeSocket) unlockReceiveBuffer(window int64) {
	f.locked = false
	f.growReceiveWindow(window)
}

func (f *fakeSocket) unread() int64 {
	if f.full {
		return f.size
	}
	return 0
}

// receive reads a buffer's worth of bytes, several times.
func receive(s *Socket, times int) (size int64) {
	f := s.kernel.(*fakeSocket)
	for range times {
		s.Received(int(f.size))
		if !f.locked {
			f.size = min(2*f.size, 32*mib)
		}
	}
	return f.size
}

func distantSocket() *fakeSocket {
	return &fakeSocket{size: initialReceiveBuffer, distance: 50 * time.Millisecond}
}

func newAccount(minReceive int64) *Account {
	return New(Config{Send: memory.NewPool(18 * mib), Receive: memory.NewPool(18 * mib), MinReceive: minReceive})
}

func TestSlowConsumersShareTheSendPool(t *testing.T) {
	a := newAccount(0)
	pool := a.send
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
	require.Empty(t, a.sending.list())
}

func TestAFastConsumerKeepsItsGrant(t *testing.T) {
	a := newAccount(0)
	pool := a.send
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

func TestConsumersThatStopReadingLeaveAWorkingOneAGrant(t *testing.T) {
	a := newAccount(0)
	for range 300 {
		f := &fakeSocket{}
		a.open(f).WillSend(8 * mib)
		f.unsent = f.limit
	}
	f := &fakeSocket{}
	working := a.open(f)
	working.WillSend(mib)
	require.False(t, working.Roomy(), "it has read nothing yet")
	for range 3 {
		for range 50 {
			working.WillSend(mib)
			f.delivered += mib
		}
		a.Review()
		require.EqualValues(t, largestEarned, f.limit)
	}
}

func TestEarnedGrantsEndAtTwiceTheBound(t *testing.T) {
	const bound = 18 * mib
	require.EqualValues(t, 128<<10, sendGrant(mib, bound, bound, 8*mib))
	require.Zero(t, sendGrant(mib, bound, bound, mib), "a slow consumer earns nothing")
	require.Zero(t, sendGrant(mib, bound, 2*bound, 1000*mib))
}

func TestIdleProducersCostAWorkingOneNoWindow(t *testing.T) {
	a := newAccount(0)
	for range 100 {
		receive(a.open(&fakeSocket{size: initialReceiveBuffer}), 5)
	}
	require.EqualValues(t, 32*mib, receive(a.open(distantSocket()), 8), "a distant one grows at once")
	require.EqualValues(t, 32*mib, receive(a.open(&fakeSocket{size: initialReceiveBuffer}), 80), "a near one once it is busy")
	a.Review()
	a.Review()
	require.Zero(t, a.receive.Used())
	require.Empty(t, a.receiving.list(), "idle sockets cost no system calls")
}

func TestOccasionalProducersCannotAllFillLargeBuffersAtOnce(t *testing.T) {
	a := newAccount(0)
	var buffers int64
	for range 200 {
		buffers += receive(a.open(&fakeSocket{size: initialReceiveBuffer}), 5)
		a.Review()
	}
	require.LessOrEqual(t, buffers, 2*a.receive.Bound()+200*initialReceiveBuffer)
}

// openBacklogged opens 200 sockets whose clients send faster than the broker reads.
func openBacklogged(a *Account) (sockets []*Socket) {
	for range 200 {
		sockets = append(sockets, a.open(&fakeSocket{size: initialReceiveBuffer, full: true}))
	}
	for range 10 {
		for _, s := range sockets {
			receive(s, 1)
		}
		a.Review()
	}
	return sockets
}

func TestOnlyBuffersWithABacklogStopGrowing(t *testing.T) {
	a := newAccount(0)
	backlogged := openBacklogged(a)
	require.LessOrEqual(t, a.receive.Used(), a.receive.Bound()+200*initialReceiveBuffer)

	distant := a.open(distantSocket())
	receive(distant, 1)
	a.Review()
	require.EqualValues(t, 32*mib, receive(distant, 10), "the broker keeps up with it")

	for _, s := range backlogged[:199] {
		s.Close()
	}
	require.Greater(t, receive(backlogged[199], 80), int64(6*mib), "it grows once the others have gone")
	backlogged[199].Close()
	distant.Close()
	require.Zero(t, a.receive.Used())
	require.Zero(t, a.growth.Load())
	require.Empty(t, a.receiving.list())
}

func TestAConfiguredReceiveBufferIsAMinimum(t *testing.T) {
	for _, s := range openBacklogged(newAccount(2 * mib)) {
		require.GreaterOrEqual(t, s.kernel.(*fakeSocket).size, int64(2*mib))
	}
}

func TestTheQueueOfASocketThatIsNotReadIsCharged(t *testing.T) {
	a := newAccount(0)
	f := &fakeSocket{size: mib}
	a.open(f).CheckReceive()
	f.full = true
	for range 3 {
		a.Review()
		require.EqualValues(t, mib, a.Estimate(0))
	}
}
