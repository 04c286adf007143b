package diskspace

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
)

// Request returns the request that asks another broker where it keeps some partitions, which are
// sorted by topic.
func Request(tps []topicref.TopicPartition) *kmsg.DescribeLogDirsRequest {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	for _, tp := range tps {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != tp.Topic {
			req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: tp.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, tp.Partition)
	}
	return req
}

// Peer is what another broker has said about its disks. The zero value has no space for anything.
type Peer struct {
	undisclosed bool
	hasSpace    map[topicref.TopicPartition]bool
}

// PeerOf reads the response to a Request. Kafka marks no directory as full, but
// takes a full one offline.
func PeerOf(resp *kmsg.DescribeLogDirsResponse) Peer {
	p := Peer{hasSpace: map[topicref.TopicPartition]bool{}}
	// Before version 3, a denied request gets no error, only no directories.
	p.undisclosed = resp.ErrorCode == kerr.ClusterAuthorizationFailed.Code || resp.ErrorCode == 0 && len(resp.Dirs) == 0
	for i := range resp.Dirs {
		dir := &resp.Dirs[i]
		if dir.ErrorCode != 0 || extension.IsFull(dir) {
			continue
		}
		for _, t := range dir.Topics {
			for _, log := range t.Partitions {
				if !log.IsFuture {
					p.hasSpace[topicref.TopicPartition{Topic: t.Topic, Partition: log.Partition}] = true
				}
			}
		}
	}
	return p
}

// Space returns what is known about the disk of the broker's replica of a partition.
func (p Peer) Space(tp topicref.TopicPartition) Space {
	switch {
	case p.undisclosed:
		return Undisclosed
	case p.hasSpace[tp]:
		return HasSpace
	}
	return NoSpace
}
