package peer

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/host/netloop"
	"barnabas/internal/protocol/wire"
)

// Line is a connection to another broker for a caller that waits for each response before its next
// request, as a follower's fetcher does. It writes and reads on its caller's goroutine and has none
// of its own: a request through a Peer wakes three other goroutines, which for a small fetch costs
// more than the fetch. It connects when first needed, and again when lost.
//
// Close may be called at any time; the other methods by one goroutine at a time.
type Line struct {
	cfg         Config
	format      *kmsg.RequestFormatter
	in          *bufio.Reader // reads from the socket
	correlation int32
	backoff     backoff
	ctx         context.Context // ends with Close
	stop        context.CancelFunc
	memory      *fetchMemory // nil without cfg.BoundFetches
	catchingUp  bool         // the last fetch got at least half of what it asked for

	mu struct {
		sync.Mutex
		socket securedConn // socket.Conn is nil while the line is not connected
	}
}

// lineBufferBytes lets one system call read the usual fetch response of a follower that is in sync.
const lineBufferBytes = 32 << 10

// maxLoopResponseBytes is the largest response that a network loop handles. Only a larger one can wait
// for memory.
const maxLoopResponseBytes = 2 * smallFetchBytes

// NewLine creates a Line, which connects at its first request. It ignores cfg.MaxInFlight.
func NewLine(cfg Config) *Line {
	cfg = cfg.withDefaults()
	l := &Line{
		cfg:     cfg,
		format:  kmsg.NewRequestFormatter(kmsg.FormatterClientID(cfg.ClientID)),
		in:      bufio.NewReaderSize(nil, lineBufferBytes),
		backoff: backoff{minWait: cfg.BackoffMin, maxWait: cfg.BackoffMax},
	}
	l.ctx, l.stop = context.WithCancel(context.Background())
	if cfg.BoundFetches {
		l.join(&sharedFetchMemory)
	}
	return l
}

// join gives the line a part of m until it is closed.
func (l *Line) join(m *fetchMemory) {
	l.memory = m
	m.lines.Add(1)
	context.AfterFunc(l.ctx, func() { m.lines.Add(-1) })
}

// Do sends a request at the version that its caller has set and waits for the response, for ctx, or
// for the time-out. A request that was sent and lost is not sent again: its caller knows whether it
// may be repeated. Errors wrap ErrNotSent when no byte of it went out, and ErrClosed after Close.
func (l *Line) Do(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return l.roundTrip(ctx, req, func(size int32) ([]byte, error) { return make([]byte, size), nil })
}

// Fetch is like Do, but for a fetch whose response may be big: the records in the response alias a
// pooled buffer, which is reused after release is called. If err is nil, the caller must call
// release once.
func (l *Line) Fetch(ctx context.Context, req *kmsg.FetchRequest) (resp *kmsg.FetchResponse, release func(), err error) {
	if l.memory != nil {
		return l.boundedFetch(ctx, req)
	}
	return l.fetch(ctx, req, func(int32) error { return nil })
}

// fetch calls admit with the size of the response, before it reads that.
func (l *Line) fetch(ctx context.Context, req *kmsg.FetchRequest, admit func(size int32) error) (*kmsg.FetchResponse, func(), error) {
	var body []byte
	response, err := l.roundTrip(ctx, req, func(size int32) ([]byte, error) {
		if size > maxLoopResponseBytes {
			netloop.CoroutineOf(ctx).Leave()
		}
		if err := admit(size); err != nil {
			return nil, err
		}
		body = wire.GetBuffer(int(size))[:size]
		return body, nil
	})
	if err != nil {
		return nil, nil, err
	}
	return response.(*kmsg.FetchResponse), func() { wire.PutBuffer(body) }, nil
}

// boundedFetch lowers req.MaxBytes to the line's part of the memory, and counts the response.
func (l *Line) boundedFetch(ctx context.Context, req *kmsg.FetchRequest) (*kmsg.FetchResponse, func(), error) {
	grant := l.memory.grant(int64(req.MaxBytes), l.catchingUp)
	// With less than MinBytes, every fetch would wait for its timeout.
	req.MaxBytes = max(int32(grant.bytes), min(req.MinBytes, req.MaxBytes))
	uncount := func() {}
	resp, free, err := l.fetch(ctx, req, func(size int32) error {
		l.catchingUp = int64(size) >= grant.bytes/2
		release, ok := l.memory.hold(grant, int64(size), l.ctx.Done())
		if !ok {
			return ErrClosed
		}
		uncount = release
		return nil
	})
	if err != nil {
		uncount()
		l.memory.end(grant)
		return nil, nil, err
	}
	return resp, func() {
		free()
		uncount()
		l.memory.end(grant)
	}, nil
}

// roundTrip sends one request and reads the response body into the slice that buffer returns.
func (l *Line) roundTrip(ctx context.Context, req kmsg.Request, buffer func(size int32) ([]byte, error)) (kmsg.Response, error) {
	frame := l.format.AppendRequest(wire.GetBuffer(0), req, l.correlation+1)
	if frame == nil {
		return nil, l.cfg.notSentError(req, errLongString)
	}
	l.correlation++
	deadline := time.Now().Add(l.cfg.Timeout)
	socket, fresh, err := l.ensureConnected(ctx, deadline)
	if err != nil {
		return nil, l.cfg.notSentError(req, l.closedOrContextError(ctx, err))
	}
	// Cancellation closes the connection: a late response would be mistaken for that of the next
	// request.
	if ctx.Done() != nil {
		stopWatching := context.AfterFunc(ctx, l.dropConnection)
		defer stopWatching()
	}
	// This fails only on a closed socket, where the write fails too.
	_ = socket.SetDeadline(deadline)
	resp, err := l.exchange(socket, req, frame, buffer)
	if err != nil {
		l.dropConnection()
		if fresh {
			l.backoff.failed(time.Now())
		}
		if err = l.cfg.readError(err); fresh && IsClose(err) {
			err = l.explainClose(ctx, req, err)
		}
		return nil, l.cfg.requestError(req, l.closedOrContextError(ctx, err))
	}
	if fresh {
		l.backoff.reset()
	}
	return resp, nil
}

// exchange sends frame, the encoding of req, and reads the response.
func (l *Line) exchange(socket net.Conn, req kmsg.Request, frame []byte, buffer func(size int32) ([]byte, error)) (kmsg.Response, error) {
	_, err := socket.Write(frame)
	wire.PutBuffer(frame)
	if err != nil {
		return nil, err
	}
	size, correlation, err := l.cfg.readHead(l.in)
	if err != nil {
		return nil, err
	}
	if correlation != l.correlation {
		return nil, unexpectedCorrelation(correlation)
	}
	body, err := buffer(size)
	if err != nil {
		return nil, err
	}
	return readBody(l.in, req, body)
}

// closedOrContextError returns ErrClosed or the error of ctx if either caused err, and otherwise
// err.
func (l *Line) closedOrContextError(ctx context.Context, err error) error {
	switch {
	case l.ctx.Err() != nil:
		return ErrClosed
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return err
}

// ensureConnected returns the socket, and connects first if there is none. fresh is true for a new
// connection, which has had no response yet.
func (l *Line) ensureConnected(ctx context.Context, deadline time.Time) (socket net.Conn, fresh bool, err error) {
	if socket = l.current(); socket != nil {
		return socket, false, nil
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	stop := context.AfterFunc(l.ctx, cancel)
	defer stop()
	if err := sleepUntil(ctx, l.backoff.until); err != nil {
		return nil, false, err
	}
	ready, err := l.cfg.connect(ctx)
	if err != nil {
		l.backoff.failed(time.Now())
		return nil, false, err
	}
	l.in.Reset(ready)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ctx.Err() != nil {
		_ = ready.Close()
		return nil, false, ErrClosed
	}
	l.mu.socket = ready
	return ready.Conn, true, nil
}

// current returns the socket, or nil if there is none or its SASL session is due for replacement.
func (l *Line) current() net.Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.socket.Conn != nil && l.mu.socket.expired(time.Now()) {
		l.dropConnectionLocked()
	}
	return l.mu.socket.Conn
}

// dropConnection closes the current connection, so that the next request reconnects. It may be
// called from any goroutine.
func (l *Line) dropConnection() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.dropConnectionLocked()
}

func (l *Line) dropConnectionLocked() {
	if l.mu.socket.Conn != nil {
		_ = l.mu.socket.Close()
		l.mu.socket = securedConn{}
	}
}

// Close ends the connection and fails current and later requests. It may be called again.
func (l *Line) Close() error {
	l.stop()
	l.dropConnection()
	return nil
}
