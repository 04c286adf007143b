package record

import (
	"errors"
	"math"

	"barnabas/internal/host/memory"
)

// Work that clients can cause on any number of connections waits for its memory before it begins, and
// never while it holds some, so waiting cannot deadlock. There are two queues. Short work waits for
// memory.Codecs, where no holder decompresses more than maxOneShotBytes of a batch. Long work waits for
// memory.Recompression or memory.DownConversion. The cleaner, the scrubber and the coordinators do not
// wait: their number of goroutines bounds their memory.

// Expansion describes work on decompressed records.
type Expansion struct {
	// Pool is where the work waits, unless it is short.
	Pool *memory.Pool
	// InputBytes is the size of the records, decompressed if that is known.
	InputBytes int
	// HeldBytes is the size of the buffers that the work allocates, such as its output.
	HeldBytes int
	// Codec and Level are those with which the work compresses, if it does.
	Codec Codec
	Level int
}

const (
	maxShortInputBytes = 64 << 10
	// maxShortEncoderBytes excludes the zstd levels that are slow even for a small input.
	maxShortEncoderBytes = 4 << 20
)

func (x Expansion) isShort() bool {
	return x.InputBytes <= maxShortInputBytes && encoderBytes(x.Codec, x.Level) <= maxShortEncoderBytes
}

// allowance is the memory that a stream may take beyond a buffer for a whole batch. A stream that
// needs more raises it, sets exceeded, and fails with errAllowance.
type allowance struct {
	decoder, window int
	exceeded        bool
}

var errAllowance = errors.New("decompression needs more memory than was reserved")

// firstWindowAllowance holds all but unusually large records.
const firstWindowAllowance = 512 << 10

// bytes counts the window three times: it is copied when it grows, and a builder copies its record.
func (a *allowance) bytes() int64 { return int64(a.decoder) + 3*int64(a.window) }

// admitDecoder checks the memory of a streaming decoder. A nil allowance admits everything.
func (a *allowance) admitDecoder(bytes int) error {
	if a == nil || bytes <= a.decoder {
		return nil
	}
	a.decoder = bytes
	a.window = max(a.window, firstWindowAllowance)
	a.exceeded = true
	return errAllowance
}

// admitWindow checks the size of a stream's window. It is raised in large steps, since each step
// repeats the work.
func (a *allowance) admitWindow(bytes int) error {
	if a == nil || bytes <= a.window {
		return nil
	}
	a.window = min(bytes, math.MaxInt/4) * 4
	a.exceeded = true
	return errAllowance
}

// Expand calls work once there is memory for it. work must read records with the limits that it is
// given, and must not call Validate or Expand.
//
// What a batch needs shows only while it is decompressed. If that is more than was reserved, reading
// fails, and work is called again with more. So it must have no effect until it has read all records.
func (l Limits) Expand(x Expansion, work func(Limits, *memory.Lease) error) error {
	l.allowance = new(allowance)
	// A batch that is decompressed whole, and the records that a builder has yet to compress.
	fixed := wholeBytes + maxPendingBytes + int64(encoderBytes(x.Codec, x.Level)) + int64(x.HeldBytes)
	pool := x.Pool
	if x.isShort() {
		idle.trim()
		pool = memory.Codecs.Pool()
	}
	for {
		err := l.attempt(pool, fixed+l.allowance.bytes(), work)
		if !l.allowance.exceeded {
			return err
		}
		l.allowance.exceeded = false
		pool = x.Pool
	}
}

func (l Limits) attempt(pool *memory.Pool, bytes int64, work func(Limits, *memory.Lease) error) error {
	lease := pool.Lease(bytes, nil)
	defer lease.Release()
	return work(l, lease)
}

// acquireForWhole waits for the memory to decompress one batch whole.
func acquireForWhole() {
	pool := memory.Codecs.Pool()
	if !pool.TryAcquire(wholeBytes) {
		idle.trim()
		pool.Acquire(wholeBytes, nil)
	}
}
