package wire

import "math/bits"

// Buffers come in size classes, four per power of two, from 1 KiB to 128 MiB. Each class has its
// own pool, so that megabyte requests create no garbage and small requests do not pin big buffers.
const (
	smallestShift = 10
	largestShift  = 27
	perDoubling   = 4
	classCount    = (largestShift-smallestShift)*perDoubling + 1
)

// A sync.Pool takes no lock, but keeps a buffer for each core, however few are in use. So only small
// buffers have one. All cores share the larger ones, whose use takes far longer than their lock.
const (
	maxPerCoreBytes = 32 << 10
	// maxRetainedBytes is the largest buffer that a pool keeps from the garbage collector.
	maxRetainedBytes = 16 << 20
)

// classPool holds the idle buffers of a size class.
type classPool interface {
	take() []byte // returns nil if no buffer is left
	put(buf []byte)
}

var classes = newClassPools()

func newClassPools() (pools [classCount]classPool) {
	for class := range pools {
		if size := classSize(class); size <= maxPerCoreBytes {
			pools[class] = new(perCorePool)
		} else {
			pools[class] = &sharedPool{huge: size > maxRetainedBytes}
		}
	}
	return pools
}

// GetBuffer returns an empty buffer with capacity for at least n bytes. The caller may append
// beyond that capacity. The memory is not zeroed.
func GetBuffer(n int) []byte {
	class := classFor(n)
	if class >= classCount {
		return make([]byte, 0, n)
	}
	if buf := classes[class].take(); buf != nil {
		return buf
	}
	return make([]byte, 0, classSize(class))
}

// PutBuffer returns a buffer to the pool. Neither it nor an alias may be used afterwards. It need
// not come from GetBuffer.
func PutBuffer(buf []byte) {
	class := classFor(cap(buf))
	if class < classCount && classSize(class) > cap(buf) {
		class-- // round down: every buffer in a pool has at least its class's size
	}
	if class < 0 || class >= classCount {
		return
	}
	classes[class].put(buf[:0])
}

// classSize returns the buffer size of a size class. The sizes are 1, 5/4, 6/4 and 7/4 times a
// power of two.
func classSize(class int) int {
	return (perDoubling + class%perDoubling) << (smallestShift - 2 + class/perDoubling)
}

// classFor is the smallest class whose buffers have room for n bytes.
func classFor(n int) int {
	if n <= 1<<smallestShift {
		return 0
	}
	shift := bits.Len(uint(n-1)) - 1 // 2^shift <= n-1 < 2^(shift+1)
	quarter := 1 << (shift - 2)
	return (shift-smallestShift)*perDoubling + (n-1-1<<shift)/quarter + 1
}
