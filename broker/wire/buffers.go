package wire

import (
	"math/bits"
	"sync"
	"weak"
)

// Buffers come in size classes, four per power of two, from 1 KiB to 128 MiB. Each class has its
// own pool, so that megabyte requests create no garbage and small requests do not pin big buffers.
const (
	smallestShift = 10
	largestShift  = 27
	perDoubling   = 4
	classCount    = (largestShift-smallestShift)*perDoubling + 1
)

// maxRetainedBytes is the largest buffer that a pool keeps from the garbage collector.
const maxRetainedBytes = 16 << 20

var classes [classCount]classPool

// classPool holds the idle buffers of a size class.
//
// A sync.Pool keeps a buffer for each core, and for two collections. That would multiply the memory
// of one huge request. So all cores share the huge buffers, and the next collection frees them.
type classPool struct {
	usual sync.Pool

	mu   sync.Mutex
	huge []weak.Pointer[[]byte]
}

// takeHuge returns nil if no buffer is left.
func (p *classPool) takeHuge() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.huge) > 0 {
		last := len(p.huge) - 1
		box := p.huge[last].Value()
		p.huge = p.huge[:last]
		if box != nil {
			return *box
		}
	}
	return nil
}

func (p *classPool) putHuge(buf []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.huge = append(p.huge, weak.Make(&buf))
}

// sliceHeaders pools the *[]byte values in which buffers are stored in their pools, so that
// PutBuffer allocates nothing.
var sliceHeaders = sync.Pool{New: func() any { return new([]byte) }}

// GetBuffer returns an empty buffer with capacity for at least n bytes. The caller may append
// beyond that capacity. The memory is not zeroed.
func GetBuffer(n int) []byte {
	class := classFor(n)
	if class >= classCount {
		return make([]byte, 0, n)
	}
	if classSize(class) > maxRetainedBytes {
		if buf := classes[class].takeHuge(); buf != nil {
			return buf
		}
	} else if box, ok := classes[class].usual.Get().(*[]byte); ok {
		buf := *box
		*box = nil
		sliceHeaders.Put(box)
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
	if classSize(class) > maxRetainedBytes {
		classes[class].putHuge(buf[:0])
		return
	}
	box := sliceHeaders.Get().(*[]byte)
	*box = buf[:0]
	classes[class].usual.Put(box)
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
