package zkstate

import (
	"context"

	"barnabas/internal/base/topicref"
)

// Before inter.broker.protocol.version 2.7, a partition leader itself writes a changed ISR to the
// partition's state znode. It then notifies the controller with a sequential znode, which the
// controller deletes after reading it.

// Paths of the notifications.
const (
	ISRChangeNotificationPath = "/isr_change_notification"
	isrChangePrefix           = "isr_change_"
)

// EncodeISRChange writes the data of a notification.
func EncodeISRChange(partitions []topicref.TopicPartition) []byte {
	return encodePartitions(partitions)
}

// DecodeISRChange reads the data of a notification.
func DecodeISRChange(data []byte) ([]topicref.TopicPartition, error) {
	return decodePartitions("ISR change notification", data)
}

// NotifyISRChange tells the controller that the ISR of these partitions has changed.
func (c *Client) NotifyISRChange(ctx context.Context, partitions []topicref.TopicPartition) error {
	return c.notify(ctx, ISRChangeNotificationPath+"/"+isrChangePrefix, EncodeISRChange(partitions))
}

func encodePartitions(partitions []topicref.TopicPartition) []byte {
	var w jsonWriter
	w.open('{')
	w.key("version")
	w.int(1)
	w.key("partitions")
	w.open('[')
	for _, tp := range partitions {
		w.open('{')
		w.key("topic")
		w.str(tp.Topic)
		w.key("partition")
		w.int(int64(tp.Partition))
		w.close('}')
	}
	w.close(']')
	w.close('}')
	return w.buf
}

func decodePartitions(what string, data []byte) ([]topicref.TopicPartition, error) {
	o := parseObject(what, data)
	var out []topicref.TopicPartition
	for _, raw := range o.array("partitions") {
		p := parseObject(what, raw)
		out = append(out, topicref.TopicPartition{Topic: p.str("topic"), Partition: p.int32("partition")})
		if p.err != nil {
			o.fail("partitions", p.err)
			return nil, o.malformedError()
		}
	}
	return out, o.malformedError()
}
