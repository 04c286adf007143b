package api

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate/admin"
)

// DescribeProducers, key 61, version 0 (KIP-664). It returns the state of the idempotent and
// transactional producers of a partition, as this broker's replica has it. Clients usually send it
// to the leader.
func (d *Dispatcher) describeProducers(c *call, req *kmsg.DescribeProducersRequest) {
	resp := producersResponse{DescribeProducersResponse: kmsg.NewPtrDescribeProducersResponse(), onlyOpen: extension.IsLimitedToOpenTxns(req)}
	for i := range req.Topics {
		t := kmsg.NewDescribeProducersResponseTopic()
		t.Topic = req.Topics[i].Topic
		illegal := admin.ValidateTopicName(t.Topic)
		for j, id := range req.Topics[i].Partitions {
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = id
			var log *commitlog.Log
			switch {
			case illegal == nil:
				var err error
				log, err = d.logWithProducers(c, t.Topic, id)
				p.ErrorCode, p.ErrorMessage = codeAndClientMessage(err)
			case j < maxRepeats:
				p.ErrorCode, p.ErrorMessage = codeAndClientMessage(illegal)
			// Further partitions get no message: it quotes the topic name, so repeating it could
			// make the response very large.
			default:
				p.ErrorCode = kerr.InvalidTopicException.Code
			}
			t.Partitions = append(t.Partitions, p)
			resp.logs = append(resp.logs, log)
		}
		resp.Topics = append(resp.Topics, t)
	}
	c.finishResponse(resp.DescribeProducersResponse, throttle{})
	c.Reply(wire.Encode(c.header, resp))
}

// codeAndClientMessage returns an error's code, and its message if that is meant for clients.
func codeAndClientMessage(err error) (int16, *string) {
	number, _ := errorCodeAndMessage(err)
	if returned := (*admin.Error)(nil); errors.As(err, &returned) {
		return number, &returned.Message
	}
	return number, nil
}

func (d *Dispatcher) logWithProducers(c *call, topic string, partition int32) (*commitlog.Log, error) {
	if !d.mayTopic(c, kmsg.ACLOperationRead, topic) {
		return nil, &admin.Error{Code: kerr.TopicAuthorizationFailed, Message: "Topic authorization failed."}
	}
	snapshot := d.deps.Metadata.Load()
	if snapshot.Topic(topic) == nil {
		return nil, &admin.Error{Code: kerr.UnknownTopicOrPartition, Message: "This server does not host this topic-partition."}
	}
	replica := d.deps.Replicas.Partition(topic, partition)
	if replica == nil {
		return nil, notLeaderIfExists(snapshot, topic, partition, kerr.UnknownTopicOrPartition)
	}
	log := replica.Log()
	if log == nil {
		return nil, kerr.NotLeaderForPartition
	}
	return log, nil
}

// producersResponse encodes the producers straight from the logs. A log can have millions, and as
// structs of kmsg they would take several times their size on the wire.
type producersResponse struct {
	*kmsg.DescribeProducersResponse // without its ActiveProducers

	logs     []*commitlog.Log // for each partition of the response, in order; nil after an error
	onlyOpen bool
}

const (
	encodedProducerBytes = 8 + 4 + 4 + 8 + 4 + 8 + 1
	noTaggedFields       = 0
)

// AppendTo encodes version 0, which is the only one.
func (r producersResponse) AppendTo(dst []byte) []byte {
	dst = slices.Grow(dst, r.expectedBytes())
	dst = kbin.AppendInt32(dst, r.ThrottleMillis)
	dst = kbin.AppendCompactArrayLen(dst, len(r.Topics))
	logs := r.logs
	for _, t := range r.Topics {
		dst = kbin.AppendCompactString(dst, t.Topic)
		dst = kbin.AppendCompactArrayLen(dst, len(t.Partitions))
		for _, p := range t.Partitions {
			dst = kbin.AppendInt32(dst, p.Partition)
			dst = kbin.AppendInt16(dst, p.ErrorCode)
			dst = kbin.AppendCompactNullableString(dst, wire.ShortMessage(p.ErrorMessage))
			dst = r.appendProducers(dst, logs[0])
			dst = append(dst, noTaggedFields)
			logs = logs[1:]
		}
		dst = append(dst, noTaggedFields)
	}
	return append(dst, noTaggedFields)
}

// expectedBytes returns the size of the producers, with a margin for the other fields and for the
// producers that arrive meanwhile.
func (r producersResponse) expectedBytes() int {
	if r.onlyOpen {
		return 0
	}
	count := 0
	for _, log := range r.logs {
		if log != nil {
			count += log.ProducerIDs().Count
		}
	}
	return (count + count/100 + len(r.logs)) * encodedProducerBytes
}

func (r producersResponse) appendProducers(dst []byte, log *commitlog.Log) []byte {
	if log == nil {
		return kbin.AppendCompactArrayLen(dst, 0)
	}
	producers := log.Producers()
	if r.onlyOpen {
		producers = slices.Values(log.OpenTransactions())
	}
	start := len(dst)
	for p := range producers {
		dst = kbin.AppendInt64(dst, p.ProducerID)
		dst = kbin.AppendInt32(dst, int32(p.Epoch))
		dst = kbin.AppendInt32(dst, p.LastSequence)
		dst = kbin.AppendInt64(dst, p.LastTimestamp)
		dst = kbin.AppendInt32(dst, p.CoordinatorEpoch)
		dst = kbin.AppendInt64(dst, p.TxnStartOffset)
		dst = append(dst, noTaggedFields)
	}
	// The length precedes the array, but is known only now: appends may have added producers.
	var length [binary.MaxVarintLen32]byte
	return slices.Insert(dst, start, kbin.AppendCompactArrayLen(length[:0], (len(dst)-start)/encodedProducerBytes)...)
}
