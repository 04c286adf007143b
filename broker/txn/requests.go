package txn

import (
	"barnabas/broker/senders"
	"barnabas/internal/base/topicref"
)

// Requests and results of the coordinator. An error in a result is, or wraps, a
// *kerr.Error; nil is success.

// The values with which the Kafka protocol marks a field as absent.
const (
	NoProducerID    = int64(-1)
	NoProducerEpoch = int16(-1)
	NoTime          = int64(-1)
)

// Producer is a producer id and its epoch.
type Producer struct {
	ID    int64
	Epoch int16
}

// InitRequest asks for a producer id and epoch, which fence all earlier producers with the same
// transactional id.
type InitRequest struct {
	ID        string
	TimeoutMs int32     // the transaction timeout
	Present   *Producer // the producer's current id and epoch (KIP-360), or nil
	// From identifies the request, to detect that its client has given up on it; nil: no check.
	From *senders.Request
}

// InitResult is the result of an InitRequest. With an error, the producer is {-1, -1}.
type InitResult struct {
	Err      error
	Producer Producer
}

// PartitionsRequest adds partitions to a transaction, or asks whether they are
// part of it.
type PartitionsRequest struct {
	ID         string
	Producer   Producer
	Partitions []topicref.TopicPartition
	// From identifies the request, to detect that its client has given up on it; nil: no check.
	From *senders.Request
}

// EndRequest ends a transaction.
type EndRequest struct {
	ID       string
	Producer Producer
	Commit   bool
	// From identifies the request, to detect that its client has given up on it; nil: no check.
	From *senders.Request
}

// Description describes a transactional id for DescribeTransactions.
type Description struct {
	Err        error
	ID         string
	Producer   Producer
	State      State
	TimeoutMs  int32
	StartMs    int64
	Partitions []topicref.TopicPartition // sorted
}

// Listed describes a transactional id for ListTransactions.
type Listed struct {
	ID         string
	ProducerID int64
	State      State
}

// ListRequest holds the filters of ListTransactions; an empty filter matches all.
type ListRequest struct {
	ProducerIDs []int64
	States      []State
	NoState     bool  // the request has a state filter that matches no state
	LongerMs    int64 // minimum running time, exclusive; negative: no filter (KIP-994)
}

// Marker is the commit or abort marker of one transaction, for some or all of its partitions.
type Marker struct {
	ID               string // the transactional id; empty if the marker came in a request
	Producer         Producer
	CoordinatorEpoch int32
	Commit           bool
	Partitions       []topicref.TopicPartition
	From             *senders.Request // the WriteTxnMarkers request that the marker came in, or nil
}
