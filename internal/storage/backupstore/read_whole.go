package backupstore

import (
	"context"
	"sync/atomic"

	"barnabas/internal/host/objectstore"
)

// maxWhole limits the memory of an object that is read whole. Only a very large batch makes one larger.
const maxWhole = 34 << 20

// wholeObject is a data object whose extents are all intact.
type wholeObject struct {
	*Index
	batches map[*Extent][]byte
	buffer  *[]byte
}

// readWhole reads each object with one request, for as long as most of their bytes are wanted. Ranges
// take up to seven, and a store may read a whole part of an upload for each.
func (p *plan) readWhole(ctx context.Context, s *Store, next func() (Object, bool)) {
	var sparse atomic.Bool
	objects := func(yield func(Object) bool) {
		for !sparse.Load() {
			if o, ok := next(); !ok || !yield(o) {
				return
			}
		}
	}
	for o, whole := range InOrder(ctx, objects, readsAhead, s.downloadWhole) {
		if whole == nil { // ranges are retried, and damage fails only the partitions that it concerns
			p.readRanges(ctx, s, []Object{o})
		} else {
			var parts []part
			for _, req := range p.requestsOf(o, whole.Index) {
				for _, part := range req.parts {
					part.batches = whole.batches[part.extent]
					parts = append(parts, part)
				}
			}
			applyAll(o, parts)
			buffers.Put(whole.buffer)
		}
		if sparse.Store(!p.dense); p.ended(ctx) {
			return
		}
	}
}

// downloadWhole returns nil after any failure.
func (s *Store) downloadWhole(ctx context.Context, o Object) *wholeObject {
	body, err := s.Objects.Get(ctx, s.prefix+o.Key(), 0, objectstore.Whole)
	if err != nil {
		return nil
	}
	defer body.Close()
	x, err := s.readIndex(o.Key(), body)
	if err != nil || x.Size() > maxWhole {
		return nil
	}
	whole := &wholeObject{x, make(map[*Extent][]byte, len(x.Extents)), buffers.Get().(*[]byte)}
	*whole.buffer = resize(*whole.buffer, x.Size())
	for i := range x.Extents {
		e := &x.Extents[i]
		stored := (*whole.buffer)[e.position:x.end(e)]
		if err = fill(body, stored); err == nil {
			whole.batches[e], err = x.open(e, stored)
		}
		if err != nil {
			return nil
		}
	}
	return whole
}
