package simulation

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/fetcher"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// follower is a fetcher of the product that reaches its leader over the simulated network.
type follower struct {
	n                  *node
	leader             int32
	connection         uint64 // 0 if it is closed
	f                  *fetcher.Driven
	requestInFlight    bool
	requestNumber      int
	requestedPositions fetchPositions
}

const fetchTimeout = 700 * time.Millisecond

var errNoResponse = errors.New("no answer")

// fetcherID names one of a broker's fetchers.
type fetcherID struct {
	leader int32
	number int
}

func (b *broker) fetcherIDs() []fetcherID {
	return slices.SortedFunc(maps.Keys(b.fetchers), func(x, y fetcherID) int {
		return cmp.Or(cmp.Compare(x.leader, y.leader), cmp.Compare(x.number, y.number))
	})
}

// brokerFetchers implements partition.Fetchers for a broker.
type brokerFetchers broker

// Add implements partition.Fetchers.
func (fs *brokerFetchers) Add(from []partition.FetchFrom) {
	b := (*broker)(fs)
	for _, f := range from {
		chosen := fetcherID{f.Leader.ID, b.spread.Assign(f.Partition.TP(), f.Leader)}
		for _, id := range b.fetcherIDs() {
			if id != chosen {
				b.fetchers[id].f.Remove([]topicref.TopicPartition{f.Partition.TP()})
			}
		}
		fo := b.fetchers[chosen]
		if fo == nil {
			d, err := fetcher.NewDriven(fetcher.Config{
				BrokerID: b.n.id, BrokerEpoch: func() int64 { return b.epoch }, IBP: b.n.s.ibp.String(), PartitionMax: 2 << 10, MaxBytes: 8 << 10,
				Backoff: 100 * time.Millisecond, Log: b.n.s.logger(b.n), Now: b.n.s.wallClock,
			}, f.Leader)
			if err != nil {
				panic(err)
			}
			fo = &follower{n: b.n, leader: f.Leader.ID, f: d, requestedPositions: fetchPositions{}}
			b.fetchers[chosen] = fo
			d.OnWake(func() { b.n.later(0, fo.sendNextRequest) })
		}
		b.n.s.bugInjector.truncateToHighWatermark(f)
		fo.f.Add([]partition.FetchFrom{f})
		b.n.later(0, fo.sendNextRequest)
	}
}

// Remove implements partition.Fetchers.
func (fs *brokerFetchers) Remove(tps []topicref.TopicPartition) {
	for _, tp := range tps {
		fs.spread.Release(tp)
	}
	for _, id := range (*broker)(fs).fetcherIDs() {
		fs.fetchers[id].f.Remove(tps)
	}
}

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K {
	keys := make([]K, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// sendNextRequest sends the fetcher's next request to the leader, if there is one.
func (f *follower) sendNextRequest() {
	if f.requestInFlight || f.n.broker.failed {
		return
	}
	req, sleep := f.f.Next()
	f.requestNumber++
	mine := f.requestNumber
	if req == nil {
		if sleep >= 0 {
			f.n.later(max(sleep, time.Millisecond), func() {
				if f.requestNumber == mine {
					f.sendNextRequest()
				}
			})
		}
		return
	}
	f.requestInFlight = true
	if fetch, ok := req.(*kmsg.FetchRequest); ok {
		f.requestedPositions.apply(fetch)
	}
	if f.connection == 0 {
		f.n.s.followerConnections += 2
		f.connection = f.n.s.followerConnections
	}
	connection := f.connection
	call(f.n, f.n.s.nodes[f.leader-1], fetchTimeout, func(target *node, respond func(kmsg.Response)) {
		leader := target.broker
		leader.serve(req, connection, func() {
			if f.requestNumber == mine {
				f.requestedPositions.checkNoMissedWakeup(leader)
			}
		}, respond)
		connection = (connection - 1) | 1 // a duplicate stands for an attempt on an earlier connection
	}, func(resp kmsg.Response) {
		f.requestInFlight = false
		f.n.s.bugInjector.alterLeaderResponse(f, req, resp)
		before := f.n.disk.Ops()
		if resp == nil || f.n.s.site.holdsFollowersBack() {
			f.connection = 0
			f.f.Answer(nil, errNoResponse)
		} else {
			f.f.Answer(resp, nil)
		}
		f.n.broker.afterStep()
		f.n.checkCopiesUnsynced(before)
		f.n.later(f.n.s.followerPause(), f.sendNextRequest)
	})
}

// serve responds to a follower's request, unless the broker is not registered yet. It calls
// expiring if a fetch is still waiting at its deadline.
func (b *broker) serve(req kmsg.Request, connection uint64, expiring func(), reply func(kmsg.Response)) {
	if b.epoch == 0 || b.logs == nil || b.failed {
		return
	}
	defer b.afterStep()
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		b.mayHang(func() { b.serveFetch(req, connection, expiring, reply) })
	case *kmsg.OffsetForLeaderEpochRequest:
		reply(b.serveEpochs(req))
	case *kmsg.ListOffsetsRequest:
		reply(b.serveOffsets(req))
	}
}

func (b *broker) serveEpochs(req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	for _, t := range req.Topics {
		to := kmsg.OffsetForLeaderEpochResponseTopic{Topic: t.Topic}
		for _, q := range t.Partitions {
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			current := q.CurrentLeaderEpoch
			b.n.s.bugInjector.clearLeaderEpoch(&current)
			epoch, end, err := b.replicas.OffsetForLeaderEpoch(t.Topic, q.Partition, current, q.LeaderEpoch)
			p.Partition, p.ErrorCode, p.LeaderEpoch, p.EndOffset = q.Partition, codeOf(err), epoch, end
			to.Partitions = append(to.Partitions, p)
		}
		resp.Topics = append(resp.Topics, to)
	}
	return resp
}

func (b *broker) serveOffsets(req *kmsg.ListOffsetsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for _, t := range req.Topics {
		to := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, q := range t.Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			ts, offset, epoch, err := b.replicas.ListOffset(t.Topic, q.Partition, q.Timestamp, false, req.ReplicaID, q.CurrentLeaderEpoch, req.Version)
			p.Partition, p.ErrorCode, p.Timestamp, p.Offset, p.LeaderEpoch = q.Partition, codeOf(err), ts, offset, epoch
			to.Partitions = append(to.Partitions, p)
		}
		resp.Topics = append(resp.Topics, to)
	}
	return resp
}
