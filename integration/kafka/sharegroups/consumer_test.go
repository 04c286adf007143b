package sharegroups

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	ack      = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	acquired = kmsg.ShareFetchResponseTopicPartitionAcquiredRecord
)

const (
	gap int8 = iota
	accept
	release
	reject
	renew
)

func acks(first, last int64, types ...int8) []ack {
	return []ack{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}}
}

// call is a ShareFetch or ShareAcknowledge for one partition. Zero fields have usual values.
type call struct {
	Acknowledge                     bool
	Version                         int16
	Epoch                           *int32
	Topic                           string
	Partition                       int32
	Forget                          []int32
	MaxRecords, BatchSize, MaxBytes int32
	Mode                            int8
	Renews                          bool
	Acks                            []ack
}

// consumer has a share session on each peer. Neither checks that it is a member of the group.
type consumer struct {
	*script
	group, id *string
	conns     [2]net.Conn
	epochs    [2]int32
	held      [2]map[int64]int16 // delivery counts by offset
}

func (s *script) consumer(id string) *consumer {
	c := &consumer{script: s, group: &s.name, id: &id}
	for i, p := range s.peers {
		c.conns[i], c.held[i] = p.dial(s.t), map[int64]int16{}
	}
	return c
}

func (c *consumer) send(p *peer, r call) kmsg.Response {
	epoch, topic, version := *cmp.Or(r.Epoch, &c.epochs[p.index]), p.ids[cmp.Or(r.Topic, c.name)], cmp.Or(r.Version, 2)
	advance := func(errorCode int16) {
		if errorCode == 0 {
			c.epochs[p.index] = epoch + 1
		}
	}
	if r.Acknowledge {
		row := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: r.Partition}
		for _, a := range r.Acks {
			row.AcknowledgementBatches = append(row.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(a))
		}
		resp := send[*kmsg.ShareAcknowledgeResponse](c.t, c.conns[p.index], &kmsg.ShareAcknowledgeRequest{
			Version: version, GroupID: c.group, MemberID: c.id, ShareSessionEpoch: epoch, IsRenewAck: r.Renews,
			Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{row}}},
		})
		advance(resp.ErrorCode)
		return resp
	}
	if r.MaxRecords > 0 {
		r.MaxBytes = cmp.Or(r.MaxBytes, 1<<20)
	}
	resp := send[*kmsg.ShareFetchResponse](c.t, c.conns[p.index], &kmsg.ShareFetchRequest{
		Version: version, GroupID: c.group, MemberID: c.id, ShareSessionEpoch: epoch, IsRenewAck: r.Renews,
		MaxRecords: r.MaxRecords, BatchSize: cmp.Or(r.BatchSize, r.MaxRecords), MaxBytes: r.MaxBytes, ShareAcquireMode: r.Mode,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: r.Partition, AcknowledgementBatches: r.Acks}},
		}},
		ForgottenTopicsData: []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: topic, Partitions: r.Forget}},
	})
	advance(resp.ErrorCode)
	return resp
}

func (c *consumer) step(r call) string { return *cmp.Or(c.id, new("null")) + c.peers[kafka].format(r) }

func (c *consumer) responseTo(r call) func(*peer) string {
	return func(p *peer) string { return p.format(c.send(p, r)) }
}

// do compares the responses to a call that acquires nothing.
func (c *consumer) do(r call) string {
	c.t.Helper()
	return c.same(c.step(r), c.responseTo(r))
}

func (c *consumer) acknowledge(first, last int64, types ...int8) {
	c.t.Helper()
	require.NotContains(c.t, c.do(call{Acknowledge: true, Acks: acks(first, last, types...), Renews: slices.Contains(types, renew)}), "Error")
}

func (c *consumer) close() {
	c.do(call{Epoch: new(int32(-1))})
	c.forget()
}

// disconnect returns once the session has ended. If it was the group's last, both brokers drop the
// share partitions from memory. Kafka does not do that after close.
func (c *consumer) disconnect() {
	for _, conn := range c.conns {
		require.NoError(c.t, conn.Close())
	}
	c.await("SHARE_SESSION_NOT_FOUND", c.consumer(*c.id).responseTo(call{Epoch: new(int32(1 << 30))}))
}

func (c *consumer) forget() {
	clear(c.held[kafka])
	clear(c.held[barnabas])
}

// acquire returns the partitions of a response that have records or an error.
func (c *consumer) acquire(p *peer, r call) (result string) {
	resp := c.send(p, r).(*kmsg.ShareFetchResponse)
	require.Zero(c.t, resp.ErrorCode, p)
	for _, t := range resp.Topics {
		for _, row := range t.Partitions {
			if row.ErrorCode != 0 || row.AcknowledgeErrorCode != 0 || len(row.AcquiredRecords) > 0 {
				result += p.format(row)
			}
			for _, a := range row.AcquiredRecords {
				for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
					c.held[p.index][offset] = a.DeliveryCount
				}
			}
		}
	}
	return result
}

// fetch compares what a call acquires. A response may be empty while a broker loads or writes state,
// so a peer is asked again if only the other has delivered.
func (c *consumer) fetch(r call) string { c.t.Helper(); return c.compareFetches(r, false) }

// take is fetch for a call that has to deliver something.
func (c *consumer) take(r call) string { c.t.Helper(); return c.compareFetches(r, true) }

func (c *consumer) compareFetches(r call, wait bool) string {
	c.t.Helper()
	var results [2]string
	step := c.step(r)
	done := poll(func() bool {
		for i, p := range c.peers {
			if results[i] == "" {
				results[i] = c.acquire(p, r)
			}
		}
		r.Acks = nil
		return !slices.Contains(results[:], "") || !wait && results == [2]string{}
	})
	got := c.same(step, func(p *peer) string { return results[p.index] })
	require.True(c.t, done, "%s has delivered nothing", step)
	return got
}

// drain fetches until nothing is left. It compares the offsets and their delivery counts, but not
// how they were spread over the responses.
func (c *consumer) drain(r call) {
	c.t.Helper()
	poll(func() bool {
		for _, p := range c.peers {
			for result := "first"; result != ""; result = c.acquire(p, r) {
				require.NotContains(c.t, result, "Error", p)
			}
		}
		return maps.Equal(c.held[kafka], c.held[barnabas])
	})
	c.same("drain "+c.step(r), func(p *peer) string { return fmt.Sprint(c.held[p.index]) })
}
