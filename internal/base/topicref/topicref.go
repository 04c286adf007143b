// Package topicref has the types by which new code refers to a partition and to a topic's id, and the
// table of internal topics.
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
