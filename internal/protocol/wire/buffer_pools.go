package wire

import (
	"runtime"
	"slices"
	"sync"
	"weak"
)

// perCorePool is the classPool of small buffers.
type perCorePool struct{ boxes sync.Pool }

// sliceHeaders pools the *[]byte values in which a perCorePool stores its buffers, so that put
// allocates nothing.
var sliceHeaders = sync.Pool{New: func() any { return new([]byte) }}

func (p *perCorePool) take() []byte {
	box, ok := p.boxes.Get().(*[]byte)
	if !ok {
		return nil
	}
	buf := *box
	*box = nil
	sliceHeaders.Put(box)
	return buf
}

func (p *perCorePool) put(buf []byte) {
	box := sliceHeaders.Get().(*[]byte)
	*box = buf
	p.boxes.Put(box)
}

// sharedPool is the classPool of large buffers. It has only as many as were in use at the same time.
// Like a sync.Pool, it loses those that are not used between two garbage collections.
type sharedPool struct {
	huge bool // the buffers are not kept even for one collection

	mu     sync.Mutex
	recent [][]byte               // put since the last collection
	aged   []weak.Pointer[[]byte] // freed by the next collection
}

func (p *sharedPool) take() []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	if last := len(p.recent) - 1; last >= 0 {
		buf := p.recent[last]
		p.recent = slices.Delete(p.recent, last, last+1)
		return buf
	}
	for len(p.aged) > 0 {
		last := len(p.aged) - 1
		box := p.aged[last].Value()
		p.aged = p.aged[:last]
		if box != nil {
			return *box
		}
	}
	return nil
}

func (p *sharedPool) put(buf []byte) {
	p.mu.Lock()
	p.recent = append(p.recent, buf)
	p.mu.Unlock()
	if p.huge {
		p.age()
	}
}

// age lets the next collection free the buffers that are idle now, unless they are taken before.
func (p *sharedPool) age() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, buf := range p.recent {
		p.aged = append(p.aged, weak.Make(&buf))
	}
	p.recent = slices.Delete(p.recent, 0, len(p.recent))
}

func init() { ageAfterNextCollection() }

func ageAfterNextCollection() {
	runtime.AddCleanup(new(*byte), func(struct{}) {
		for _, pool := range classes {
			if shared, ok := pool.(*sharedPool); ok {
				shared.age()
			}
		}
		ageAfterNextCollection()
	}, struct{}{})
}
