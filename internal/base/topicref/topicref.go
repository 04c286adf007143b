// Package topicref has the types by which new code refers to a partition and to a topic's id.
//
// Released packages keep their own types, which convert to these. Aliases would make them one type,
// and so change the released API.
package topicref

import "encoding/base64"

// TopicPartition names one partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// TopicID is the id of one incarnation of a topic (KIP-516). The zero value means no id.
type TopicID [16]byte

// String returns the id as Kafka prints it: URL-safe base64 without padding.
func (id TopicID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// Offsets is the topic in which group coordinators keep their state.
const Offsets = "__consumer_offsets"

// ShareState is the topic that holds the delivery state of share groups.
const ShareState = "__share_group_state"

// RemoteMetadata is the topic that records the remote segments of all tiered topics.
const RemoteMetadata = "__remote_log_metadata"

// OfBrokers reports whether brokers keep their own state in a topic. They need all its records to
// start, so it is never tiered and clients cannot delete its records.
func OfBrokers(topic string) bool {
	return topic == Offsets || topic == "__transaction_state" || topic == ShareState || topic == RemoteMetadata
}
