// Package topicref has the types that name a partition and a topic's id, and the table of internal
// topics.
package topicref

import "encoding/base64"

// TopicPartition names one partition.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// TopicID is the id of one incarnation of a topic (KIP-516). The zero value means no id.
type TopicID [16]byte

// IsZero reports whether the id is unset.
func (id TopicID) IsZero() bool { return id == TopicID{} }

// String returns the id as Kafka prints it: URL-safe base64 without padding.
func (id TopicID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }
