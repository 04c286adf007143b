package fetcher

// A follower that gets OFFSET_MOVED_TO_TIERED_STORAGE copies only the leader's local log (KIP-405).
// It takes the leader epochs and the producer state of the earlier offsets from remote storage. The
// other partitions of the fetcher go on meanwhile. After any error, the partition is delayed and
// starts over with a fetch.

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// restartStep is the next step of a restart.
type restartStep int8

const (
	askLocalStart   restartStep = iota // ListOffsets: the leader's local start offset and its epoch
	askEpochEnd                        // OffsetForLeaderEpoch: where that epoch ends
	askEarlierEpoch                    // OffsetForLeaderEpoch: whether the offset before is in an earlier epoch
	loadState                          // start the download of the state
	applyState                         // restart the log
	awaitState                         // wait for the download
)

// earliestLocalVersion is the first ListOffsets version with timestamp -4. A leader with tiered
// storage supports it, whatever inter.broker.protocol.version says.
const earliestLocalVersion = 8

// restart is one attempt to restart a follower's log after the remote records.
type restart struct {
	part   *followedPartition
	handle follower
	step   restartStep
	leader partition.LeaderTier
	state  partition.RemoteStart
}

func (c *core) beginRestart(p *followedPartition, leaderStart int64) {
	p.state, p.restart = restarting, &restart{part: p, handle: p.handle, leader: partition.LeaderTier{Start: leaderStart}}
	c.markChanged(p)
}

// isCurrent reports whether the partition is still followed in the leader epoch of the attempt.
func (r *restart) isCurrent() bool { return !r.part.removed && r.part.restart == r }

func (c *core) failRestart(now time.Time, r *restart, err error) partitionError {
	r.part.state, r.part.restart = fetching, nil
	return *c.handleRetriable(now, r.part, err)
}

// restartAction returns the action for all partitions at the given step.
func (c *core) restartAction(step restartStep) (a action) {
	for _, p := range inFetchOrder(c.unready, func(p *followedPartition) bool { return p.restart != nil && p.restart.step == step }) {
		switch r := p.restart; step {
		case applyState:
			a.truncate = append(a.truncate, op{part: p, epoch: p.leaderEpoch, kind: restartFromRemote, offset: r.state.Offset, remote: &r.state})
			p.state, p.restart = fetching, nil
		case loadState:
			a.load, r.step = append(a.load, r), awaitState
		default:
			a.restarts = append(a.restarts, r)
		}
	}
	return a
}

// restartRequest builds the request for restarts that are at the same step.
func (c *core) restartRequest(rs []*restart) kmsg.Request {
	ps := make([]*followedPartition, len(rs))
	for i, r := range rs {
		ps[i] = r.part
	}
	if rs[0].step == askLocalStart {
		req := c.offsetsRequest(ps, false)
		req.Version = max(req.Version, earliestLocalVersion)
		for _, t := range req.Topics {
			for i := range t.Partitions {
				t.Partitions[i].Timestamp = partition.TimeEarliestLocal
			}
		}
		return req
	}
	req := c.epochRequest(ps)
	for _, t := range req.Topics {
		for i := range t.Partitions {
			t.Partitions[i].LeaderEpoch = rs[0].leader.Epoch
			if rs[0].step == askEarlierEpoch {
				t.Partitions[i].LeaderEpoch--
			}
			rs = rs[1:]
		}
	}
	return req
}

// epochOffset is one partition of a ListOffsets or OffsetForLeaderEpoch response.
type epochOffset struct {
	code   int16
	epoch  int32
	offset int64
}

func epochOffsets(response kmsg.Response) map[topicref.TopicPartition]epochOffset {
	all := map[topicref.TopicPartition]epochOffset{}
	switch resp := response.(type) {
	case *kmsg.ListOffsetsResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				all[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = epochOffset{p.ErrorCode, p.LeaderEpoch, p.Offset}
			}
		}
	case *kmsg.OffsetForLeaderEpochResponse:
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				all[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = epochOffset{p.ErrorCode, p.LeaderEpoch, p.EndOffset}
			}
		}
	}
	return all
}

// handleRestarts handles the response to a restartRequest.
func (c *core) handleRestarts(now time.Time, rs []*restart, resp kmsg.Response, failure error) (errs []partitionError) {
	var all map[topicref.TopicPartition]epochOffset
	if failure == nil {
		all, failure = epochOffsets(resp), errNoResponse
	}
	for _, r := range rs {
		if !r.isCurrent() {
			continue
		}
		err := failure
		if got, ok := all[r.part.tp]; ok {
			err = r.advance(got)
		}
		if err != nil {
			errs = append(errs, c.failRestart(now, r, err))
		}
	}
	return errs
}

func (r *restart) advance(got epochOffset) error {
	switch {
	case got.code != 0:
		return kerr.ErrorForCode(got.code)
	case got.epoch < 0 || got.offset < 0:
		return errors.New("the leader does not know the leader epoch at its local log start offset")
	case r.step == askLocalStart && got.offset <= r.part.logEnd:
		return errors.New("the leader's local log start offset is not above the fetch offset")
	case r.step == askLocalStart:
		r.leader.LocalStart, r.leader.Epoch = got.offset, got.epoch
	case r.step == askEpochEnd:
		r.leader.EpochEnd = got.offset
		if r.leader.Epoch == 0 {
			r.step++ // there is no earlier epoch
		}
	case got.offset >= r.leader.LocalStart:
		r.leader.Epoch, r.leader.EpochEnd = got.epoch, got.offset
	}
	r.step++
	return nil
}

// loaded records the result of a download. It reports whether the error is new for the partition.
func (c *core) loaded(now time.Time, r *restart, s partition.RemoteStart, err error) (newError bool) {
	switch {
	case !r.isCurrent():
	case err != nil:
		c.failRestart(now, r, err)
		newError, r.part.restartFailed = !r.part.restartFailed, true
	default:
		r.step, r.state, r.part.restartFailed = applyState, s, false
	}
	return newError
}

// load starts the downloads. Only the loop's own goroutine changes the logs afterwards.
func (l *loop) load(rs []*restart) {
	for _, r := range rs {
		r.handle.LoadRemoteStart(r.leader, func(s partition.RemoteStart, err error) {
			l.mu.Lock()
			newError := l.mu.core.loaded(l.cfg.Now(), r, s, err)
			l.mu.Unlock()
			if newError {
				l.logFor(r.part.tp).WithError(err).Warnf(
					"Cannot build the state at the leader's local log start offset %d from remote storage; retrying", r.leader.LocalStart)
			}
			l.wake()
			if l.onLoaded != nil {
				l.onLoaded()
			}
		})
	}
}
