package fetcher

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/wire"
)

// partitionError is an error that the leader returned for one partition, to be logged.
type partitionError struct {
	tp  topicref.TopicPartition
	err error
}

// handleFetch handles a fetch response and returns the appends and truncations to perform. A
// partition error delays that partition (H40); a top-level error delays all.
func (c *core) handleFetch(now time.Time, req *fetchRequest, resp *kmsg.FetchResponse, err error) ([]op, []partitionError) {
	s := &c.session
	if err != nil {
		s.restart()
		return nil, c.delayAll(now, err)
	}
	switch e := kerr.ErrorForCode(resp.ErrorCode); {
	case e == nil:
	case errors.Is(e, kerr.FetchSessionIDNotFound):
		s.lost()
		return nil, nil
	case errors.Is(e, kerr.InvalidFetchSessionEpoch):
		s.restart()
		return nil, nil
	default:
		s.restart()
		return nil, c.delayAll(now, e)
	}
	if req.req.Version >= 7 {
		defer s.advance(resp.SessionID)
	}

	var ops []op
	var errs []partitionError
	for i := range resp.Topics {
		t := &resp.Topics[i]
		topic := t.Topic
		if resp.Version >= 13 {
			topic = c.topics[t.TopicID].name
		}
		ops = slices.Grow(ops, len(t.Partitions))
		for j := range t.Partitions {
			p := c.parts[topicref.TopicPartition{Topic: topic, Partition: t.Partitions[j].Partition}]
			if !s.has(p) {
				continue // it was removed or delayed since the request
			}
			if resp.Version >= 13 && p.sent.id != t.TopicID {
				continue // the response is for another topic with the same name
			}
			o, failure := c.handlePartition(now, p, &t.Partitions[j])
			if o.part != nil {
				ops = append(ops, o)
			}
			if failure != nil {
				errs = append(errs, *failure)
			}
		}
	}
	return ops, errs
}

func (c *core) delayAll(now time.Time, err error) []partitionError {
	var errs []partitionError
	for _, p := range inFetchOrder(c.parts, (*followedPartition).ready) {
		c.delay(now, p)
		errs = append(errs, partitionError{p.tp, err})
	}
	return errs
}

// handlePartition handles one partition of a fetch response. The op has no partition if there is nothing to do.
func (c *core) handlePartition(now time.Time, p *followedPartition, got *kmsg.FetchResponseTopicPartition) (op, *partitionError) {
	if p.sent.epoch != p.leaderEpoch || p.sent.offset != p.offset || !p.ready() {
		return op{}, nil // the partition's state has changed since the request
	}
	err := kerr.ErrorForCode(got.ErrorCode)
	switch {
	case err == nil && c.truncateOnFetch && got.DivergingEpoch.EndOffset >= 0:
		return op{part: p, epoch: p.leaderEpoch, kind: truncateByEpoch, epochFromLeader: got.DivergingEpoch.Epoch, leaderEnd: got.DivergingEpoch.EndOffset}, nil
	case err == nil:
		p.lag = max(0, got.HighWatermark-p.offset)
		return op{part: p, epoch: p.leaderEpoch, kind: appendRecords, offset: p.offset, fetched: partition.Fetched{
			LeaderEpoch: p.leaderEpoch, Offset: p.offset, Records: got.RecordBatches,
			HighWatermark: got.HighWatermark, LogStartOffset: got.LogStartOffset,
			FollowerExtras: wire.FollowerExtrasIn(&got.UnknownTags),
		}}, nil
	case errors.Is(err, kerr.OffsetOutOfRange):
		p.state = locatingEnd
		c.markChanged(p)
		return op{}, &partitionError{p.tp, err}
	case errors.Is(err, kerr.OffsetMovedToTieredStorage) && got.LogStartOffset >= 0:
		p.lag = max(0, got.HighWatermark-p.offset)
		c.beginRestart(p, got.LogStartOffset)
		return op{}, nil
	}
	return op{}, c.handleRetriable(now, p, err)
}

// handleRetriable delays a partition after a retriable error. FENCED_LEADER_EPOCH gets a long
// backoff, since retries normally fail until a LeaderAndIsr request brings the new epoch. The
// follower still retries, so that it can recover even if no such request comes.
func (c *core) handleRetriable(now time.Time, p *followedPartition, err error) *partitionError {
	if errors.Is(err, kerr.FencedLeaderEpoch) {
		p.longDelays = max(p.longDelays, 4)
		c.delayLong(now, p)
	} else {
		c.delay(now, p)
	}
	return &partitionError{p.tp, err}
}

// epochRequest builds the OffsetForLeaderEpoch request for the latest epochs of the given logs.
func (c *core) epochRequest(ps []*followedPartition) *kmsg.OffsetForLeaderEpochRequest {
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.Version = c.versions.epochs
	req.ReplicaID = c.self
	for _, p := range ps {
		n := len(req.Topics)
		if n == 0 || req.Topics[n-1].Topic != p.tp.Topic {
			t := kmsg.NewOffsetForLeaderEpochRequestTopic()
			t.Topic = p.tp.Topic
			req.Topics = append(req.Topics, t)
			n++
		}
		q := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
		q.Partition = p.tp.Partition
		q.CurrentLeaderEpoch = p.leaderEpoch
		q.LeaderEpoch = p.lastEpoch
		req.Topics[n-1].Partitions = append(req.Topics[n-1].Partitions, q)
	}
	return req
}

// handleEpochs handles an OffsetForLeaderEpoch response.
func (c *core) handleEpochs(now time.Time, req *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse, err error) ([]op, []partitionError) {
	type key struct{ epoch, last int32 }
	sent := map[topicref.TopicPartition]key{}
	for i := range req.Topics {
		for _, q := range req.Topics[i].Partitions {
			sent[topicref.TopicPartition{Topic: req.Topics[i].Topic, Partition: q.Partition}] = key{q.CurrentLeaderEpoch, q.LeaderEpoch}
		}
	}
	current := func(p *followedPartition) bool {
		k, ok := sent[p.tp]
		return ok && p.state == truncating && k == key{p.leaderEpoch, p.lastEpoch}
	}
	var ops []op
	var errs []partitionError
	responded := map[topicref.TopicPartition]bool{}
	if err == nil {
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				got := &resp.Topics[i].Partitions[j]
				p := c.parts[topicref.TopicPartition{Topic: resp.Topics[i].Topic, Partition: got.Partition}]
				if p == nil || !current(p) || responded[p.tp] {
					continue
				}
				responded[p.tp] = true
				if e := kerr.ErrorForCode(got.ErrorCode); e != nil {
					errs = append(errs, *c.handleRetriable(now, p, e))
					continue
				}
				ops = append(ops, op{part: p, epoch: p.leaderEpoch, kind: truncateByEpoch, offset: p.offset,
					epochFromLeader: got.LeaderEpoch, leaderEnd: got.EndOffset})
			}
		}
		err = errNoResponse
	}
	for _, p := range inFetchOrder(c.unready, current) {
		if !responded[p.tp] {
			errs = append(errs, *c.handleRetriable(now, p, err))
		}
	}
	return ops, errs
}

var errNoResponse = errors.New("the partition is missing from the leader's response")

// offsetsRequest builds the ListOffsets request for the leader's log end or log start offsets.
func (c *core) offsetsRequest(ps []*followedPartition, ends bool) *kmsg.ListOffsetsRequest {
	targets := make([]wire.Target, len(ps))
	for i, p := range ps {
		targets[i] = wire.NewTarget(p.tp.Topic, p.tp.Partition, p.leaderEpoch)
	}
	timestamp := wire.EarliestTimestamp
	if ends {
		timestamp = wire.LatestTimestamp
	}
	req := wire.NewListOffsets(c.self, timestamp, targets...)
	req.Version = c.listOffsets
	return req
}

// handleOffsets handles a ListOffsets response.
//
// If the leader's log ends before the follower's, an unclean election has dropped records, and the
// follower truncates. If the leader's log starts after the follower's end, the follower empties its
// log and restarts there. Otherwise it fetches again from its own log end.
func (c *core) handleOffsets(now time.Time, req *kmsg.ListOffsetsRequest, ends bool, resp *kmsg.ListOffsetsResponse, err error) ([]op, []partitionError) {
	want := locatingStart
	if ends {
		want = locatingEnd
	}
	sent := map[topicref.TopicPartition]int32{}
	for i := range req.Topics {
		for _, q := range req.Topics[i].Partitions {
			sent[topicref.TopicPartition{Topic: req.Topics[i].Topic, Partition: q.Partition}] = q.CurrentLeaderEpoch
		}
	}
	current := func(p *followedPartition) bool {
		epoch, ok := sent[p.tp]
		return ok && p.state == want && epoch == p.leaderEpoch
	}
	var ops []op
	var errs []partitionError
	responded := map[topicref.TopicPartition]bool{}
	if err == nil {
		for i := range resp.Topics {
			for j := range resp.Topics[i].Partitions {
				got := &resp.Topics[i].Partitions[j]
				p := c.parts[topicref.TopicPartition{Topic: resp.Topics[i].Topic, Partition: got.Partition}]
				if p == nil || responded[p.tp] || !current(p) {
					continue
				}
				responded[p.tp] = true
				e := kerr.ErrorForCode(got.ErrorCode)
				offset := got.Offset
				if req.Version == 0 && len(got.OldStyleOffsets) > 0 {
					offset = got.OldStyleOffsets[0]
				}
				switch {
				case e != nil:
					errs = append(errs, *c.handleRetriable(now, p, e))
				case offset < 0:
					errs = append(errs, *c.handleRetriable(now, p, errNoResponse))
				case ends && offset < p.logEnd:
					ops = append(ops, op{part: p, epoch: p.leaderEpoch, kind: truncateAt, offset: offset, finished: true})
				case ends:
					p.state, p.leaderEnd = locatingStart, offset
				case offset > p.logEnd:
					ops = append(ops, op{part: p, epoch: p.leaderEpoch, kind: truncateFully, offset: offset, finished: true})
				default:
					p.state, p.offset = fetching, p.logEnd
					// The fetch offset is within the leader's log, so the leader may have rejected
					// the last fetched epoch instead. Reread that epoch from the log: a message
					// format downgrade clears it.
					p.resync = c.truncateOnFetch && p.lastEpoch >= 0
					c.delay(now, p) // the leader's responses are inconsistent; retry later
				}
			}
		}
		err = errNoResponse
	}
	for _, p := range inFetchOrder(c.unready, current) {
		if !responded[p.tp] {
			errs = append(errs, *c.handleRetriable(now, p, err))
		}
	}
	return ops, errs
}
