package fetcher

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// Replica is the log that a fetcher appends to. Each call names the leader epoch of the fetch, and
// partition.ErrStale ends the fetching.
type Replica interface {
	FollowerState(epoch int32) (partition.FollowerState, error)
	EndOffsetForEpoch(epoch, requested int32) (found int32, end int64, err error)
	AppendFetched(partition.Fetched) (partition.FollowerState, error)
	TruncateTo(epoch int32, offset int64) (partition.FollowerState, error)
	TruncateFully(epoch int32, offset int64) (partition.FollowerState, error)
}

// follower is a Replica in the leader's own cluster.
type follower interface {
	Replica
	FollowerThrottled() bool
	FlushesAsFollower() bool
	LogDir() string
	LoadRemoteStart(partition.LeaderTier, func(partition.RemoteStart, error))
	RestartFromRemote(epoch int32, s partition.RemoteStart) (partition.FollowerState, error)
}

// consumed is a Replica in another cluster. Leaders serve remote segments to consumers themselves.
type consumed struct{ Replica }

var errNoRemoteStorage = errors.New("a consumer cannot read the leader's remote storage")

func (consumed) FollowerThrottled() bool { return false }
func (consumed) FlushesAsFollower() bool { return false }
func (consumed) LogDir() string          { return "" }
func (consumed) LoadRemoteStart(_ partition.LeaderTier, done func(partition.RemoteStart, error)) {
	done(partition.RemoteStart{}, errNoRemoteStorage)
}
func (consumed) RestartFromRemote(int32, partition.RemoteStart) (partition.FollowerState, error) {
	return partition.FollowerState{}, errNoRemoteStorage
}

// Consumer is like Driven, but fetches from a broker of another cluster as a consumer does. So it gets
// only committed batches, and needs only the right to read. It is for one goroutine at a time.
type Consumer struct{ d Driven }

// NewConsumer returns a fetcher for a broker with these highest request versions. It uses the sizes,
// times and Log of cfg.
func NewConsumer(cfg Config, leader partition.Endpoint, apis map[kmsg.Key]int16) (*Consumer, error) {
	v := versions{
		fetch: min(apis[kmsg.Fetch], 13), listOffsets: min(apis[kmsg.ListOffsets], 5), epochs: min(apis[kmsg.OffsetForLeaderEpoch], 3),
		epochLookup: true, truncateOnFetch: apis[kmsg.Fetch] >= 12,
	}
	// From these versions on, all three requests carry the leader epoch. Redpanda has ended at ListOffsets v4.
	if v.fetch < 11 || v.listOffsets < 4 || v.epochs < 3 {
		return nil, fmt.Errorf("broker %d serves Fetch v%d, ListOffsets v%d and OffsetForLeaderEpoch v%d; those of Kafka 2.4 are needed",
			leader.ID, v.fetch, v.listOffsets, v.epochs)
	}
	cfg.BrokerID, cfg.BrokerEpoch, cfg.Throttle = partition.ConsumerReplica, nil, nil
	return &Consumer{Driven{l: newUnstartedLoop(&cfg, fetcherKey{leader: leader}, v, nil)}}, nil
}

// NamesTopicsByID reports whether the leader serves a Fetch version with topic ids.
func (c *Consumer) NamesTopicsByID() bool { return c.d.l.mu.core.fetch >= 13 }

// Add starts fetching a partition that is not being fetched. id and leaderEpoch are the leader's.
func (c *Consumer) Add(r Replica, tp topicref.TopicPartition, id topicref.TopicID, leaderEpoch int32) {
	if s, err := r.FollowerState(leaderEpoch); err == nil {
		c.d.l.mu.core.add(consumed{r}, tp, id, leaderEpoch, s)
	}
}

// Remove stops fetching a partition.
func (c *Consumer) Remove(tp topicref.TopicPartition) { c.d.l.mu.core.remove(tp) }

// Next is like Driven.Next. A Replica learns that it is current only from a response, and a session leaves
// out idle partitions. So a partition that was added again, or has diverged, starts a new session.
func (c *Consumer) Next() (req kmsg.Request, sleep time.Duration) {
	core := c.d.l.mu.core
	if slices.ContainsFunc(core.session.gone, func(gone fetchParams) bool { return core.parts[gone.tp] != nil }) {
		core.session.restart()
	}
	return c.d.Next()
}

// Answer delivers the response to the last request, and calls failed for each partition with an error.
func (c *Consumer) Answer(resp kmsg.Response, failed func(topicref.TopicPartition, error)) {
	for _, e := range c.d.l.handleResponse(c.d.pending, c.d.req, resp, nil) {
		failed(e.tp, e.err)
	}
	if fetched, ok := resp.(*kmsg.FetchResponse); ok && slices.ContainsFunc(fetched.Topics, hasDiverged) {
		c.d.l.mu.core.session.restart()
	}
}

func hasDiverged(t kmsg.FetchResponseTopic) bool {
	return slices.ContainsFunc(t.Partitions, func(p kmsg.FetchResponseTopicPartition) bool { return p.DivergingEpoch.EndOffset >= 0 })
}
