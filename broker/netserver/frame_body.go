package netserver

import (
	"time"

	"barnabas/internal/host/memory"
	"barnabas/internal/protocol/wire"
)

const (
	// The pieces of an arriving frame are as large as what has arrived before, within these sizes.
	smallestPiece = 4 << 10
	largestPiece  = 64 << 10

	// A sender is quick if its last frame took less than quickDelay, plus its size at quickRate. The
	// delay covers a round trip between regions. Frames of up to trustFactor times that size may
	// then be read straight into one buffer, which saves a copy.
	quickDelay  = 150 * time.Millisecond
	quickRate   = 8 << 20 // bytes per second
	trustFactor = 4
)

// arrivedQuickly reports whether a frame's sender has been quick.
func arrivedQuickly(size int, took time.Duration) bool {
	return took <= quickDelay+time.Duration(size)*time.Second/quickRate
}

// readBody reads the size bytes of a frame, and charges them to held. It returns its buffer after an
// error too.
func (r *frameReader) readBody(held *claim, size int) ([]byte, error) {
	if size <= largestBuffer {
		return r.readTinyBody(held, size)
	}
	began := time.Now()
	r.waited = 0
	frame, err := r.readCharged(held, size, size <= r.trustedSize)
	if arrivedQuickly(size, time.Since(began)-r.waited) {
		r.trustedSize = max(r.trustedSize, trustFactor*size)
	} else {
		r.trustedSize = 0
	}
	return frame, err
}

// readTinyBody reads a frame that is no larger than a read buffer. A connection's only such frame counts
// as part of the connection, so heartbeats, probes and logins never wait for memory.
func (r *frameReader) readTinyBody(held *claim, size int) ([]byte, error) {
	if r.conn.holdsFrames() {
		return r.readCharged(held, size, true)
	}
	return r.readRest(wire.GetBuffer(size), size)
}

// readCharged reads a frame into one buffer if its sender is quick and memory is plentiful, and
// otherwise in pieces.
func (r *frameReader) readCharged(held *claim, size int, quick bool) ([]byte, error) {
	requests := r.conn.server.memory
	defer r.sharedBytes.Store(0)
	if quick && requests.advance(size) {
		defer requests.endAdvance(size)
		held.add(&requests.shared, int64(size))
		r.sharedBytes.Store(int64(size))
		return r.readRest(wire.GetBuffer(size), size)
	}
	replicates := r.conn.server.handler.BetweenBrokers(r.lastKind)
	reserve := requests.reserves[requests.laneOf(size, replicates, quick)]
	var head framePieces
	defer head.release()
	if err := r.readPieces(&head, size, reserve); err != nil {
		return nil, err
	}
	if head.length == size {
		head.held.moveTo(held)
	} else {
		held.add(reserve, int64(size))
	}
	frame := head.appendTo(wire.GetBuffer(size))
	head.release()
	r.sharedBytes.Store(0)
	return r.readRest(frame, size)
}

// framePieces is the start of a frame, in buffers that were taken as its bytes arrived.
type framePieces struct {
	buffers [][]byte
	length  int
	held    claim
}

func (p *framePieces) appendTo(frame []byte) []byte {
	for _, buffer := range p.buffers {
		frame = append(frame, buffer...)
	}
	return frame
}

func (p *framePieces) release() {
	for _, buffer := range p.buffers {
		wire.PutBuffer(buffer)
	}
	p.buffers = nil
	p.held.release()
}

// readPieces reads a frame until it is complete, or until the whole frame is charged to reserve. A
// piece is taken only when a byte for it is there, so a client that sends nothing holds nothing.
func (r *frameReader) readPieces(into *framePieces, size int, reserve *memory.Pool) error {
	shared := &r.conn.server.memory.shared
	for into.length < size {
		r.beginProgress()
		if err := r.fillTo(1); err != nil {
			return err
		}
		n := min(max(into.length, smallestPiece), largestPiece, size-into.length)
		next := shared.pieceOf(size, into.length, n)
		if !shared.take(next) {
			whole, err := r.awaitMemory(next, reserve, size)
			if whole || err != nil {
				return err
			}
		}
		into.held.add(shared, int64(n))
		r.sharedBytes.Add(int64(n))
		buffer, err := r.readRest(wire.GetBuffer(n), n)
		into.buffers = append(into.buffers, buffer)
		into.length += len(buffer)
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitMemory is like requestMemory.wait. If it has to wait, it first sends the responses that are
// ready.
func (r *frameReader) awaitMemory(next piece, reserve *memory.Pool, size int) (whole bool, err error) {
	if reserve.TryAcquire(int64(size)) {
		return true, nil
	}
	c := r.conn
	c.flush()
	r.endProgress()
	began := time.Now()
	c.waitForMemory(func() { whole, err = c.server.memory.wait(next, reserve, int64(size), c.killed) })
	r.waited += time.Since(began)
	return whole, err
}

// readRest appends to buffer until it has the given size: first what is in the read buffer, and then
// from the socket.
func (r *frameReader) readRest(buffer []byte, size int) ([]byte, error) {
	taken := min(size-len(buffer), r.end-r.start)
	buffer = append(buffer, r.buf[r.start:r.start+taken]...)
	r.start += taken
	r.progressBytes += taken
	if len(buffer) < size {
		r.beginProgress()
	}
	for len(buffer) < size {
		n, err := r.read(buffer[len(buffer):size])
		buffer = buffer[:len(buffer)+n]
		if err != nil {
			return buffer, err
		}
		r.noteProgress(n)
	}
	return buffer, nil
}

// beginProgress starts to watch the arrival of a frame, unless that has begun.
func (r *frameReader) beginProgress() {
	if r.progressAt.Load() == 0 {
		r.progressBytes = 0
		r.progressAt.Store(time.Now().UnixNano())
	}
}

func (r *frameReader) noteProgress(n int) {
	now := time.Now()
	r.conn.wire.Touch(now)
	r.progressBytes += n
	if r.progressBytes >= stallBytes {
		r.progressBytes = 0
		r.progressAt.Store(now.UnixNano())
	}
}

func (r *frameReader) endProgress() {
	if r.progressAt.Load() != 0 {
		r.progressAt.Store(0)
	}
}

// stalled reports whether the frame that is being read has all but stopped arriving.
func (r *frameReader) stalled(now time.Time) bool { return r.stalledFor(stallAfter, now) }

func (r *frameReader) stalledFor(least time.Duration, now time.Time) bool {
	at := r.progressAt.Load()
	return at != 0 && now.Sub(time.Unix(0, at)) > least
}
