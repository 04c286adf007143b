package netloop

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// A socket earns one credit for a quick request, and loses joinCredit for a slow one. It is on the
	// loops from joinCredit on. So one slow request, which may only have been preempted, moves no socket.
	joinCredit = 8
	maxCredit  = 2 * joinCredit
	// maxRequestsAtOnce keeps a client that sends without a pause from holding a loop.
	maxRequestsAtOnce = 64
)

// Socket is a TCP connection that moves between Go's poller and the loops. Its owner is the code that
// reads it, which runs on one goroutine at a time. Only the owner calls Read, Handled, Yield and Park. Any
// goroutine may call the other methods. Handled, Yield, Leave and OnLoops may be called on a nil Socket.
type Socket struct {
	group         *Group
	resume        func() // runs the owner
	local, remote net.Addr

	polled atomic.Pointer[polledFile] // nil while the socket is on the loops; changes under mu
	// using keeps fd open during a system call. In Go's poller, the file does that.
	using sync.RWMutex
	fd    int // changes under using and mu

	credit   atomic.Int32
	emptied  bool  // the last read has taken all bytes, and no event has come since; only the owner uses it
	requests int   // since the owner was resumed; only the owner uses it
	stays    stays // only the owner uses it

	// mu is taken after a loop's lock.
	mu struct {
		sync.Mutex
		owner   ownerState
		runner  *loop // that runs the owner, or nil
		pending bool  // an event has come while the owner ran
		// ending is set after an event that was not just for data. A short read then no longer shows that
		// the next one would wait.
		ending        bool
		closed        bool
		readDeadline  time.Time
		writeDeadline time.Time
		expiry        *time.Timer // for readDeadline
	}
}

type ownerState int8

const (
	running ownerState = iota
	parked             // until the next event
	yielded            // until its turn in the present pass
)

// polledFile is a socket in Go's poller.
type polledFile struct {
	file interface {
		io.ReadCloser
		SetReadDeadline(time.Time) error
		SetWriteDeadline(time.Time) error
	}
	raw syscall.RawConn
}

// Wrap takes a connection over, and returns nil if it cannot join the loops. After the owner has parked
// the socket, resume is called once, on any goroutine, when the owner should read again.
func (g *Group) Wrap(conn net.Conn, resume func()) *Socket {
	tcp, ok := conn.(*net.TCPConn)
	if g == nil || !ok {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	s := &Socket{group: g, resume: resume, local: conn.LocalAddr(), remote: conn.RemoteAddr()}
	s.polled.Store(&polledFile{file: tcp, raw: raw})
	return s
}

// OnLoops reports whether Read returns ErrEmpty instead of waiting.
func (s *Socket) OnLoops() bool { return s != nil && s.polled.Load() == nil }

// Handled reports a request that suits the loops, and how long it took. The socket may join or leave.
func (s *Socket) Handled(took time.Duration) {
	if s == nil {
		return
	}
	credit := min(s.credit.Load()+1, maxCredit)
	if took >= SlowRequest {
		credit = max(s.credit.Load()-joinCredit, 0)
	}
	s.credit.Store(credit)
	s.requests++
	onLoops := s.OnLoops()
	rests := s.stays.handled(onLoops)
	switch {
	case onLoops && (credit < joinCredit || s.requests > maxRequestsAtOnce):
		s.Leave()
	case onLoops || rests || credit < joinCredit:
	case !s.group.admits(joinCredit) || !s.join():
		s.credit.Store(0)
	default:
		s.stays.joined = true
	}
}

// join moves the socket to the loops. Go's poller lets go of a descriptor only when it is closed, so the
// loops get a duplicate. Calls that wait in the poller fail, and are repeated.
func (s *Socket) join() bool {
	former := s.register()
	if former != nil {
		_ = former.file.Close() // the duplicate keeps the connection open
	}
	return former != nil
}

func (s *Socket) register() (former *polledFile) {
	if !s.using.TryLock() {
		return nil
	}
	defer s.using.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return nil
	}
	former = s.polled.Load()
	fd := -1
	_ = former.raw.Control(func(old uintptr) { fd, _ = unix.FcntlInt(old, unix.F_DUPFD_CLOEXEC, 0) })
	if fd < 0 {
		return nil // the process is out of descriptors
	}
	if !s.group.add(fd, s) {
		_ = unix.Close(fd)
		return nil
	}
	s.fd, s.emptied, s.requests = fd, false, 0
	s.polled.Store(nil)
	s.watchDeadlineLocked()
	return former
}

// Leave moves the socket to Go's poller. Afterwards its owner has a goroutine to itself.
func (s *Socket) Leave() {
	if s == nil {
		return
	}
	s.credit.Store(0)
	if s.OnLoops() {
		s.leave()
	}
}

func (s *Socket) leave() {
	s.mu.Lock()
	runner := s.leaveLocked()
	s.mu.Unlock()
	if runner != nil {
		runner.takeOverFrom(s)
	}
}

// leaveLocked returns the loop that must be taken over, or nil.
func (s *Socket) leaveLocked() (runner *loop) {
	if !s.OnLoops() {
		return nil
	}
	s.group.remove(s.fd)
	// These calls fail only if the poller refuses the descriptor. A read that would wait then fails too.
	file := os.NewFile(uintptr(s.fd), "socket")
	_ = file.SetReadDeadline(s.mu.readDeadline)
	_ = file.SetWriteDeadline(s.mu.writeDeadline)
	raw, _ := file.SyscallConn()
	s.polled.Store(&polledFile{file: file, raw: raw})
	s.credit.Store(0)
	s.watchDeadlineLocked()
	if s.mu.owner != running {
		go s.resume()
	}
	runner = s.mu.runner
	s.mu.owner, s.mu.runner = running, nil
	return runner
}

// runsAlone reports whether the owner runs, and no loop has resumed it since it has left.
func (s *Socket) runsAlone() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.owner == running && s.mu.runner == nil
}

// claim reports whether l must run the owner, for the given reason.
func (s *Socket) claim(l *loop, why reason) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.ending = s.mu.ending || why == hungUp
	switch {
	case why == hasYielded && s.mu.owner != yielded:
		return false
	case why != hasYielded && s.mu.owner != parked:
		s.mu.pending = true
		return false
	case why == hungUp || s.group.wanted.Load() == 0:
		s.leaveLocked()
		return false
	}
	s.mu.owner, s.mu.runner = running, l
	return true
}

// Park is called after ErrEmpty. If it returns true, the owner must return and touch nothing until it is
// resumed. Otherwise it must read again.
func (s *Socket) Park() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	unread := s.mu.pending || s.emptied && s.mu.ending
	s.emptied, s.mu.pending = false, false
	if unread || !s.OnLoops() {
		return false
	}
	if s.mu.runner != nil {
		s.mu.runner.requests.Add(int64(s.requests))
	}
	s.requests = 0
	s.mu.owner, s.mu.runner = parked, nil
	return true
}

// Yield is called between two steps of a request. If it returns true, the owner must return as after Park,
// and is resumed when the other sockets of a crowded pass have done the same step. Code that runs many times
// in a row, in the kernel too, stays in the processor's caches.
func (s *Socket) Yield() bool {
	if !s.OnLoops() {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.mu.runner
	if l == nil || !l.crowded {
		return false
	}
	l.currentYielded = true
	s.mu.owner, s.mu.runner = yielded, nil
	return true
}

// Close implements net.Conn.
func (s *Socket) Close() error {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.Leave()
	s.using.Lock() // waits for the calls that began on the loops
	defer s.using.Unlock()
	return s.polled.Load().file.Close()
}

// LocalAddr implements net.Conn.
func (s *Socket) LocalAddr() net.Addr { return s.local }

// RemoteAddr implements net.Conn.
func (s *Socket) RemoteAddr() net.Addr { return s.remote }

// SetDeadline implements net.Conn.
func (s *Socket) SetDeadline(t time.Time) error {
	if err := s.SetReadDeadline(t); err != nil {
		return err
	}
	return s.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn. A socket on the loops leaves at its deadline, and its Read then fails.
func (s *Socket) SetReadDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.readDeadline = t
	if p := s.polled.Load(); p != nil {
		return p.file.SetReadDeadline(t)
	}
	s.watchDeadlineLocked()
	return nil
}

// SetWriteDeadline implements net.Conn. No write waits on the loops.
func (s *Socket) SetWriteDeadline(t time.Time) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.writeDeadline = t
	if p := s.polled.Load(); p != nil {
		return p.file.SetWriteDeadline(t)
	}
	return nil
}

func (s *Socket) watchDeadlineLocked() {
	switch needed := s.OnLoops() && !s.mu.readDeadline.IsZero(); {
	case needed && s.mu.expiry == nil:
		s.mu.expiry = time.AfterFunc(time.Until(s.mu.readDeadline), s.Leave)
	case needed:
		s.mu.expiry.Reset(time.Until(s.mu.readDeadline))
	case s.mu.expiry != nil:
		s.mu.expiry.Stop()
	}
}
