package undelete

import (
	"encoding/json"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

// tag is extension.Tag. That package imports this one.
const tag = 0x4253

// Control is the tagged field of the controller's StopReplica and UpdateMetadata requests.
type Control struct {
	// Serial rises with each Step of a controller. See LateRequestFilter.
	Serial int64 `json:"serial,omitempty"`
	// Keep names the topics of a StopReplica request whose logs are kept.
	Keep map[string]Keep `json:"keep,omitempty"`
	// Step comes in a StopReplica request without partitions, which Kafka ignores.
	Step *Step `json:"step,omitempty"`
}

// Keep tells a broker to keep the logs with a topic id. It has a duration, since clocks differ.
type Keep struct {
	TopicID topicref.TopicID `json:"topic_id"`
	ForMs   int64            `json:"for_ms"`
	// Deletion is Record.DeletedMs. A broker may still have a log from an earlier deletion of the id.
	Deletion int64 `json:"deletion"`
	Doubted  bool  `json:"doubted,omitempty"` // the logs do not count as whole
}

// Step is one part of an undelete or a purge. A broker may carry it out more than once.
type Step struct {
	Topic    string           `json:"topic"` // the new name
	TopicID  topicref.TopicID `json:"topic_id"`
	Deletion int64            `json:"deletion"` // see Keep

	Restore []int32   `json:"restore,omitempty"` // load these partitions' logs, and report them
	Markers []Markers `json:"markers,omitempty"`
	Offsets []Offset  `json:"offsets,omitempty"` // commit those of the broker's groups
	Purge   bool      `json:"purge,omitempty"`
}

// Markers ends the open transactions of a restored log.
type Markers struct {
	Partition   int32          `json:"partition"`
	LeaderEpoch int32          `json:"leader_epoch"`
	Commit      map[int64]bool `json:"commit"` // by producer id
	// ResetProducers is for a new name. A producer starts there at sequence number 0, and the log would
	// acknowledge its batches as duplicates of those that it wrote under the old name. It is also for
	// a detached copy, whose producer ids are another cluster's.
	ResetProducers bool `json:"reset_producers,omitempty"`
}

// Report is a broker's response to a Step.
type Report struct {
	Error  string   `json:"error,omitempty"`
	Logs   []Log    `json:"logs,omitempty"`
	Groups [][]byte `json:"groups,omitempty"` // whose offsets are committed
}

// Log describes a restored log.
type Log struct {
	Partition     int32   `json:"partition"`
	Start         *int64  `json:"start,omitempty"` // nil: unknown
	End           int64   `json:"end"`
	HighWatermark int64   `json:"high_watermark"` // above End after a loss
	Epochs        []Epoch `json:"epochs,omitempty"`
	// Whole means that the broker has no sign that the log has lost records, before or since the deletion.
	Whole bool    `json:"whole,omitempty"`
	Open  []int64 `json:"open,omitempty"` // the producer ids with an open transaction
}

// Epoch is a leader epoch with its first offset. A Log has the last ones, the newest first.
type Epoch struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"start"`
}

// Attach puts a message into the tagged field.
func Attach(tags *kmsg.Tags, message any) { tags.Set(tag, Encode(message)) }

// Read returns the message in the tagged field. It is the zero value if there is no valid one.
func Read[M any](tags *kmsg.Tags) (message M, found bool) {
	tags.Each(func(number uint32, data []byte) {
		var m M
		if number == tag && json.Unmarshal(data, &m) == nil {
			message, found = m, true
		}
	})
	return message, found
}

// LateRequestFilter drops a controller request that arrives after a later Step. That happens when
// the controller has sent a request again on a new connection, and the first copy is still on the
// old connection. A late StopReplica would delete an undeleted topic, since a deletion passes every
// check of leader epochs.
type LateRequestFilter struct {
	mu     sync.Mutex
	epoch  int32
	broker int64 // the broker epoch
	serial int64
}

// Admit calls apply unless the request is late. No other request is admitted meanwhile. Older
// epochs are left to apply.
func (f *LateRequestFilter) Admit(controllerEpoch int32, brokerEpoch, serial int64, apply func()) (admitted bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if controllerEpoch == f.epoch && brokerEpoch == f.broker && serial < f.serial {
		return false
	}
	if brokerEpoch > f.broker || brokerEpoch == f.broker && controllerEpoch >= f.epoch {
		f.epoch, f.broker, f.serial = controllerEpoch, brokerEpoch, serial
	}
	apply()
	return true
}
