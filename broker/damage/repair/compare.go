package repair

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// comparer compares the unverified gaps of compacted logs with the other replicas, one log at a
// time. A gap is a loss only if all of them show it: a single one may have missed a tombstone.
type comparer struct {
	queue   []commitlog.GapCheck
	current *comparison
	// Comparisons that wait for silent replicas. The others are not read again.
	waiting map[*commitlog.Log]*comparison
	due     time.Time // of the next round
	rounds  int       // in a row that left logs unsettled
}

// comparison is that of one log.
type comparison struct {
	check            commitlog.GapCheck
	lost             []commitlog.OffsetRange // by all replicas that were compared
	unasked          []int32                 // the first one is being compared
	compared, silent []int32

	keys      *liveKeys
	next      int64
	committed int64 // the other replica has to reach this offset, or it may lack later records
	readsOwn  bool  // the other replica's records are done
	throttle
}

// stepComparison returns the next request, or else the time until there is more to do; negative
// if there is nothing.
func (r *Repairer) stepComparison(now time.Time) (int32, kmsg.Request, time.Duration) {
	q := &r.comparer
	for {
		if q.current == nil {
			if sleep, ok := r.beginComparison(now); !ok {
				return 0, nil, sleep
			}
		}
		c := q.current
		switch {
		case len(c.lost) == 0 || len(c.unasked) == 0:
			if q.current = nil; len(c.lost) > 0 && len(c.silent) > 0 {
				q.waiting[c.check.Log] = c
			} else {
				q.rounds = 0
				_ = c.check.Settle(c.lost) // an error has taken the log directory offline
				if len(c.lost) > 0 {
					return 0, nil, time.Millisecond // the repair comes first
				}
			}
		case c.keys == nil && now.Before(r.timedOut[c.unasked[0]]):
			c.endReplica(false)
		case c.keys == nil:
			c.keys, c.committed, c.readsOwn = newLiveKeys(c.lost), c.check.Log.HighWatermark(), false
			c.next = max(c.lost[0].From, c.check.Log.StartOffset())
			c.committed = max(c.committed, c.lost[len(c.lost)-1].To)
		case now.Before(c.resumeAt):
			return 0, nil, c.resumeAt.Sub(now)
		case !c.readsOwn:
			return c.unasked[0], fetchRequest(c.check.Log, c.next, c.maxBytes()), 0
		case c.readOwn():
			return 0, nil, time.Millisecond // so that a repair need not wait for a large log
		}
	}
}

func (r *Repairer) beginComparison(now time.Time) (sleep time.Duration, ok bool) {
	q := &r.comparer
	for {
		if len(q.queue) == 0 {
			if now.Before(q.due) {
				return q.due.Sub(now), false
			}
			q.queue = slices.DeleteFunc(r.cfg.Logs.GapChecks(), func(c commitlog.GapCheck) bool { return r.isElsewhere(c.Log) })
			known := q.waiting
			q.waiting = map[*commitlog.Log]*comparison{}
			for _, check := range q.queue {
				if c := known[check.Log]; c != nil && slices.Equal(c.check.Gaps, check.Gaps) {
					q.waiting[check.Log] = c
				}
			}
			if len(q.queue) == 0 {
				q.rounds = 0
				return -1, false
			}
			q.due = now.Add(pauseAfter(q.rounds))
			q.rounds++
		}
		check := q.queue[0]
		q.queue = q.queue[1:]
		if replicas := r.cfg.Replicas(check.Log.TP()); replicas != nil {
			c := &comparison{check: check, unasked: slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return id == r.cfg.BrokerID })}
			if len(c.unasked) > 0 {
				c.lost = check.Gaps
			}
			if earlier := q.waiting[check.Log]; earlier != nil && slices.ContainsFunc(c.unasked, earlier.wasSilent) {
				c.lost, c.compared = earlier.lost, earlier.compared
				c.unasked = slices.DeleteFunc(c.unasked, func(id int32) bool { return slices.Contains(c.compared, id) })
			}
			q.current = c
			return 0, true
		}
	}
}

// respondToComparison handles the response to a comparison's Fetch.
func (r *Repairer) respondToComparison(now time.Time, resp kmsg.Response, err error) {
	c := r.comparer.current
	got, err := fetchedOf(resp, err)
	if c.waitsOut(now, err) {
		return
	}
	if errors.Is(err, context.DeadlineExceeded) {
		r.timedOut[c.unasked[0]] = now.Add(timeoutPause)
	}
	before := c.next
	if err == nil {
		c.next, err = eachRecord(got.RecordBatches, c.next, c.check.Log.Limits(), c.keys.theirs)
	}
	if err != nil || c.next == before && got.HighWatermark < c.committed {
		c.endReplica(false)
		return
	}
	next, more := c.keys.skipFrom(c.next)
	if more && c.next > before && (next < got.HighWatermark || got.HighWatermark < c.committed) {
		c.next = next
		return
	}
	c.readsOwn, c.next = true, 0
}

// readOwn reads some of this log, and reports whether there is more.
func (c *comparison) readOwn() bool {
	log := c.check.Log
	from := max(c.next, log.StartOffset())
	if len(c.keys.keys) == 0 || from >= log.EndOffset() {
		c.endReplica(true)
		return false
	}
	r, err := log.Read(from, commitlog.ReadOptions{MaxBytes: fetchBytes, MinOneBatch: true, UpTo: log.EndOffset()})
	var records []byte
	if err == nil && r.Bytes > 0 {
		records, err = r.Range.ReadAll()
		r.Range.Release()
	}
	if err == nil {
		c.next, err = eachRecord(records, from, log.Limits(), c.keys.own)
	}
	if err != nil || c.next == from {
		c.endReplica(err == nil)
		return false
	}
	return true
}

// endReplica ends the comparison with one replica. Unless it was compared, it shows nothing.
func (c *comparison) endReplica(compared bool) {
	if compared {
		c.lost, c.compared = c.keys.lost(c.check.Log.StartOffset()), append(c.compared, c.unasked[0])
	} else {
		c.silent = append(c.silent, c.unasked[0])
	}
	c.unasked, c.keys = c.unasked[1:], nil
}

func (c *comparison) wasSilent(id int32) bool { return slices.Contains(c.silent, id) }

// eachRecord passes the records at or after from to take, and returns the offset after the last
// whole batch.
func eachRecord(records []byte, from int64, limits record.Limits, take func(record.Batch, record.Record)) (next int64, _ error) {
	for next = from; ; {
		e, rest, err := record.NextEntry(records)
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return next, nil
		}
		if err != nil {
			return next, err
		}
		b, v2 := e.Batch()
		if !v2 {
			b = nil
		} else if err := b.CheckCRC(); err != nil {
			return next, err
		}
		for r, err := range e.Records(limits) {
			if err != nil {
				return next, err
			}
			if r.Offset >= from {
				take(b, r)
			}
		}
		next, records = max(next, e.LastOffset()+1), rest
	}
}
