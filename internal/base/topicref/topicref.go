// Package topicref has the types by which packages refer to a partition and to a topic's id. New
// code uses them instead of declaring its own. Released packages export them by alias, so their
// names, fields and methods are part of the public API.
package topicref

import "encoding/base64"

// TopicPartition names one partition. It has no methods, because its aliases in released packages
// have none, and a String method would change how they print. The types of commitlog and controller
// have methods, and convert to it.
type TopicPartition struct {
	Topic     string
	Partition int32
}

// TopicID is the id of one incarnation of a topic (KIP-516). The zero value means no id.
type TopicID [16]byte

// String returns the id as Kafka prints it: URL-safe base64 without padding.
func (id TopicID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }
