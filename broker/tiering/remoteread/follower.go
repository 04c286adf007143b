package remoteread

import (
	"context"
	"fmt"
	"slices"

	"barnabas/broker/partition"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// FollowerStart implements partition.Remote.
func (r *Reader) FollowerStart(log *commitlog.Log, leader partition.LeaderTier, done func(partition.RemoteStart, error)) {
	run(r, &r.followers, followerTimeout, func(ctx context.Context) (partition.RemoteStart, error) {
		start, err := r.followerStart(ctx, log, leader)
		r.cfg.Observe(log.TP().Topic, BuildState, 0, err)
		return start, err
	}, done)
}

// followerStart uses the segment that has the offset before the leader's local log. Normally the
// follower continues after that segment, with its producer snapshot. But an unclean election may
// have replaced the segment's later offsets, so that is done only if the leader is known to have
// them. Otherwise the follower continues at the leader's local start offset.
func (r *Reader) followerStart(ctx context.Context, log *commitlog.Log, leader partition.LeaderTier) (partition.RemoteStart, error) {
	start := partition.RemoteStart{Start: leader.Start, Offset: leader.LocalStart}
	s, err := r.cfg.Source.SegmentInEpoch(log, leader.Epoch, leader.LocalStart-1)
	if err != nil {
		return start, err
	}
	if start.Epochs, err = r.cfg.Source.Index(ctx, s, LeaderEpochs); err != nil {
		return start, err
	}
	epochAt, err := commitlog.ParseEpochCheckpoint(start.Epochs)
	if err != nil {
		return start, err
	}
	if epoch, _ := epochAt(leader.LocalStart - 1); epoch != leader.Epoch {
		return start, fmt.Errorf("the remote leader epoch checkpoint has epoch %d at offset %d, but the leader has %d",
			epoch, leader.LocalStart-1, leader.Epoch)
	}
	if s.End == s.UsableEnd && s.End <= leader.EpochEnd {
		start.Offset = s.End
	}
	start.Snapshot, err = r.producersAt(ctx, log, s, start, epochAt)
	return start, err
}

// producersAt returns the producer snapshot at start.Offset; s has the offset before it. It goes
// back to the nearest segment that ends within the leader's history and has a valid snapshot, and
// replays the batches from there on.
func (r *Reader) producersAt(
	ctx context.Context, log *commitlog.Log, s Segment, start partition.RemoteStart, epochAt func(int64) (int32, bool),
) ([]byte, error) {
	var replay []span
	producers, from := new(commitlog.ProducerReplay), start.Offset
	for epoch, _ := epochAt(from - 1); ; {
		if last, _ := epochAt(s.End - 1); s.End <= start.Offset && s.End == s.UsableEnd && last == epoch {
			loaded, err := r.producersAfter(ctx, s)
			if err != nil {
				return nil, err
			}
			if loaded != nil {
				producers, from = loaded, s.End
				break
			}
		}
		replay, from = append(replay, span{s, s.Base, from}), s.Base
		var known bool
		epoch, known = epochAt(from - 1)
		if !known {
			break
		}
		var err error
		s, err = r.cfg.Source.SegmentInEpoch(log, epoch, from-1)
		if err != nil && from > start.Start {
			return nil, err
		} else if err != nil {
			break // the earlier records are deleted, and their producers are forgotten
		}
	}
	for _, s := range slices.Backward(replay) {
		if s.to <= from {
			continue
		}
		err := r.scan(ctx, s.Segment, max(s.from, from), s.to, func(e record.Entry) (bool, error) {
			if b, ok := e.Batch(); ok {
				return true, producers.Apply(b)
			}
			return true, nil
		})
		if err != nil {
			return nil, err
		}
	}
	return producers.Snapshot(), nil
}
