package extension

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const recopyTag = 0x426c

// Recopy describes a follower that fetches its compacted log again.
type Recopy struct {
	State  RecopyState `json:"state"`
	Bytes  int64       `json:"bytes"`            // of the new copy, which the size of the log leaves out
	Reason string      `json:"reason"`           // why the log is fetched again
	Detail string      `json:"detail,omitempty"` // what the recopy waits for
}

// RecopyState is how far a recopy is.
type RecopyState string

// The states.
const (
	RecopyWaiting   RecopyState = "waiting"   // for other recopies, or to begin again after an error
	RecopyBlocked   RecopyState = "blocked"   // the disk has no space for the copy, and the old log must stay
	RecopyCopying   RecopyState = "copying"   // beside the old log
	RecopyRefilling RecopyState = "refilling" // the old log was deleted for lack of space
	RecopyReplacing RecopyState = "replacing" // the copy is complete
)

// SetRecopy adds a recopy to the description of a log.
func SetRecopy(log *kmsg.DescribeLogDirsResponseDirTopicPartition, r Recopy) {
	r.Detail = Clip(r.Detail)
	value, _ := json.Marshal(r) // cannot fail: it has only strings and a number
	log.UnknownTags.Set(recopyTag, value)
}

// RecopyOf returns what SetRecopy has added, or nil.
func RecopyOf(log *kmsg.DescribeLogDirsResponseDirTopicPartition) (found *Recopy) {
	log.UnknownTags.Each(func(tag uint32, value []byte) {
		if r := new(Recopy); tag == recopyTag && json.Unmarshal(value, r) == nil && r.State != "" && r.Bytes >= 0 {
			found = r
		}
	})
	return found
}
