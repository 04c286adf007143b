package netserver

import (
	"time"

	"barnabas/broker/wire"
)

const (
	// The pieces of an arriving frame are as large as what has arrived before, within these sizes.
	smallestPiece = 4 << 10
	largestPiece  = 64 << 10

	// A sender is quick if its last frame took less than quickDelay, plus its size at quickRate. The
	// delay covers a round trip between regions. Frames of up to trustFactor times that size are then
	// read straight into one buffer, which saves a copy.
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
	var head framePieces
	defer head.release()
	trusted := size <= r.trustedSize
	if !trusted {
		if err := r.readPieces(&head, size); err != nil {
			return nil, err
		}
	}
	if err := r.reserve(held, size, trusted || head.length == size); err != nil {
		return nil, err
	}
	frame := head.appendTo(wire.GetBuffer(size))
	head.release()
	frame, err := r.readRest(frame, size)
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
		if err := r.reserve(held, size, true); err != nil {
			return nil, err
		}
	}
	return r.readRest(wire.GetBuffer(size), size)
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

// readPieces reads a frame until it is complete, or the memory for arriving frames is used up. A piece
// is taken only when a byte for it is there, so a client that sends nothing holds nothing.
func (r *frameReader) readPieces(into *framePieces, size int) error {
	arriving := r.conn.server.memory.arriving
	r.beginProgress()
	for into.length < size {
		if err := r.fillTo(1); err != nil {
			return err
		}
		n := min(max(into.length, smallestPiece), largestPiece, size-into.length)
		if !arriving.TryAcquire(int64(n)) {
			return nil
		}
		into.held.add(arriving, int64(n))
		piece, err := r.readRest(wire.GetBuffer(n), n)
		into.buffers = append(into.buffers, piece)
		into.length += len(piece)
		if err != nil {
			return err
		}
	}
	return nil
}

// reserve charges the whole frame. If it has to wait, it first sends the responses that are ready.
func (r *frameReader) reserve(held *claim, size int, quick bool) error {
	c := r.conn
	requests := c.server.memory
	replicates := c.server.rules != nil && c.server.rules.BetweenBrokers(r.lastKind)
	lane := requests.laneOf(size, replicates, quick)
	pool := requests.take(lane, int64(size))
	if pool == nil {
		c.flush()
		r.endProgress()
		began := time.Now()
		c.waitForMemory(func() { pool = requests.wait(lane, int64(size), c.killed) })
		r.waited = time.Since(began)
	}
	if pool == nil {
		return errGivenUp
	}
	held.add(pool, int64(size))
	return nil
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
func (r *frameReader) stalled(now time.Time) bool {
	at := r.progressAt.Load()
	return at != 0 && now.Sub(time.Unix(0, at)) > stallAfter
}
