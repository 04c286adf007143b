package remoteread

import (
	"cmp"
	"context"
	"slices"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

var notFound = partition.FoundOffset{Timestamp: record.NoTimestamp, Offset: partition.None, LeaderEpoch: partition.None}

// span is the offsets [from, to) of a segment.
type span struct {
	Segment
	from, to int64
}

// lookupRetryTime is how long a failing lookup by time is retried before the client gets the error.
// librdkafka passes that error to the application, which should not notice a short outage.
const lookupRetryTime = 3 * time.Second

// FindTime implements partition.Remote.
func (r *Reader) FindTime(log *commitlog.Log, from, to, ts int64, newest bool, done func(partition.FoundOffset, error)) {
	giveUp := r.cfg.Now().Add(lookupRetryTime)
	run(r, &r.lookups, lookupTimeout, func(ctx context.Context) (partition.FoundOffset, error) {
		found, err := r.findTime(ctx, log, from, to, ts, newest)
		for err != nil && r.cfg.Go == nil && ctx.Err() == nil && r.cfg.Now().Before(giveUp) {
			time.Sleep(retryBackoff)
			found, err = r.findTime(ctx, log, from, to, ts, newest)
		}
		if err != nil {
			r.logFailure(log.TP(), err)
		}
		return found, err
	}, done)
}

func (r *Reader) findTime(ctx context.Context, log *commitlog.Log, from, to, ts int64, newest bool) (partition.FoundOffset, error) {
	var candidates []span
	for from = max(from, log.StartOffset()); from < to; {
		s, err := r.segmentAt(log, from)
		if err != nil {
			return notFound, err
		}
		part := span{s, from, min(s.UsableEnd, to)}
		switch from = part.to; {
		case s.MaxTimestamp < ts:
		case newest:
			candidates = append(candidates, part)
		default:
			if found, err := r.search(ctx, log, part, ts, false); err != nil || found.Offset >= 0 {
				return found, err
			}
		}
	}
	return r.findNewest(ctx, log, candidates, ts)
}

// findNewest finds the first record with the largest timestamp, if that is at least ts.
func (r *Reader) findNewest(ctx context.Context, log *commitlog.Log, candidates []span, ts int64) (partition.FoundOffset, error) {
	slices.SortStableFunc(candidates, func(a, b span) int { return cmp.Compare(b.MaxTimestamp, a.MaxTimestamp) })
	best := notFound
	for _, s := range candidates {
		if s.MaxTimestamp < best.Timestamp || s.MaxTimestamp == best.Timestamp && s.from > best.Offset {
			break
		}
		found, err := r.search(ctx, log, s, s.MaxTimestamp, false)
		if err == nil && found.Offset < 0 { // the segment's newest record is outside the span
			found, err = r.search(ctx, log, s, max(ts, best.Timestamp), true)
		}
		if err != nil {
			return notFound, err
		}
		if found.Timestamp > best.Timestamp || found.Timestamp == best.Timestamp && found.Offset < best.Offset {
			best = found
		}
	}
	return best, nil
}

// search finds a span's first record whose timestamp is ts or later. With newest, it goes on to the
// first record with the largest timestamp.
func (r *Reader) search(ctx context.Context, log *commitlog.Log, s span, ts int64, newest bool) (partition.FoundOffset, error) {
	found, from := notFound, s.from
	if s.Size > r.cfg.BlockBytes {
		index, err := r.cfg.Source.Index(ctx, s.Segment, TimeIndex)
		if err != nil {
			return found, err
		}
		from = max(from, commitlog.OffsetInTimeIndex(index, s.Base, ts))
	}
	if from >= s.to {
		return found, nil
	}
	err := r.scan(ctx, s.Segment, from, s.to, func(e record.Entry) (bool, error) {
		if b, ok := e.Batch(); ok && b.MaxTimestamp() < ts {
			return true, nil
		}
		if err := checkEpoch(log, e); err != nil {
			return false, err
		}
		for rec, err := range e.Records(log.Limits()) {
			if err != nil {
				return false, err
			}
			if rec.Timestamp >= ts && rec.Offset >= s.from && rec.Offset < s.to {
				found.Timestamp, found.Offset, ts = rec.Timestamp, rec.Offset, rec.Timestamp+1
				if !newest {
					return false, nil
				}
			}
		}
		return true, nil
	})
	return found, err
}
