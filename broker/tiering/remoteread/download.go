package remoteread

import (
	"slices"
	"time"
)

// startLocked starts the download of consecutive blocks, for which there is room.
func (r *Reader) startLocked(run []*block, window int, now time.Time) {
	whole, ends := run[0].extent, make([]int64, len(run))
	for i, b := range run {
		if !b.active {
			b.segment.busy++
		}
		b.active, b.consumed, b.usedAt, b.window, b.cost = true, false, now, window, r.costOf(b)
		b.readBy = 0
		r.used += b.cost
		r.quota.Take(now, blockSize(b.end-b.pos, r.cfg.BlockBytes))
		whole.end, ends[i] = b.end, b.end
	}
	r.resident = append(r.resident, run...)
	r.downloads++
	r.spawnLocked(func() { r.download(run, whole, ends) })
}

// download gets consecutive blocks with one request, and wakes the readers after each. It has no
// time limit: the store ends a request that makes no progress, by its configured timeouts.
func (r *Reader) download(run []*block, whole extent, ends []int64) {
	s, began := run[0].segment, r.cfg.Now()
	in, err := r.open(r.ctx, s.Segment, whole)
	if err == nil {
		for complete := true; complete && len(run) > 0; run, ends = run[1:], ends[1:] {
			var data []byte
			if data, err = in.next(ends[0]); err != nil {
				break
			}
			complete = in.at.pos == ends[0]
			r.store(run[0], data, in.at.offset)()
		}
		_ = in.Close() // what was read is verified
	}
	r.mu.Lock()
	now, wake := r.cfg.Now(), s.wake
	for _, b := range run {
		r.evictLocked(b)
	}
	if err != nil {
		run[0].err, run[0].failedAt = err, now
	}
	r.downloads--
	r.startQueuedLocked(now)
	r.mu.Unlock()
	if r.cfg.Downloaded != nil {
		r.cfg.Downloaded(now.Sub(began))
	}
	r.cfg.Observe(s.tp.Topic, Fetch, in.at.pos-whole.pos, err)
	if err != nil {
		r.logFailure(s.tp, err)
	}
	if len(run) > 0 {
		wake()
	}
}

// store puts a block's batches into the cache; next is the offset after them. If they are only the
// block's beginning, the rest becomes a new block.
func (r *Reader) store(b *block, data []byte, next int64) (wake func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s, i := b.segment, b.index()
	if end := b.pos + int64(len(data)); end < b.end {
		s.blocks = slices.Insert(s.blocks, i+1, &block{extent: extent{pos: end, end: b.end}, segment: s})
		r.chargeLocked(s, blockOverhead)
		b.end = end
	}
	if i+1 < len(s.blocks) {
		s.blocks[i+1].offset, s.blocks[i+1].exact = next, true
	}
	cost := max(b.cost, int64(cap(data)))
	r.used += cost - b.cost
	b.buffer, b.cost, b.attempt, b.usedAt = &buffer{data: data}, cost, attempt{}, r.cfg.Now()
	return s.wake
}
