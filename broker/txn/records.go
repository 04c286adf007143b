package txn

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
)

// Versions of the records of __transaction_state. Values of version 1 have tagged
// fields; they are read but not written (KIP-915).
const (
	keyVersion      = 0
	valueVersion    = 0
	maxValueVersion = 1
)

func recordKey(id string) []byte {
	k := kmsg.TxnMetadataKey{Version: keyVersion, TransactionalID: id}
	return coordinator.Encoded(k.AppendTo(make([]byte, 0, 4+len(id))))
}

// recordValue encodes a status as a record value. As in Kafka, the partition list is null in state
// Empty.
func recordValue(s *status) []byte {
	v := kmsg.TxnMetadataValue{
		Version: valueVersion, ProducerID: s.producer.ID, ProducerEpoch: s.producer.Epoch, TimeoutMillis: s.timeoutMs,
		State: kmsg.TransactionState(s.state), LastUpdateTimestamp: s.updateMs, StartTimestamp: s.startMs,
	}
	if s.state != Empty {
		v.Topics = []kmsg.TxnMetadataValueTopic{}
	}
	for i, tp := range s.partitions {
		if i == 0 || s.partitions[i-1].Topic != tp.Topic {
			v.Topics = append(v.Topics, kmsg.TxnMetadataValueTopic{Topic: tp.Topic})
		}
		topic := &v.Topics[len(v.Topics)-1]
		topic.Partitions = append(topic.Partitions, tp.Partition)
	}
	return coordinator.Encoded(v.AppendTo(nil))
}

// readKey decodes a key. The id aliases b, so a caller that keeps it must copy it.
func readKey(b []byte) (id string, err error) {
	if len(b) < 2 {
		return "", fmt.Errorf("key of %d bytes", len(b))
	}
	if v := int16(binary.BigEndian.Uint16(b)); v != keyVersion {
		return "", fmt.Errorf("key of unknown version %d", v)
	}
	var k kmsg.TxnMetadataKey
	if err := k.UnsafeReadFrom(b); err != nil {
		return "", fmt.Errorf("transaction log key: %w", err)
	}
	return k.TransactionalID, nil
}

// valueReader decodes record values. Most values of a log are replaced by later ones, so it reuses
// its buffers and the names of topics.
type valueReader struct {
	decoded []kmsg.TxnMetadataValueTopic
	topics  map[string]string
	spare   [][]topicref.TopicPartition // the partitions of statuses that were replaced
}

func (r *valueReader) topic(aliased string) string {
	name, found := r.topics[aliased]
	if found {
		return name
	}
	if r.topics == nil {
		r.topics = map[string]string{}
	}
	name = strings.Clone(aliased)
	r.topics[name] = name
	return name
}

// read returns a status that refers to nothing in b.
func (r *valueReader) read(b []byte) (status, error) {
	if len(b) < 2 {
		return status{}, fmt.Errorf("value of %d bytes", len(b))
	}
	if v := int16(binary.BigEndian.Uint16(b)); v < 0 || v > maxValueVersion {
		return status{}, fmt.Errorf("value of unknown version %d", v)
	}
	v := kmsg.TxnMetadataValue{Topics: r.decoded[:0]}
	if err := v.UnsafeReadFrom(b); err != nil {
		return status{}, fmt.Errorf("transaction log value: %w", err)
	}
	s := status{
		producer: Producer{v.ProducerID, v.ProducerEpoch}, previousProducer: Producer{NoProducerID, NoProducerEpoch}, timeoutMs: v.TimeoutMillis,
		state: State(v.State), startMs: v.StartTimestamp, updateMs: v.LastUpdateTimestamp,
	}
	if s.state < Empty || s.state > CompleteAbort {
		return status{}, fmt.Errorf("unexpected transaction state %d", v.State)
	}
	if s.producer.ID < 0 || s.producer.Epoch < 0 {
		return status{}, fmt.Errorf("invalid producer id %d or epoch %d", s.producer.ID, s.producer.Epoch)
	}
	if s.state == Empty || len(v.Topics) == 0 {
		return s, nil
	}
	r.decoded = v.Topics
	var all []topicref.TopicPartition
	if last := len(r.spare) - 1; last >= 0 {
		all, r.spare = r.spare[last][:0], r.spare[:last]
	}
	for i := range v.Topics {
		for _, p := range v.Topics[i].Partitions {
			all = append(all, topicref.TopicPartition{Topic: r.topic(v.Topics[i].Topic), Partition: p})
		}
	}
	sortPartitions(all)
	s.partitions = slices.Compact(all)
	return s, nil
}
