package backup

import (
	"fmt"
	"time"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// fetch is a cursor while it is fetched from one leader. It implements mirror.Sink.
type fetch struct {
	*cursor
	s    *session
	line *line
	at   location
	id   topicref.TopicID
	// Without topic ids, the batch at the last offset is the only sign of a topic that was created again.
	// mustCompare is set until the leader epochs were found to agree, and comparing while that batch is
	// fetched again.
	mustCompare, comparing bool
}

func (f *fetch) tp() topicref.TopicPartition {
	return topicref.TopicPartition{Topic: f.topic.Name, Partition: f.partition}
}

func (f *fetch) Begin(bool) (topicref.TopicID, int32) { return f.id, f.at.epoch }

func (f *fetch) FailLocked(err error, retried bool) {
	if retried {
		f.fail(err, time.Now())
	} else {
		f.s.abandon(f, err)
	}
}

// change runs an operation unless the cursor has left the line, and returns the state after it.
func (f *fetch) change(operation func(t *tracker, now time.Time) error) (state partition.FollowerState, err error) {
	f.s.locked(func() {
		if err = partition.ErrStale; f.s.fetches[f.cursor] != f {
			return
		}
		var failure error
		if f.wanted() {
			failure = operation(f.s.tracker, time.Now())
		}
		switch {
		case failure != nil:
			f.s.abandon(f, failure)
		case !f.wanted():
			f.s.detach(f)
		default:
			end := f.position()
			state, err = partition.FollowerState{Start: min(f.start(), end), End: end, HighWatermark: end, LatestEpoch: f.latestEpoch()}, nil
		}
	})
	return state, err
}

// position returns the fetch offset.
func (f *fetch) position() int64 {
	if f.comparing {
		return f.End - 1
	}
	return f.End
}

func (f *fetch) FollowerState(int32) (partition.FollowerState, error) {
	return f.change(func(*tracker, time.Time) error { return nil })
}

func (f *fetch) EndOffsetForEpoch(_, requested int32) (found int32, end int64, err error) {
	_, err = f.change(func(*tracker, time.Time) error {
		found, end = f.endOfEpoch(requested)
		return nil
	})
	return found, end, err
}

func (f *fetch) TruncateTo(_ int32, offset int64) (partition.FollowerState, error) {
	return f.change(func(t *tracker, now time.Time) error {
		if offset < f.position() {
			if f.comparing = false; f.topic.ID == "" {
				offset = 0
			}
			t.truncated(f.cursor, offset, now)
		}
		return nil
	})
}

// TruncateFully is called with the source's log start offset.
func (f *fetch) TruncateFully(_ int32, offset int64) (partition.FollowerState, error) {
	return f.change(func(t *tracker, now time.Time) error {
		if f.comparing = false; offset > f.End {
			t.startsAt(f.cursor, offset, now)
		}
		return nil
	})
}

func (f *fetch) AppendFetched(got partition.Fetched) (partition.FollowerState, error) {
	batches, damage := splitBatches(f.line.batches[:0], got.Records)
	f.line.batches = batches
	return f.change(func(t *tracker, now time.Time) error {
		if got.Offset != f.position() {
			return fmt.Errorf("fetched from offset %d instead of %d", got.Offset, f.position())
		}
		if f.mustCompare {
			f.mustCompare, f.comparing = false, f.End > max(got.LogStartOffset, f.start())
			if f.comparing {
				return nil
			}
		}
		if f.comparing && len(batches) == 0 {
			return damage
		}
		if f.comparing {
			if f.comparing = false; batches[0].next != f.End || batches[0].crc != f.LastCRC {
				t.truncated(f.cursor, 0, now)
				return nil
			}
			batches = batches[1:]
		}
		if len(batches) == 0 && damage != nil {
			return fmt.Errorf("at offset %d: %w", f.End, damage)
		}
		err := t.fetched(f.cursor, batches, got.HighWatermark, f.at.epoch, now)
		f.line.behind = f.line.behind || len(batches) > 0 && f.End < got.HighWatermark
		return err
	})
}
