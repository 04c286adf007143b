package netserver

import (
	"slices"
	"sync"
	"sync/atomic"
)

// A frame leaves marginFactor times its size free for smaller frames, and at most the fraction
// 1/marginFactor of the memory.
const marginFactor = 8

// sharedMemory is the part of the requests' memory that frames take as their bytes arrive.
//
// A frame takes a piece only while the rest of the frame would fit as well, with a margin. So the
// frame that took the last piece can always be completed, and frames that have stopped arriving
// never take the space that a smaller frame needs.
//
// Without waiters, no lock is taken. A waiter raises waiters and then reads used, and a release
// lowers used and then reads waiters, so at least one of them sees the other.
type sharedMemory struct {
	bound   atomic.Int64
	used    atomic.Int64
	waiters atomic.Int32 // the length of queue

	mu    sync.Mutex
	queue []*pieceTicket // the smallest need first
}

// piece is a request for memory.
type piece struct {
	bytes int64 // what is taken
	need  int64 // what must be free before that
}

type pieceTicket struct {
	piece
	granted chan struct{}
}

// pieceOf returns the next bytes of a frame of the given size, of which arrived bytes are charged.
func (m *sharedMemory) pieceOf(size, arrived, bytes int) piece {
	margin := min(int64(size)*marginFactor, m.bound.Load()/marginFactor)
	return piece{bytes: int64(bytes), need: int64(size-arrived) + margin}
}

// take charges a piece if it fits.
func (m *sharedMemory) take(p piece) bool {
	for {
		used := m.used.Load()
		if used+p.need > m.bound.Load() {
			return false
		}
		if m.used.CompareAndSwap(used, used+p.bytes) {
			return true
		}
	}
}

// Release gives back n bytes.
func (m *sharedMemory) Release(n int64) {
	m.used.Add(-n)
	m.admitWaiters()
}

// setBound changes the bound. What is held stays held.
func (m *sharedMemory) setBound(bytes int64) {
	m.bound.Store(bytes)
	m.admitWaiters()
}

func (m *sharedMemory) admitWaiters() {
	if m.waiters.Load() == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.admitLocked()
}

// enqueue returns a ticket that is granted as soon as the piece fits. The caller must call leave.
func (m *sharedMemory) enqueue(p piece) *pieceTicket {
	t := &pieceTicket{piece: p, granted: make(chan struct{})}
	m.mu.Lock()
	defer m.mu.Unlock()
	at := len(m.queue)
	for at > 0 && m.queue[at-1].need > p.need {
		at--
	}
	m.queue = slices.Insert(m.queue, at, t)
	m.waiters.Add(1)
	m.admitLocked()
	return t
}

// leave ends a wait, and reports whether the ticket's piece was charged.
func (m *sharedMemory) leave(t *pieceTicket) (granted bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	at := slices.Index(m.queue, t)
	if at < 0 {
		return true
	}
	m.queue = slices.Delete(m.queue, at, at+1)
	m.waiters.Add(-1)
	return false
}

func (m *sharedMemory) admitLocked() {
	for len(m.queue) > 0 && m.take(m.queue[0].piece) {
		close(m.queue[0].granted)
		m.queue = m.queue[1:]
		m.waiters.Add(-1)
	}
}
