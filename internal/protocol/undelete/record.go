// Package undelete has the znodes and messages with which a deleted topic is kept for a while and
// brought back. See FORMAT.md, and docs/design/deletion.md for the procedure.
package undelete

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/protocol/acl"
)

// Root has a znode for each deleted topic id that is kept. Its children are Notes.
const Root = "/cluster/barnabas_deleted"

// Path returns the znode of a deleted topic.
func Path(topicID string) string { return Root + "/" + topicID }

// Version is the format version of Record and Note.
const Version = 1

// Record is what the controller saves of a topic before it deletes it.
type Record struct {
	Version   int    `json:"version"`
	Topic     string `json:"topic"`
	DeletedMs int64  `json:"deleted_ms"`
	// UntilMs is when the topic stops being kept. It is 0 after a purge or the expiry, while the
	// deletion still waits for a broker.
	UntilMs int64 `json:"until_ms"`
	// Undeleted means that the topic is back, and only the removal of this znode is left.
	Undeleted  bool                `json:"undeleted,omitempty"`
	Configs    map[string]string   `json:"configs"`
	Partitions map[int32]Partition `json:"partitions"`
	// OffsetsPartitions is how many partitions __consumer_offsets had.
	OffsetsPartitions int `json:"offsets_partitions"`
	// Mirror is the topic's znode below mirrorstate.TopicsRoot, if it is a copy.
	Mirror json.RawMessage `json:"mirror,omitempty"`
	// Detached means that an attempt may have written markers to the copy, so it cannot be one again.
	Detached bool `json:"detached,omitempty"`
	// ACLs are those that applied to the topic when its deletion began. They are nil without an
	// authorizer, and if a release before 1.6.0 has deleted the topic.
	ACLs []acl.Entry `json:"acls,omitzero"`
}

// Partition is the state of a partition when its deletion began.
type Partition struct {
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr,omitempty"`
	// LeaderEpoch is the highest one used, or -1 if the partition never had a leader.
	LeaderEpoch int32 `json:"leader_epoch"`
}

// KeptAt reports whether the topic can still be undeleted.
func (r *Record) KeptAt(now time.Time) bool { return !r.Undeleted && now.UnixMilli() < r.UntilMs }

// Encode returns the znode's data.
func (r *Record) Encode() []byte { return Encode(r) }

// DecodeRecord parses a znode below Root.
func DecodeRecord(data []byte) (*Record, error) {
	r := new(Record)
	if err := json.Unmarshal(data, r); err != nil {
		return nil, err
	}
	if r.Version != Version {
		return nil, fmt.Errorf("unknown version %d", r.Version)
	}
	for _, p := range r.Partitions {
		if len(p.Replicas) == 0 {
			return nil, errors.New("a partition has no replicas")
		}
	}
	if len(r.Partitions) == 0 {
		return nil, errors.New("the topic has no partitions")
	}
	return r, checkName(r.Topic)
}

// Note is what the coordinators of one broker know of a deleted topic.
type Note struct {
	Version int `json:"version"`
	// Complete lists the partitions of __consumer_offsets whose offsets are all in this note or in
	// earlier ones.
	Complete []int32   `json:"complete,omitempty"`
	Offsets  []Offset  `json:"offsets,omitempty"`
	Outcomes []Outcome `json:"outcomes,omitempty"`
}

// Offset is a group's committed offset. Group ids and metadata are bytes, since clients may send
// any.
type Offset struct {
	Group       []byte `json:"group"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"`
	Metadata    []byte `json:"metadata,omitempty"`
}

// Outcome is a transaction marker for a partition of a deleted topic.
type Outcome struct {
	Partition  int32 `json:"partition"`
	ProducerID int64 `json:"producer_id"`
	Commit     bool  `json:"commit"`
}

// Encode returns the JSON of a value of this package.
func Encode(v any) []byte {
	data, _ := json.Marshal(v) // strings, numbers and booleans only
	return data
}
