// Package elr has the data behind eligible leader replicas (KIP-966): the commit limit of a partition
// whose ISR is below min.insync.replicas. ../extension/FORMAT.md and zkstate/FORMAT.md have the layouts.
package elr

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tag is the number of this package's tagged field.
const Tag = 0x424e

const stateField = `"barnabas_commit_limit":`

// Limit is a leader's statement that no record from Offset on is committed, or will be while the
// partition's state has the Limit. Any replica with the leader's records below Offset can lead.
type Limit struct {
	Offset    int64 `json:"offset"`
	LastEpoch int32 `json:"last_epoch"` // the leader epoch of the record before Offset, or -1
	LogStart  int64 `json:"log_start"`
	// HighWatermark is the leader's, at most Offset. Barnabas 1.2.0 leaves it out.
	HighWatermark int64 `json:"high_watermark,omitempty"`
	// Replicas are those outside the ISR that are known to have had the records. They are only shown:
	// a replica is elected for what its log has.
	Replicas    []int32 `json:"elr,omitempty"`
	BrokerEpoch int64   `json:"leader_broker_epoch"`
	Controller  int32   `json:"for_controller_epoch"` // no other controller stores the Limit
}

// Eligible returns the Replicas of a Limit, which may be nil.
func (l *Limit) Eligible() []int32 {
	if l == nil {
		return nil
	}
	return l.Replicas
}

func (l *Limit) encode() []byte {
	data, _ := json.Marshal(l) // numbers cannot fail
	return data
}

// decode returns nil unless data is a valid Limit. A missing offset must not count as 0, which every
// replica has.
func decode(data []byte) *Limit {
	if len(data) == 0 {
		return nil
	}
	l := &Limit{Offset: -1, LastEpoch: -1}
	if json.Unmarshal(data, l) != nil || l.LogStart < 0 || l.Offset < max(l.LogStart, l.HighWatermark) {
		return nil
	}
	return l
}

// Tags returns the tagged fields of a partition with this Limit, which may be nil.
func (l *Limit) Tags() (tags kmsg.Tags) {
	if l != nil {
		tags.Set(Tag, l.encode())
	}
	return tags
}

// InTags returns the Limit in a partition's tagged fields, or nil.
func InTags(tags *kmsg.Tags) *Limit { return decode(field(tags)) }

// Asking returns the tagged fields of a request that asks for limits.
func Asking() (tags kmsg.Tags) {
	tags.Set(Tag, []byte{1})
	return tags
}

// Asked reports whether a request asks for limits. It does not read the field, whose frame may be freed.
func Asked(tags *kmsg.Tags) bool { return len(field(tags)) == 1 }

// HasLowAcks reports whether a partition of a Fetch response tells a follower of a recent write with
// acks=0 or acks=1.
func HasLowAcks(tags *kmsg.Tags) bool { return len(field(tags)) == 1 }

func field(tags *kmsg.Tags) (data []byte) {
	tags.Each(func(key uint32, value []byte) {
		if key == Tag {
			data = value
		}
	})
	return data
}

// AddToState adds the Limit, which may be nil, to the data of a partition's state znode.
// zkstate.PartitionState lacks the field on purpose, so that every other writer drops it.
func (l *Limit) AddToState(state []byte) []byte {
	if l == nil {
		return state
	}
	return slices.Concat(state[:len(state)-1], []byte(","+stateField), l.encode(), []byte("}"))
}

// InState returns the Limit that AddToState has added, or nil.
func InState(state []byte) *Limit {
	_, rest, _ := bytes.Cut(state, []byte(stateField))
	return decode(bytes.TrimSuffix(rest, []byte("}")))
}
