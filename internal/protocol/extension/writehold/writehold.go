// Package writehold has the tagged field of LeaderAndIsr with which the controller makes a leader hold
// acks=1 writes before a planned election. ../FORMAT.md has the layout.
package writehold

import (
	"encoding/json"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

const tag = 0x4270

// MinVersion is the first version of LeaderAndIsr that can have the field.
const MinVersion = 4

const (
	// MaxWait is the longest that an election waits for its successors.
	MaxWait = time.Second
	// MaxHold is the longest that a leader holds writes without learning the election's result.
	MaxHold = 5 * time.Second
)

// Partition names a partition.
type Partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

// TP converts p.
func (p Partition) TP() topicref.TopicPartition { return topicref.TopicPartition(p) }

// Hold asks the leader of a leader epoch to hold acks=1 writes, because Successor is about to be elected.
type Hold struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Successor   int32  `json:"successor"`
}

// TP returns the partition.
func (h Hold) TP() topicref.TopicPartition {
	return topicref.TopicPartition{Topic: h.Topic, Partition: h.Partition}
}

// Request is the field of a LeaderAndIsr request that has no partition states.
type Request struct {
	Hold []Hold `json:"hold,omitempty"`
	// Release has the partitions whose leader has stayed after all.
	Release []Partition `json:"release,omitempty"`
}

// Response is the field of a LeaderAndIsr response. An empty one says that the broker can hold writes.
type Response struct {
	// Behind has the partitions of Request.Hold whose successor may still lack an acks=1 write.
	Behind []Partition `json:"behind,omitempty"`
}

// Attach adds r to a request.
func (r Request) Attach(req *kmsg.LeaderAndISRRequest) { encode(&req.UnknownTags, r) }

// Attach adds r to a response.
func (r Response) Attach(resp *kmsg.LeaderAndISRResponse) { encode(&resp.UnknownTags, r) }

// InRequest returns the field of a request, or nil if it is absent or malformed.
func InRequest(req *kmsg.LeaderAndISRRequest) *Request { return decode[Request](&req.UnknownTags) }

// InResponse returns the field of a response, or nil if it is absent or malformed.
func InResponse(resp *kmsg.LeaderAndISRResponse) *Response {
	return decode[Response](&resp.UnknownTags)
}

func encode(tags *kmsg.Tags, message any) {
	data, _ := json.Marshal(message) // strings and numbers cannot fail
	tags.Set(tag, data)
}

func decode[M any](tags *kmsg.Tags) (message *M) {
	tags.Each(func(key uint32, value []byte) {
		if key != tag {
			return
		}
		if decoded := new(M); json.Unmarshal(value, decoded) == nil {
			message = decoded
		}
	})
	return message
}
