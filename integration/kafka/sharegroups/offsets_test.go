package sharegroups

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeOffsets asks for all topics if it gets no partitions.
func describeOffsets(group, topic string, partitions ...int32) *kmsg.DescribeShareGroupOffsetsRequest {
	g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: group}
	if partitions != nil {
		g.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: partitions}}
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
}

func alterOffset(group, topic string, partition int32, offset int64) kmsg.Request {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}},
	}}}
}

func deleteOffsets(group string, topics ...string) kmsg.Request {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: group}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: topic})
	}
	return req
}

func (s *script) offset(p *peer, partition int32) kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
	resp := send[*kmsg.DescribeShareGroupOffsetsResponse](s.t, p.conn, describeOffsets(s.name, s.name, partition))
	require.NotContains(s.t, p.format(resp), "Error", p)
	return resp.Groups[0].Topics[0].Partitions[0]
}

func (s *script) awaitLag(want int64) {
	s.t.Helper()
	s.await(fmt.Sprintf("lag %d.", want), func(p *peer) string { return fmt.Sprintf("lag %d.", s.offset(p, 0).Lag) })
}

func playOffsets(s *script) {
	g, topic, other := s.name, s.name, s.name+"-other"
	s.createTopic(other, 2)
	s.createQueue(2)
	s.produce(0, 10, 10)
	for _, group := range []string{g, g + "-missing"} {
		s.request(describeOffsets(group, ""))
		s.request(describeOffsets(group, topic, 0, 1)) // for an unknown partition, Kafka retries for 30 s
		s.request(describeOffsets(group, other, 0))
		s.request(describeOffsets(group, "unknown", 0))
		s.request(deleteOffsets(group))
		s.request(deleteOffsets(group, other, "unknown"))
		s.request(alterOffset(group, topic, 2, 0))
		s.request(alterOffset(group, "unknown", 0, 0))
	}
	s.differs("GroupState=Empty", "GROUP_ID_NOT_FOUND", s.response(describeGroup(g+"-missing")))
	s.request(describeOffsets("", ""))
	s.expect("INVALID_GROUP_ID", s.request(alterOffset("", topic, 0, 0)))
	s.expect("INVALID_GROUP_ID", s.request(deleteOffsets("", topic)))
	s.request(&kmsg.DescribeShareGroupOffsetsRequest{})
	s.request(alterOffset(g+"-new", topic, 0, 4))
	s.request(describeGroup(g + "-new"))
	s.expect("StartOffset=4 Lag=16", s.request(describeOffsets(g+"-new", "")))

	s.request(heartbeat(g, "a", 0, topic), epochs...)
	for _, req := range []kmsg.Request{alterOffset(g, topic, 0, 5), deleteOffsets(g, topic), deleteGroup(g)} {
		s.expect("NON_EMPTY_GROUP", s.request(req))
	}
	s.request(heartbeat(g, "a", -1))

	// Each change discards the delivery counts.
	consumeFrom := func(first int64) {
		a := s.consumer("a")
		s.expect(fmt.Sprintf("[%d-19#1]", first), a.take(call{MaxRecords: 50}))
		a.acknowledge(first, 15, release)
		a.acknowledge(16, 19, accept)
		s.expect(fmt.Sprint("Lag=", 16-first), s.request(describeOffsets(g, topic, 0)))
		a.disconnect()
	}
	consumeFrom(0)
	for _, offset := range []int64{13, 2, 20, -1} {
		assert.NotContains(s.t, s.request(alterOffset(g, topic, 0, offset)), "Error")
		req := describeOffsets(g, "")
		for req.Version = range 2 {
			s.request(req)
		}
		if offset < 20 {
			consumeFrom(max(offset, 0))
		}
	}
	for _, req := range []kmsg.Request{deleteOffsets(g, topic), deleteGroup(g)} {
		assert.NotContains(s.t, s.request(req), "Error")
		s.expect("Error", s.request(req))
		s.request(describeOffsets(g, ""))
		s.request(describeOffsets(g, topic, 0))
		s.request(describeGroup(g), epochs...)
		s.initialize(g, 2, topic)
		consumeFrom(0)
	}
}

func playAutoOffsetReset(s *script, reset string, first int64) {
	s.createQueue(1)
	s.configure("share.auto.offset.reset=" + reset)
	s.produceAt(time.Now().Add(-2*time.Hour), 0, 5)
	s.produce(0, 5)
	a := s.consumer("a")
	if reset == "latest" {
		// Once it has chosen the offset, Kafka lists the partition, and Barnabas stores the offset.
		s.await("true", func(p *peer) string {
			listed := len(a.send(p, call{MaxRecords: 1, Epoch: new(int32(0))}).(*kmsg.ShareFetchResponse).Topics) > 0
			return fmt.Sprint(p.index == kafka && listed || s.offset(p, 0).StartOffset == first)
		})
	}
	s.produce(0, 5)
	s.expect(fmt.Sprintf("[%d-14#1]", first), a.take(call{MaxRecords: 50}))
}
