package api

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/admin"
)

// DescribeProducers, key 61, version 0 (KIP-664). It returns the state of the idempotent and
// transactional producers of a partition, as this broker's replica has it. Clients usually send it
// to the leader.
func (d *Dispatcher) describeProducers(c *call, req *kmsg.DescribeProducersRequest) {
	resp := kmsg.NewPtrDescribeProducersResponse()
	for i := range req.Topics {
		t := kmsg.NewDescribeProducersResponseTopic()
		t.Topic = req.Topics[i].Topic
		illegal := admin.ValidateTopicName(t.Topic)
		for j, id := range req.Topics[i].Partitions {
			p := kmsg.NewDescribeProducersResponseTopicPartition()
			p.Partition = id
			switch {
			case illegal == nil:
				p.ErrorCode, p.ErrorMessage = codeAndClientMessage(d.activeProducers(c, &p, t.Topic))
			case j < maxRepeats:
				p.ErrorCode, p.ErrorMessage = codeAndClientMessage(illegal)
			// Further partitions get no message: it quotes the topic name, so repeating it could
			// make the response very large.
			default:
				p.ErrorCode = kerr.InvalidTopicException.Code
			}
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	c.respond(resp)
}

// codeAndClientMessage returns an error's code, and its message if that is meant for clients.
func codeAndClientMessage(err error) (int16, *string) {
	number, _ := errorCodeAndMessage(err)
	if returned := (*admin.Error)(nil); errors.As(err, &returned) {
		return number, &returned.Message
	}
	return number, nil
}

func (d *Dispatcher) activeProducers(c *call, to *kmsg.DescribeProducersResponseTopicPartition, topic string) error {
	if !d.mayTopic(c, kmsg.ACLOperationRead, topic) {
		return &admin.Error{Code: kerr.TopicAuthorizationFailed, Message: "Topic authorization failed."}
	}
	snapshot := d.deps.Metadata.Load()
	if snapshot.Topic(topic) == nil {
		return &admin.Error{Code: kerr.UnknownTopicOrPartition, Message: "This server does not host this topic-partition."}
	}
	replica := d.deps.Replicas.Partition(topic, to.Partition)
	if replica == nil {
		return notLeaderIfExists(snapshot, topic, to.Partition, kerr.UnknownTopicOrPartition)
	}
	log := replica.Log()
	if log == nil {
		return kerr.NotLeaderForPartition
	}
	to.ActiveProducers = slices.Grow(to.ActiveProducers, log.ProducerIDs().Count)
	for s := range log.Producers() {
		p := kmsg.NewDescribeProducersResponseTopicPartitionActiveProducer()
		p.ProducerID, p.ProducerEpoch, p.LastSequence, p.LastTimestamp = s.ProducerID, int32(s.Epoch), s.LastSequence, s.LastTimestamp
		p.CoordinatorEpoch, p.CurrentTxnStartOffset = s.CoordinatorEpoch, s.TxnStartOffset
		to.ActiveProducers = append(to.ActiveProducers, p)
	}
	return nil
}
