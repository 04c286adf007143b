package api

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
)

// A request that needs much memory for its response waits for it before it builds anything. Otherwise
// each of a thousand clients that ask for all topics at once would get its own copy.
const (
	// leastReserved is the need from which a request waits. Smaller requests never do.
	leastReserved = 512 << 10
	// expansion is how much larger a message is as structs, with its encoding, than on the wire.
	expansion = 8
	// metadataPartitionBytes is what a partition of a Metadata response takes until it is encoded.
	metadataPartitionBytes = 256
)

// growsWithRequest lists the APIs whose memory follows the size of the request. It lacks those that
// wait for other clients, such as JoinGroup, and those between brokers: the requests that they wait
// for might wait for their memory.
var growsWithRequest = [kmsg.MaxKey + 1]bool{
	kmsg.OffsetCommit: true, kmsg.OffsetFetch: true, kmsg.TxnOffsetCommit: true, kmsg.OffsetDelete: true,
	kmsg.DescribeProducers: true,
}

// growsWithCluster lists the APIs with a small request and a response that may be huge. The next
// response is taken to be as large as the last.
var growsWithCluster = [kmsg.MaxKey + 1]bool{
	kmsg.ListGroups: true, kmsg.DescribeGroups: true, kmsg.DescribeConfigs: true, kmsg.DescribeACLs: true,
	kmsg.ListTransactions: true, kmsg.ConsumerGroupDescribe: true,
}

// responseSizes has the size of the last response of each API in growsWithCluster.
type responseSizes [kmsg.MaxKey + 1]atomic.Int64

// expectedMemory returns what a request needs, as far as that is known before it is decoded.
func (s *responseSizes) expectedMemory(key int16, frameBytes int) int64 {
	switch {
	case key < 0 || key > kmsg.MaxKey:
		return 0
	case growsWithRequest[key]:
		return expansion * int64(frameBytes)
	case growsWithCluster[key]:
		return expansion * s[key].Load()
	}
	return 0
}

func (s *responseSizes) record(key int16, bytes int64) {
	if s != nil && growsWithCluster[key] {
		s[key].Store(bytes)
	}
}

// expectedMetadataMemory returns what the response to a Metadata request needs.
func expectedMetadataMemory(req *kmsg.MetadataRequest, snapshot *metadata.Snapshot) int64 {
	var partitions int64
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
		for t := range snapshot.Topics() {
			partitions += int64(len(t.Partitions))
		}
	}
	for i := range req.Topics {
		topic := snapshot.Topic(stringOrEmpty(req.Topics[i].Topic))
		if topic == nil {
			topic = snapshot.TopicByID(req.Topics[i].TopicID)
		}
		if topic != nil {
			partitions += int64(len(topic.Partitions))
		}
	}
	return partitions * metadataPartitionBytes
}

// awaitMemory waits until the request may use the given bytes. It is called on the connection's
// goroutine. If the connection ends meanwhile, it completes the request and returns false.
func (c *call) awaitMemory(bytes int64) bool {
	if bytes < leastReserved || c.Conn.Memory == nil {
		return true
	}
	granted := c.Conn.Memory.ReserveForResponse(bytes)
	if !granted {
		c.Request.NoReply()
	}
	return granted
}
