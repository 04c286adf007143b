package netserver

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/internal/host/memory"
	"barnabas/internal/host/netloop"
	"barnabas/internal/host/sockets"
	"barnabas/internal/protocol/wire"
)

const (
	// Per-connection limits. While one is reached, the next request is not read.
	maxInFlight     = 1000     // requests
	maxRequestBytes = 32 << 20 // bytes of request frames that are not released yet
	// maxUnsentBytes limits the response bytes in memory that are not written to the socket yet.
	// File ranges do not count.
	maxUnsentBytes = 256 << 10
)

// Once a connection has pipelinedInFlight requests in flight, pipelinedRequests of them count as
// pipelined: the first request after a burst of responses finds none in flight.
const (
	pipelinedInFlight = 3
	pipelinedRequests = 8
)

// conn is one connection. Its goroutine reads frames, runs the handler and writes the responses
// that are ready; a second goroutine lives only while delayed responses are being written. On the
// loops (package netloop), "its goroutine" is the one that has resumed it, and must leave the loops
// before any wait.
//
// Order: the exchanges from head to tail are the requests in order of arrival. Only the head may be
// written, and only by the goroutine that set writing. If the handler responds before it returns,
// the connection's goroutine writes the response. Otherwise the goroutine that completes the head
// (often another client's) writes it, if it is small and fits the socket buffer; that is cheaper
// than waking a goroutine. No goroutine blocks on another client's socket: large responses and
// unsent remainders go to the writer goroutine.
type conn struct {
	wire       wire.Conn
	server     *Server
	raw        net.Conn        // the TCP connection; closing it ends the connection
	socket     net.Conn        // used for reads and writes: raw itself, or TLS over raw
	movable    *netloop.Socket // raw, if it can join the loops; else nil
	acceptedBy Listener
	from       netip.Addr
	in         frameReader
	out        sender
	queues     *sockets.Socket
	killed     chan struct{} // closed by kill
	// pipelinedFor is how many more requests count as pipelined. Only the connection's goroutine
	// uses it.
	pipelinedFor int
	step         serveStep // only the connection's goroutine uses it
	unhandled    *exchange // the request for handleStep
	slowness     slowness  // only the connection's goroutine uses it
	hasReserved  bool      // a response had a reservation; only the connection's goroutine uses it
	// inProgress counts the requests that the handler has not completed. It changes under mu.
	inProgress atomic.Int32
	// inputEnded is set once the client has closed the connection, or only its sending side. The
	// two look the same until a response is written.
	inputEnded atomic.Bool
	// waitsForMemory is set while the connection's goroutine waits for a pool.
	waitsForMemory atomic.Bool
	largeResponses atomic.Int32 // responses that are charged, and not sent yet

	mu struct {
		sync.Mutex
		// change is signalled when the queue shrinks, a writer finishes or the connection breaks.
		change       sync.Cond
		head, tail   *exchange
		inFlight     int   // exchanges in the queue
		requestBytes int64 // bytes of request frames that are not released yet
		unsent       int64 // bytes of responses in memory, not written yet
		current      *exchange
		writing      bool
		readingAhead bool  // see beginReadAhead
		stopping     bool  // see stopReading
		clientGone   bool  // see probeClient
		broken       error // why the connection is over; responses are dropped
		failure      error // the error with which a request closed the connection
	}
}

// exchange is a request and, later, its response. It is a node of its connection's queue.
type exchange struct {
	wire.Request
	conn      *conn
	claim     claim // for the frame
	reserved  claim // for the response, until there is one
	kind      wire.RequestKind
	frameSize int64
	freed     atomic.Bool  // the frame is back in its pool
	charged   *memory.Pool // for the response, or nil; it changes under conn.mu
	next      *exchange

	responded     bool // responded and the fields below it are guarded by conn.mu.
	sentFirstByte bool // see probeClient
	response      wire.Response
	failure       error
	size          int64 // bytes of the response that are in memory, not in files
}

func newConn(s *Server, socket net.Conn, from netip.Addr, acceptedBy Listener) *conn {
	c := &conn{server: s, acceptedBy: acceptedBy, from: from, killed: make(chan struct{})}
	if c.movable = s.cfg.Loops.Wrap(socket, c.resume); c.movable != nil {
		socket = c.movable
	}
	c.raw, c.socket = socket, socket
	c.queues = s.queues.Open(socket)
	if reader := (&socketReader{conn: c}); acceptedBy.TLS != nil {
		secure := newTLSConn(socket, reader, acceptedBy.TLS)
		secure.queues = c.queues
		c.socket, c.in.from = secure, secure
		c.out = &tlsSender{copySender: copySender{socket: secure, touch: c.touch, queues: c.queues}, conn: secure}
	} else {
		c.in.from, c.out = reader, newSender(socket, c.touch, c.queues)
	}
	c.wire.Listener, c.wire.SecurityProtocol = acceptedBy.Name, acceptedBy.Protocol
	c.wire.Remote, c.wire.Local = socket.RemoteAddr(), socket.LocalAddr()
	c.wire.Memory, c.wire.Movable = c, c.movable
	c.wire.CloseAfterResponses = c.stopReading
	c.mu.change.L = &c.mu
	c.in.conn, c.in.buf = c, make([]byte, smallestBuffer)
	c.wire.Accepted = time.Now()
	c.wire.Touch(c.wire.Accepted)
	return c
}

// start begins the connection, on a goroutine of its own.
func (c *conn) start() {
	c.server.connectionMemory.Add(c.countedBytes())
	err := c.handshakeTLS()
	c.countHandshake(err)
	if err != nil {
		c.end(err)
		return
	}
	c.callWithRecover(func() { c.server.handler.Connected(&c.wire) })
	c.resume()
}

// resume serves the connection until it ends, or is parked on the loops.
func (c *conn) resume() {
	err := c.serve()
	if err == nil {
		return
	}
	c.movable.Leave()
	c.callWithRecover(func() { c.server.handler.Disconnected(&c.wire) })
	c.end(err)
}

// end closes the connection, whose reading has ended with err.
func (c *conn) end(err error) {
	defer c.server.conns.running.Done()
	if errors.Is(err, errStopping) {
		err = c.drain()
	} else if errors.Is(err, io.EOF) {
		// A client that has closed only its sending side still reads. As in Kafka, it gets the
		// responses to all that it has sent.
		c.endInput()
		err = cmp.Or(c.drain(), err)
	}
	c.kill(err)
	c.finish()
	c.queues.Close()
	c.server.connectionMemory.Add(-c.countedBytes())
	c.server.unregister(c)
	c.server.limiter.release(c.acceptedBy.Name, c.from)
}

// serve handles one request after another. It returns why the connection ends, or nil if a loop
// will resume it.
func (c *conn) serve() error {
	for {
		switch c.step {
		case readStep:
			x, err := c.in.next()
			if err == netloop.ErrEmpty {
				if c.movable.Park() {
					return nil
				}
				continue
			}
			if err != nil {
				return err
			}
			c.step, c.unhandled = handleStep, x
		case handleStep:
			x := c.unhandled
			c.step, c.unhandled = readStep, nil
			c.enqueueRequest(x)
			c.handle(x)
			if c.in.holdsFrame() { // both responses then share one write
				continue
			}
			c.step = flushStep
		case flushStep:
			c.step = readStep
			c.flush()
			continue
		}
		if c.movable.Yield() {
			return nil
		}
	}
}

// serveStep is what serve does next. Between two steps, a loop may turn to other connections.
type serveStep int8

const (
	readStep serveStep = iota
	handleStep
	flushStep
)

// awaitAdmission returns when the connection may begin another frame.
func (c *conn) awaitAdmission() error {
	if err := c.waitForCapacity(); err != nil {
		return err
	}
	select {
	case <-c.server.stopped: // requests that are still in the read buffer are dropped
		return errStopping
	default:
	}
	return c.waitUntilUnmuted()
}

func (c *conn) handle(x *exchange) {
	if c.slowness.expected() && !c.movable.OnLoops() {
		wakePoller()
	}
	began := time.Now()
	if !c.callWithRecover(func() { c.server.handler.Handle(&x.Request) }) {
		// Another goroutine may still hold the request and read its frame until it responds. So the
		// frame is left to the garbage collector, and only its claims are released.
		x.claim.release()
		x.reserved.release()
	}
	took := time.Since(began)
	c.slowness.record(took)
	c.mu.Lock()
	c.mu.current = nil
	c.mu.Unlock()
	c.movable.Handled(took)
}

// callWithRecover runs a method of the handler. A panic closes this connection instead of stopping
// the broker.
func (c *conn) callWithRecover(call func()) (noPanic bool) {
	defer func() {
		if fault := recover(); fault != nil {
			c.server.cfg.Log.WithFields(logrus.Fields{"client": c.wire.Remote.String(), "stack": string(debug.Stack())}).
				Errorf("Handler panicked: %v", fault)
			c.kill(fmt.Errorf("handler panicked: %v", fault))
		}
	}()
	call()
	return true
}

func (c *conn) enqueueRequest(x *exchange) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.tail == nil {
		c.mu.head = x
	} else {
		c.mu.tail.next = x
	}
	c.mu.tail = x
	c.mu.current = x
	c.mu.inFlight++
	c.inProgress.Add(1)
	c.pipelinedFor = max(c.pipelinedFor-1, 0)
	if c.mu.inFlight >= pipelinedInFlight {
		c.pipelinedFor = pipelinedRequests
	}
	x.Pipelined = c.pipelinedFor > 0
	x.kind = c.in.lastKind
	x.frameSize = int64(len(x.Frame))
	c.mu.requestBytes += x.frameSize
}

// touch records traffic on the connection, for the idle timeout.
func (c *conn) touch() { c.wire.Touch(time.Now()) }

// waitForCapacity returns when the connection may take another request.
func (c *conn) waitForCapacity() error {
	for {
		c.mu.Lock()
		roomy := c.belowLimitsLocked()
		broken := c.mu.broken
		c.mu.Unlock()
		if broken != nil {
			return broken
		}
		if roomy {
			return nil
		}
		c.movable.Leave()
		c.flush()
		c.mu.Lock()
		for !c.belowLimitsLocked() && c.mu.broken == nil && !c.headReadyLocked() {
			c.mu.change.Wait()
		}
		c.mu.Unlock()
	}
}

func (c *conn) belowLimitsLocked() bool {
	return c.mu.inFlight < maxInFlight && c.mu.requestBytes < maxRequestBytes && c.mu.unsent < maxUnsentBytes
}

// headReadyLocked reports whether a response is ready and no goroutine is writing.
func (c *conn) headReadyLocked() bool {
	return c.mu.head != nil && c.mu.head.responded && !c.mu.writing
}

// stopReading makes the connection's goroutine stop reading and finish the requests in flight.
func (c *conn) stopReading() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.stopping = true
	c.interruptRead()
	c.mu.change.Broadcast()
}

// interruptRead sets a deadline in the past, which is the only way to wake a blocked Read without
// closing the socket.
func (c *conn) interruptRead() { _ = c.socket.SetReadDeadline(time.Unix(1, 0)) }

// drain waits until every request has its response and the responses are written.
func (c *conn) drain() error {
	for {
		c.flush()
		c.mu.Lock()
		for (c.mu.head != nil || c.mu.writing) && c.mu.broken == nil && !c.mu.clientGone && !c.headReadyLocked() {
			c.mu.change.Wait()
		}
		if c.mu.clientGone {
			c.killLocked(errClientGone)
		}
		done, broken := c.mu.head == nil && !c.mu.writing, c.mu.broken
		c.mu.Unlock()
		if done && broken == nil {
			c.sendCloseNotify()
		}
		if broken != nil || done {
			return broken
		}
	}
}

// kill ends the connection from any goroutine: reads, writes and waits on it fail.
func (c *conn) kill(reason error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.killLocked(reason)
}

func (c *conn) killLocked(reason error) {
	if c.mu.broken != nil {
		return
	}
	if reason == nil {
		reason = net.ErrClosed
	}
	c.mu.broken = reason
	close(c.killed)
	if errors.Is(reason, wire.ErrTryAnotherBroker) {
		c.control(func(fd int) { // makes Close send a reset
			_ = syscall.SetsockoptLinger(fd, syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1})
		})
	}
	if c.mu.writing {
		// Close in the background: Close blocks until the writer returns, and the writer may be in
		// sendfile on a stalled disk.
		go c.raw.Close()
	} else {
		_ = c.raw.Close() // the error, such as a reset by the client, is not worth logging
	}
	c.mu.change.Broadcast()
}

// control runs call with the socket's descriptor, unless the socket has none or is closed.
func (c *conn) control(call func(fd int)) {
	socket, ok := c.raw.(syscall.Conn)
	if !ok {
		return
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { call(int(fd)) })
	}
}

// finish waits for the writer and releases the unsent responses.
func (c *conn) finish() {
	c.mu.Lock()
	for c.mu.writing {
		c.mu.change.Wait()
	}
	head := c.mu.head
	c.mu.head, c.mu.tail = nil, nil
	reason := c.mu.broken
	// Log the request's failure in preference to the client's disconnect, which may only be its
	// reaction to the error response.
	if c.mu.failure != nil {
		reason = c.mu.failure
	}
	c.mu.Unlock()
	for x := head; x != nil; {
		next := x.next
		x.next = nil
		// No lock is needed: on a broken connection, no other goroutine sets responded.
		if x.responded {
			x.releaseResponse()
		}
		x = next
	}
	c.logEnd(reason)
}

// logEnd logs why a connection closed. Client faults and closes requested by the handler are logged
// for the operator, with a rate limit.
func (c *conn) logEnd(reason error) {
	log := c.server.cfg.Log.WithFields(logrus.Fields{"client": c.wire.Remote.String(), "listener": c.wire.Listener})
	var fault *protocolError
	if !errors.As(reason, &fault) || errors.Is(reason, wire.ErrTryAnotherBroker) {
		log.WithError(reason).Debug("Connection closed")
		return
	}
	if allowed, skipped := c.server.clientLogLimit.allow(time.Now()); allowed {
		if skipped > 0 {
			log = log.WithField("not_logged", skipped)
		}
		if failed, ok := errors.AsType[authenticationError](reason); ok {
			log.Infof("Failed authentication with /%s (%v)", c.from, failed)
			return
		}
		if errors.Is(reason, wire.ErrLate) {
			log.Infof("Closed the connection after a request that may be late: %v", wire.ErrLate)
			return
		}
		if errors.Is(reason, errStalled) {
			log.Infof("Closed the connection: %v", errStalled)
			return
		}
		log.WithError(reason).Info("Closed the connection after an invalid or unsupported request")
	}
}

// protocolError is a client's protocol violation, which closes its connection.
type protocolError struct{ error }

func (e *protocolError) Unwrap() error { return e.error }
