package netserver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"barnabas/broker/internal/ordering"
	"barnabas/broker/wire"
)

const (
	// A frame's buffer starts at initialFrameBuffer bytes and grows by growthFactor whenever it is
	// full. So beyond 4 KiB, a new client makes the server allocate at most 16 bytes per byte sent.
	// To avoid repeated copying, a connection that has sent a complete frame gets a buffer of that
	// size at once, up to maxTrustedSize.
	initialFrameBuffer = 4 << 10
	growthFactor       = 16
	maxTrustedSize     = 4 << 20

	// While other clients wait for memory, a frame that takes longer than stallAfter must arrive at
	// stallRate or faster.
	stallAfter = 10 * time.Second
	stallRate  = 64 << 10 // bytes per second
	// The rate measurement restarts after this many bytes, so that a fast start cannot hide a later
	// stall.
	stallResetBytes = 640 << 10
)

const (
	smallestBuffer = 512
	largestBuffer  = 8 << 10
)

// frameReader splits a connection's bytes into frames. It has a small buffer, so that one system
// call reads both the length and a small frame, and an idle connection uses little memory. Larger
// frames are read directly into their own memory. The buffer grows to fit the frames seen, up to
// largestBuffer.
type frameReader struct {
	conn        *conn
	from        io.Reader // the TLS connection, or else a socketReader
	buf         []byte
	start, end  int           // buf[start:end] is read but not yet consumed
	trustedSize int           // size of the largest complete frame so far, at most maxTrustedSize
	lastKind    ordering.Kind // of the last frame

	// Progress of the frame being read, for stall detection: when the measurement began (Unix ns; 0
	// if there is no frame or it waits for memory), and the bytes received since.
	stallWindowStart atomic.Int64
	stallWindowBytes atomic.Int64
}

// next reads one frame and charges it to the memory budget.
func (r *frameReader) next() (*exchange, error) {
	if err := r.conn.waitUntilUnmuted(); err != nil {
		return nil, err
	}
	if err := r.fillTo(4); err != nil {
		return nil, err
	}
	size := int32(binary.BigEndian.Uint32(r.buf[r.start:]))
	limit := r.conn.server.cfg.MaxRequestBytes
	if own := r.conn.wire.FrameLimit; own > 0 {
		limit = min(limit, own)
	}
	if size < 0 || size > limit {
		if beginsTLS(r.buf[r.start:]) {
			r.conn.wire.LoginFailure = unexpectedTLS
		}
		return nil, &protocolError{fmt.Errorf("request of %d bytes is outside the limit of %d%s", size, limit, guessWrongProtocol(r.buf[r.start:r.end]))}
	}
	r.start += 4
	if err := r.awaitTurn(int(size)); err != nil {
		return nil, err
	}
	x := &exchange{conn: r.conn}
	frame, err := r.readBody(&x.claim, int(size))
	r.stallWindowStart.Store(0)
	if err != nil {
		wire.PutBuffer(frame)
		r.conn.server.memory.release(&x.claim)
		return nil, err
	}
	r.trustedSize = max(r.trustedSize, min(int(size), maxTrustedSize))
	r.resizeBuffer(int(size) + 4)
	now := time.Now()
	r.conn.wire.Touch(now)
	x.Init(&r.conn.wire, frame, now, x)
	return x, nil
}

const unexpectedTLS = "the client uses TLS and this listener does not"

func beginsTLS(start []byte) bool { return start[0] == 0x16 && start[1] == 3 }

// guessWrongProtocol guesses the protocol of a stream that begins with an invalid length.
func guessWrongProtocol(start []byte) string {
	switch first := string(start[:4]); {
	case beginsTLS(start):
		return " (" + unexpectedTLS + ")"
	case first == "GET " || first == "POST" || first == "PUT " || first == "HEAD" || first == "OPTI":
		return " (the client sent an HTTP request)"
	default:
		return ""
	}
}

// readBody reads the size bytes of a frame. It returns its buffer after an error too.
func (r *frameReader) readBody(c *memoryClaim, size int) ([]byte, error) {
	room := size
	if size > r.trustedSize {
		// The first buffer is copied into the next, so it is no larger than the growth requires.
		room = min(r.trustedSize, (size+growthFactor-1)/growthFactor)
	}
	// The buffer must at least hold the bytes that have already arrived.
	room = min(size, max(initialFrameBuffer, room, r.end-r.start))
	if err := r.reserveMemory(c, room, size); err != nil {
		return nil, err
	}
	frame := wire.GetBuffer(room)
	taken := min(size, r.end-r.start)
	frame = append(frame, r.buf[r.start:r.start+taken]...)
	r.start += taken
	if len(frame) == size {
		return frame, nil
	}
	r.stallWindowBytes.Store(int64(taken))
	r.stallWindowStart.Store(time.Now().UnixNano())
	for len(frame) < size {
		if len(frame) == room {
			more := min(size, room*growthFactor)
			if err := r.reserveMemory(c, more-room, size); err != nil {
				return frame, err
			}
			grown := append(wire.GetBuffer(more), frame...)
			wire.PutBuffer(frame)
			frame, room = grown, more
		}
		n, err := r.read(frame[len(frame):room])
		frame = frame[:len(frame)+n]
		if r.stallWindowBytes.Add(int64(n)) >= stallResetBytes {
			r.stallWindowStart.Store(time.Now().UnixNano())
			r.stallWindowBytes.Store(0)
		}
		if err != nil {
			return frame, err
		}
		if len(frame) < size {
			r.conn.touch()
		}
	}
	return frame, nil
}

// reserveMemory reserves n more bytes of the memory budget for a frame of the given size. If it
// has to wait for them, it first sends the responses that are ready.
func (r *frameReader) reserveMemory(c *memoryClaim, n, size int) error {
	memory := r.conn.server.memory
	if memory.take(c, int64(n)) || r.mayExceedBudget(size) {
		return nil
	}
	r.conn.flush()
	began := r.stallWindowStart.Swap(0)
	waited := time.Now()
	if err := memory.wait(c, int64(n), r.conn.killed); err != nil {
		return err
	}
	if began != 0 {
		r.stallWindowStart.Store(began + int64(time.Since(waited)))
	}
	return nil
}

// mayExceedBudget reports whether a frame is read although the memory budget is used up. Each
// connection of an inter-broker listener may hold one small frame, so that probes and the
// authentication before them never wait for producers. That costs no more than its read buffer may.
func (r *frameReader) mayExceedBudget(size int) bool {
	c := r.conn
	if size > largestBuffer || !c.server.limiter.interBroker[c.acceptedBy.Name] {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.requestBytes == 0
}

// fillTo reads until the small buffer holds n bytes.
func (r *frameReader) fillTo(n int) error {
	for r.end-r.start < n {
		if err := r.fill(); err != nil {
			return err
		}
	}
	return nil
}

// fill reads once into the small buffer.
func (r *frameReader) fill() error {
	if r.start > 0 {
		copy(r.buf, r.buf[r.start:r.end])
		r.end -= r.start
		r.start = 0
	}
	n, err := r.read(r.buf[r.end:])
	r.end += n
	return err
}

// resizeBuffer grows the buffer for frames of the given size, and shrinks it after reading ahead. It
// does so only between frames.
func (r *frameReader) resizeBuffer(size int) {
	if len(r.buf) > largestBuffer && r.start == r.end {
		r.buf, r.start, r.end = make([]byte, largestBuffer), 0, 0
	}
	if size <= len(r.buf) || size > largestBuffer || r.start < r.end {
		return
	}
	room := len(r.buf)
	for room < size {
		room *= 2
	}
	r.buf, r.start, r.end = make([]byte, room), 0, 0
}

// read reads once from the socket.
func (r *frameReader) read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	if n > 0 {
		return n, nil
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return 0, errStopping // see interruptRead
	}
	return 0, err
}

// socketReader reads a TCP connection, by raw system calls if the next request is expected to be quick
// (see wire.Conn.Brief).
type socketReader struct {
	conn *conn
	raw  io.Reader // created on first use
}

func (r *socketReader) Read(p []byte) (int, error) {
	if !r.conn.wire.Brief() || len(p) > largestBuffer {
		return r.conn.raw.Read(p)
	}
	if r.raw == nil {
		r.raw = newRawReader(r.conn.raw)
	}
	return r.raw.Read(p)
}

// holdsFrame reports whether the buffer already holds the whole next frame.
func (r *frameReader) holdsFrame() bool {
	n := r.end - r.start
	return n >= 4 && int64(n-4) >= int64(binary.BigEndian.Uint32(r.buf[r.start:]))
}

// stalled reports whether the current frame arrives too slowly to keep its memory while others
// wait.
func (r *frameReader) stalled(now time.Time) bool {
	began := r.stallWindowStart.Load()
	if began == 0 {
		return false
	}
	took := now.Sub(time.Unix(0, began))
	return took > stallAfter && float64(r.stallWindowBytes.Load()) < stallRate*took.Seconds()
}
