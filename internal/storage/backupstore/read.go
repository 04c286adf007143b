package backupstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"barnabas/internal/storage/record"
)

// Reading is the progress of reading one partition of a point.
type Reading struct {
	Partition
	// Position is the next offset to read. It starts at Start or above.
	Position int64
	// Append gets whole batches, which are valid during the call. The first may begin below Start.
	Append func(batches []byte) error
	// Concurrent lets Append run at the same time as those of other Readings.
	Concurrent bool
	// Err is why the last call of Read has not reached End.
	Err error

	object int64 // no data object below this number has the batch at Position
}

const (
	// A request reads up to readBytes, unless one extent is larger, and up to skipBytes between two extents.
	readBytes  = 8 << 20
	skipBytes  = 256 << 10
	readsAhead = 4
	appenders  = 4 // one alone is slower than the downloads
)

// request is a range of a data object.
type request struct {
	object Object
	index  *Index
	parts  []part
}

// part is an extent that takes a Reading from one offset to another.
type part struct {
	extent   *Extent
	reading  *Reading
	from, to int64
	last     bool // of its span

	batches []byte
	err     error
}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Read advances each Reading to its End, or sets its Err. It can be called again. It reads each data
// object once for all partitions, and passes on no batch that fails a checksum.
func (s *Store) Read(ctx context.Context, objects Objects, readings []*Reading) error {
	for _, r := range readings {
		r.Err = nil
	}
	// A span may be in older objects than the one before it, so each has its own pass.
	for {
		p := plan{byLog: map[LogID]*planned{}, first: NoEnd}
		for _, r := range readings {
			if log, end := r.Spans.At(r.Position); r.Position < r.End && r.Err == nil {
				p.byLog[log], p.first = &planned{r, r.Position, min(end, r.End)}, min(p.first, r.object)
			}
		}
		if len(p.byLog) == 0 {
			return nil
		}
		q := search{store: s, objects: objects, first: p.first, offsets: map[LogID][2]int64{}}
		for log, span := range p.byLog {
			q.offsets[log] = [2]int64{span.position, span.end}
		}
		p.run(ctx, s, q.results(ctx))
		// Locators only save requests. No batch counts as missing because they lack it.
		p.run(ctx, s, objects.From(p.first))
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for _, left := range p.byLog {
			left.Err = cmp.Or(left.Err, fmt.Errorf("%w %d: %w", ErrNoOffset, left.position, cmp.Or(p.failure, p.missing, errNoExtent)))
		}
	}
}

// ErrNoOffset is wrapped by the error of a log whose next offset was not found. The offset follows its text.
var ErrNoOffset = errors.New("no data object has offset")

var errNoExtent = errors.New("the point has expired, or the topic was erased")

// plan finds the extents of one span of each Reading.
type plan struct {
	byLog map[LogID]*planned // the spans that are not complete
	first int64
	dense bool // most bytes of the last object were wanted
	// These are errors of indexes. An object may be missing because no point needs it any more.
	failure, missing error
}

type planned struct {
	*Reading
	position, end int64
}

func (p *plan) ended(ctx context.Context) bool {
	return len(p.byLog) == 0 || p.failure != nil && !IsLost(p.failure) || ctx.Err() != nil
}

// run reads ranges of ever more objects at a time, and whole objects after one that was mostly wanted.
func (p *plan) run(ctx context.Context, s *Store, objects iter.Seq[Object]) {
	next, stop := iter.Pull(objects)
	defer stop()
	for count := 1; !p.ended(ctx); count = min(2*count, 256) {
		var some []Object
		for range count {
			if o, ok := next(); ok {
				some = append(some, o)
			}
		}
		if len(some) == 0 {
			return
		}
		if p.readRanges(ctx, s, some); p.dense && !p.ended(ctx) {
			p.readWhole(ctx, s, next)
		}
	}
}

func (p *plan) readRanges(ctx context.Context, s *Store, objects []Object) {
	for req, buffer := range InOrder(ctx, p.requests(ctx, s, slices.Values(objects)), readsAhead, s.download) {
		applyAll(req.object, req.parts)
		buffers.Put(buffer)
	}
}

func (p *plan) requests(ctx context.Context, s *Store, objects iter.Seq[Object]) iter.Seq[*request] {
	return func(yield func(*request) bool) {
		for o, x := range s.Indexes(ctx, objects) {
			if errors.Is(x.Err, ErrNotFound) {
				p.missing = x.Err
				continue
			} else if x.Err != nil {
				if !IsLost(x.Err) {
					p.failure = x.Err
					return
				}
				p.failure = cmp.Or(p.failure, x.Err)
				continue
			}
			for _, req := range p.requestsOf(o, x.Index) {
				if !yield(req) {
					return
				}
			}
			if len(p.byLog) == 0 {
				return
			}
		}
	}
}

func (p *plan) requestsOf(o Object, x *Index) (all []*request) {
	var req *request
	wanted := x.size
	for i := range x.Extents {
		e := &x.Extents[i]
		span := p.byLog[e.Log]
		if span == nil || e.From > span.position || e.To <= span.position {
			continue
		}
		if req == nil || e.position-x.end(req.parts[len(req.parts)-1].extent) > skipBytes || x.end(e)-req.parts[0].extent.position > readBytes {
			req = &request{object: o, index: x}
			all = append(all, req)
		}
		to := min(e.To, span.end)
		wanted += x.end(e) - e.position
		req.parts = append(req.parts, part{extent: e, reading: span.Reading, from: span.position, to: to, last: to == span.end})
		if span.position = to; to == span.end {
			delete(p.byLog, e.Log)
		}
	}
	p.dense = len(all) > 0 && 4*wanted >= 3*x.Size()
	return all
}

// download fills in the parts of a request, and returns their buffer.
func (s *Store) download(ctx context.Context, req *request) *[]byte {
	x, buffer, first := req.index, buffers.Get().(*[]byte), req.parts[0].extent.position
	*buffer = resize(*buffer, x.end(req.parts[len(req.parts)-1].extent)-first)
	var failure error
	err := s.retry(ctx, x.key, func() (damage error) {
		if failure = s.readRange(ctx, x.key, first, *buffer); failure != nil {
			return failure
		}
		for i := range req.parts {
			p := &req.parts[i]
			p.batches, p.err = x.open(p.extent, (*buffer)[p.extent.position-first:x.end(p.extent)-first])
			damage = cmp.Or(damage, p.err)
		}
		return damage
	})
	for i := range req.parts {
		if p := &req.parts[i]; failure != nil || p.err != nil {
			p.err = err
		}
	}
	return buffer
}

// applyAll passes on the parts of one object, those of each Reading in their order.
func applyAll(o Object, parts []part) {
	byReading := map[*Reading][]part{}
	for _, p := range parts {
		if p.reading.Concurrent {
			byReading[p.reading] = append(byReading[p.reading], p)
		} else {
			p.apply(o)
		}
	}
	var running errgroup.Group
	running.SetLimit(appenders)
	for _, parts := range byReading {
		running.Go(func() error {
			for _, p := range parts {
				p.apply(o)
			}
			return nil
		})
	}
	_ = running.Wait() // each Reading holds its own error
}

func (p *part) apply(o Object) {
	r := p.reading
	if r.Err != nil {
		return
	}
	if r.Err = p.err; r.Err == nil && (p.from > p.extent.From || p.to < p.extent.To) {
		p.batches, r.Err = Between(p.batches, p.from, p.to)
	}
	if r.Err == nil && len(p.batches) > 0 {
		r.Err = r.Append(p.batches)
	}
	if r.Err != nil {
		return
	}
	if r.Position, r.object = p.to, o.Number; p.last {
		r.object = 0
	}
}

// Between returns the batches whose last offset is at least from, and below to.
func Between(batches []byte, from, to int64) ([]byte, error) {
	for rest := batches; len(rest) > 0; {
		e, after, err := record.NextEntry(rest)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%w: %v", ErrDamaged, err)
		case e.LastOffset() < from:
			batches = after
		case e.LastOffset() >= to:
			return batches[:len(batches)-len(rest)], nil
		}
		rest = after
	}
	return batches, nil
}

// CheckEntry checks the CRC that a batch or a legacy message carries, and returns it.
func CheckEntry(e record.Entry) (uint32, error) {
	if b, ok := e.Batch(); ok {
		return b.CRC(), b.CheckCRC()
	}
	return record.Message(e).CRC(), record.Message(e).CheckCRC()
}
