package remoteread

import (
	"fmt"
	"io"

	"barnabas/broker/partition"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// Read implements partition.Remote. Like a local read, it returns batches of one segment.
func (r *Reader) Read(q partition.RemoteRead) (partition.RemoteRecords, error) {
	for q.Offset < min(q.UpTo, q.Log.LocalStartOffset()) {
		s, err := r.segmentAt(q.Log, q.Offset)
		if err != nil {
			return partition.RemoteRecords{}, err
		}
		found, exhausted, err := r.readSegment(s, &q)
		if !exhausted {
			return found, err
		}
		q.Offset = s.UsableEnd // compaction removed the segment's last offsets before the topic was tiered
	}
	if q.Offset >= q.UpTo {
		return partition.RemoteRecords{}, nil
	}
	return readLocal(&q)
}

func (r *Reader) segmentAt(log *commitlog.Log, offset int64) (Segment, error) {
	s, err := r.cfg.Source.SegmentAt(log, offset)
	if err == nil && (offset < s.Base || offset >= s.UsableEnd) {
		err = fmt.Errorf("no remote segment has offset %d", offset)
	}
	return s, err
}

func readLocal(q *partition.RemoteRead) (found partition.RemoteRecords, err error) {
	local, err := q.Log.Read(q.Offset, q.ReadOptions)
	if err == nil && q.ReadCommitted && local.Bytes > 0 {
		found.Aborted, err = local.AbortedTransactions(q.Offset, q.UpTo)
	}
	if err != nil || local.FirstEntryIncomplete {
		local.Range.Release()
		return partition.RemoteRecords{}, err
	}
	found.Range = local.Range
	return found, nil
}

// readSegment reads from the cached blocks of a segment. exhausted means that the segment has no
// usable batch at or after the offset.
func (r *Reader) readSegment(s Segment, q *partition.RemoteRead) (found partition.RemoteRecords, exhausted bool, err error) {
	blocks, buffers, err := r.hold(s, q)
	if err != nil {
		return found, false, err
	}
	var taken selection
	for _, buf := range buffers {
		if err = taken.add(buf.data, q, min(s.UsableEnd, q.UpTo)); err != nil || taken.full {
			break
		}
		taken.blocks++
	}
	switch {
	case taken.bytes == 0 && err != nil:
		r.logFailure(q.Log.TP(), err)
		r.cfg.Corrupt(s)
	case taken.bytes > 0 && q.ReadCommitted && taken.transactional:
		found.Aborted, err = r.aborted(s, q, taken.next)
	default:
		err = nil // the next read meets the bad batch again
	}
	if err != nil || taken.bytes == 0 {
		r.release(buffers)
		return partition.RemoteRecords{}, err == nil && !taken.tooLarge && s.UsableEnd < q.UpTo, err
	}
	if !q.Probe {
		r.advance(s, q, blocks, taken.blocks)
	}
	found.Range = vfs.NewRange(taken.pieces, 0, int64(taken.bytes), func() { r.release(buffers) })
	return found, false, nil
}

// hold returns the consecutive cached blocks that a read may need, and keeps their buffers from
// being reused. If the first block is not cached, it demands that one.
func (r *Reader) hold(s Segment, q *partition.RemoteRead) (blocks []*block, buffers []*buffer, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, nil, errClosed
	}
	now := r.cfg.Now()
	cached := r.segmentLocked(s, q, now)
	i, err := r.findLocked(cached, q.Offset, now)
	if err != nil {
		return nil, nil, err
	}
	if b := cached.blocks[i]; b.buffer == nil {
		b.wantedBy = q.Connection
		return nil, nil, r.demandLocked(b, now)
	}
	enough := cached.blocks[i].end + int64(q.MaxBytes)
	for _, b := range cached.blocks[i:] {
		if b.buffer == nil || len(blocks) > 0 && b.pos >= enough {
			break
		}
		b.buffer.refs++
		b.usedAt = now
		blocks, buffers = append(blocks, b), append(buffers, b.buffer)
	}
	return blocks, buffers, nil
}

// advance records that a read has consumed the first of its blocks, and reads ahead.
func (r *Reader) advance(s Segment, q *partition.RemoteRead, blocks []*block, consumed int) {
	r.mu.Lock()
	for i, b := range blocks[:min(consumed+1, len(blocks))] {
		b.consumed, b.readBy = i < consumed, q.Connection
	}
	now, last := r.cfg.Now(), blocks[min(consumed, len(blocks)-1)]
	window, beyond := last.window, 0
	if last.buffer != nil { // the segment may have been dropped with it otherwise
		beyond = r.readAheadLocked(last.segment, last.index()+1, window, window, now)
	}
	r.mu.Unlock()
	for beyond > 0 && s.UsableEnd < min(q.UpTo, q.Log.LocalStartOffset()) {
		offset := s.UsableEnd
		var err error
		if s, err = r.segmentAt(q.Log, offset); err != nil {
			return
		}
		r.mu.Lock()
		next := r.segmentLocked(s, q, now)
		if i, err := r.findLocked(next, offset, now); err == nil {
			beyond = r.readAheadLocked(next, i, beyond, window, now)
		} else {
			beyond = 0
		}
		r.mu.Unlock()
	}
}

// selection is the batches that a read returns.
type selection struct {
	pieces        pieces
	bytes         int
	blocks        int   // how many blocks were read to their end
	next          int64 // the offset after the last batch
	transactional bool
	full          bool // no further batch may be added
	tooLarge      bool // the next batch exceeds MaxBytes
}

// add selects the batches of a block that lie between the read's offset and end.
func (s *selection) add(data []byte, q *partition.RemoteRead, end int64) (err error) {
	from, to := 0, 0
	for to < len(data) {
		e := firstEntry(data[to:])
		last := e.LastOffset()
		if last < q.Offset {
			to += len(e)
			from = to
			continue
		}
		s.full = last >= end
		if s.full {
			if firstOffset(e) < end && end < q.UpTo {
				err = fmt.Errorf("the remote batch at offset %d ends after offset %d, where its segment diverges from the log", last, end)
			}
			break
		}
		if s.bytes+len(e) > q.MaxBytes && (s.bytes > 0 || !q.MinOneBatch) {
			s.full, s.tooLarge = true, true
			break
		}
		if err = checkEpoch(q.Log, e); err != nil {
			break
		}
		b, ok := e.Batch()
		s.transactional = s.transactional || ok && b.IsTransactional()
		s.bytes, s.next, to = s.bytes+len(e), last+1, to+len(e)
	}
	if to > from {
		s.pieces = append(s.pieces, data[from:to])
	}
	return err
}

// checkEpoch compares a batch's leader epoch, which no CRC covers, with the log's.
func checkEpoch(log *commitlog.Log, e record.Entry) error {
	b, ok := e.Batch()
	if !ok || b.PartitionLeaderEpoch() < 0 {
		return nil
	}
	if want, known := log.EpochAt(b.LastOffset()); known && want != b.PartitionLeaderEpoch() {
		return fmt.Errorf("the remote batch at offset %d has leader epoch %d, but the log has %d", b.BaseOffset(), b.PartitionLeaderEpoch(), want)
	}
	return nil
}

// pieces is a vfs.Lender of bytes in several buffers.
type pieces [][]byte

func (pieces) Name() string { return "remote segment" }

var _ vfs.Lender = pieces{}

func (p pieces) Lend(off int64, most int) ([]byte, error) {
	for _, piece := range p {
		if off < int64(len(piece)) {
			return piece[off:min(int64(len(piece)), off+int64(most))], nil
		}
		off -= int64(len(piece))
	}
	return nil, io.EOF
}

func (p pieces) ReadAt(dst []byte, off int64) (n int, err error) {
	for n < len(dst) && err == nil {
		var piece []byte
		piece, err = p.Lend(off+int64(n), len(dst)-n)
		n += copy(dst[n:], piece)
	}
	return n, err
}
