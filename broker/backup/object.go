package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"barnabas/internal/storage/backupstore"
	"barnabas/internal/storage/record"
)

// extentBytes limits an extent, unless one batch is larger. A restore reads whole extents.
const extentBytes = 1 << 20

// object collects the batches of a data object.
type object struct {
	number  int64
	buffer  []byte // in the order of their arrival
	extents []*extent
}

type extent struct {
	backupstore.Extent
	object *object
	size   int
	pieces [][2]int // ranges of object.buffer
}

// add appends a batch of a cursor. e describes that batch alone.
func (o *object) add(c *cursor, e *backupstore.Extent, batch []byte) {
	last := c.extent
	if last == nil || last.object != o || last.Epoch != e.Epoch || last.size+len(batch) > extentBytes {
		last = &extent{Extent: *e, object: o}
		c.extent, o.extents = last, append(o.extents, last)
	}
	last.To, last.LastCRC, last.Sparse, last.size = e.To, e.LastCRC, last.Sparse || e.Sparse, last.size+len(batch)
	from := len(o.buffer)
	o.buffer = append(o.buffer, batch...)
	if n := len(last.pieces); n > 0 && last.pieces[n-1][1] == from {
		last.pieces[n-1][1] = len(o.buffer)
	} else {
		last.pieces = append(last.pieces, [2]int{from, len(o.buffer)})
	}
}

// contents returns the extents by topic, so that a restore of one topic reads one range.
func (o *object) contents() []backupstore.Content {
	all := make([]backupstore.Content, len(o.extents))
	for i, e := range o.extents {
		all[i].Extent = e.Extent
		for _, p := range e.pieces {
			all[i].Pieces = append(all[i].Pieces, o.buffer[p[0]:p[1]])
		}
	}
	slices.SortStableFunc(all, func(a, b backupstore.Content) int { return cmp.Compare(a.Topic, b.Topic) })
	return all
}

// batch is a fetched batch, or a legacy message, whose CRC has been checked.
type batch struct {
	bytes         []byte
	next          int64 // the offset after it
	count         int64 // of its records; the maximum if only decompression would tell
	epoch         int32
	crc           uint32
	transactional bool
	marker        bool
	producer      int64
}

// splitBatches appends the whole batches of a response to all, up to one that is damaged.
func splitBatches(all []batch, records []byte) ([]batch, error) {
	for {
		e, rest, err := record.NextEntry(records)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return all, nil
		}
		b := batch{bytes: e, count: 1, epoch: -1}
		if err == nil {
			b.crc, err = backupstore.CheckEntry(e)
		}
		if err != nil {
			return all, fmt.Errorf("the source sent a damaged batch: %w", err)
		}
		if header, ok := e.Batch(); ok {
			b.count, b.epoch, b.transactional = int64(header.Count()), header.PartitionLeaderEpoch(), header.IsTransactional()
			b.marker, b.producer = b.transactional && header.IsControl(), header.ProducerID()
		} else if record.Message(e).Codec() != 0 {
			b.count = math.MaxInt64
		}
		b.next, records = e.LastOffset()+1, rest
		all = append(all, b)
	}
}
