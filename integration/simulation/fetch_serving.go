package simulation

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/api"
	"barnabas/broker/partition"
	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
)

// This file is the leader's side of a follower's fetch. It uses the real fetch sessions and delayed
// fetches, with a deadline in virtual time.

// fetchSessions returns the broker's fetch session cache. At random, some brokers get a cache with
// no slot or only one.
func (b *broker) fetchSessions() *api.DrivenSessions {
	if b.sessions == nil {
		s := b.n.s
		slots := 100
		if s.w.chance(0.2) {
			slots = s.w.rand.IntN(2)
		}
		newID := func() int32 {
			s.lastFetchSession++
			return s.lastFetchSession
		}
		b.sessions = api.NewDrivenSessions(slots, newID, s.wallClock, func(id topicref.TopicID) string { return b.topicNamesByID[id] })
	}
	return b.sessions
}

// serveFetch handles a Fetch request. It calls expiring if the fetch is still waiting at its
// deadline.
func (b *broker) serveFetch(req *kmsg.FetchRequest, connection uint64, expiring func(), reply func(kmsg.Response)) {
	b.n.s.bugInjector.alterFetchRequest(req)
	b.fetchSessions().Fetch(req, func(q *partition.FetchRequest, done func([]partition.FetchResult)) {
		for i := range q.Partitions {
			if q.Partitions[i].Topic == "" {
				q.Partitions[i].Err = kerr.UnknownTopicID
			}
		}
		q.MinBytes, q.MaxWait, q.Waiting, q.Connection = 1, noTimeout, new(purgatory.List), connection
		b.n.s.bugInjector.ignoreIdlePartitions(q)
		b.replicas.Fetch(q, done)
		if q.Waiting.Len() == 0 {
			return
		}
		b.n.later(fetchWait, func() {
			if q.Waiting.Len() > 0 {
				expiring()
				q.Waiting.Trim(0)
				b.afterStep()
			}
		})
	}, func(session int32, results []partition.FetchResult, err error) {
		if b.dead {
			for i := range results {
				results[i].Records.Release()
			}
			return
		}
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.SessionID, resp.ErrorCode = session, codeOf(err)
		for i := range results {
			b.n.s.bugInjector.hidePurges(&results[i])
			resp.Topics = append(resp.Topics, fetchedTopic(&results[i], req.Version))
		}
		reply(resp)
	})
}

// fetchWait is replica.fetch.wait.max.ms.
const fetchWait = 60 * time.Millisecond

func fetchedTopic(r *partition.FetchResult, version int16) kmsg.FetchResponseTopic {
	records, err := r.Records.ReadAll()
	if err != nil {
		r.Err = kerr.KafkaStorageError
	}
	r.Records.Release()
	t := kmsg.NewFetchResponseTopic()
	t.Topic, t.TopicID = r.Topic, r.TopicID
	p := kmsg.NewFetchResponseTopicPartition()
	p.Partition, p.ErrorCode, p.HighWatermark = r.Partition, codeOf(r.Err), r.HighWatermark
	p.LastStableOffset, p.LogStartOffset = r.LastStableOffset, r.LogStartOffset
	p.DivergingEpoch.Epoch, p.DivergingEpoch.EndOffset = r.DivergingEpoch, r.DivergingEndOffset
	p.RecordBatches = records
	if version < 12 {
		r.Purges = nil
	}
	p.UnknownTags = r.FollowerExtras.Tags()
	t.Partitions = append(t.Partitions, p)
	return t
}

// fetchPositions holds the partitions and offsets of a follower's fetch session, built from its
// requests.
type fetchPositions map[topicref.TopicPartition]kmsg.FetchRequestTopicPartition

func (ps fetchPositions) apply(req *kmsg.FetchRequest) {
	if req.SessionEpoch <= 0 {
		clear(ps)
	}
	for _, t := range req.ForgottenTopics {
		for _, p := range t.Partitions {
			delete(ps, topicref.TopicPartition{Topic: t.Topic, Partition: p})
		}
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			ps[topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = p
		}
	}
}

// checkNoMissedWakeup checks that a fetch that waited until its deadline missed no wake-up. New
// records or a new leader epoch must wake a fetch immediately, so none of its partitions may have
// either.
func (ps fetchPositions) checkNoMissedWakeup(leader *broker) {
	if leader.failed {
		return
	}
	for _, tp := range slices.SortedFunc(maps.Keys(ps), topicref.TopicPartition.Compare) {
		asked, p := ps[tp], leader.replicas.Partition(tp.Topic, tp.Partition)
		if p == nil || p.Log() == nil {
			leader.n.s.check(false, "missed wake-up: a fetch waits at node %d for %s, which has no replica there", leader.n.id, tp)
			continue
		}
		epoch, end := p.Status().LeaderEpoch, p.Log().EndOffset()
		if end > asked.FetchOffset || asked.CurrentLeaderEpoch >= 0 && epoch > asked.CurrentLeaderEpoch {
			leader.n.s.check(false, "missed wake-up: a fetch waits at node %d for %s at offset %d in leader epoch %d; the log ends at %d in epoch %d",
				leader.n.id, tp, asked.FetchOffset, asked.CurrentLeaderEpoch, end, epoch)
		}
	}
}
