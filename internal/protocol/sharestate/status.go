package sharestate

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Status is what Barnabas reports of a share partition beyond its start offset and lag.
type Status struct {
	// From the partition's leader.
	LogStart   int64  `json:"log_start"`
	LastStable int64  `json:"last_stable"`
	End        int64  `json:"end"`
	Loaded     bool   `json:"loaded"` // the leader has the state in memory, as it does while members fetch
	InFlight   int64  `json:"in_flight"`
	Fetches    int    `json:"fetches"`               // that wait for records
	WindowFull bool   `json:"window_full,omitempty"` // share.partition.max.record.locks is reached
	Holder     string `json:"holder,omitempty"`      // the member that has acquired the start offset
	StalledMs  int64  `json:"stalled_ms,omitempty"`  // how long the start offset's record has been unfinished
	LateMs     int64  `json:"late_ms,omitempty"`     // how long every acknowledgement has come after its lock expired
	Problem    string `json:"problem,omitempty"`     // why state, records or dead letters cannot be read or written
	ProblemMs  int64  `json:"problem_ms,omitempty"`  // how long that has lasted
	IdleMs     int64  `json:"idle_ms,omitempty"`     // at least how long no member has fetched or acknowledged

	// Also from the leader, for other brokers.
	InMemory   *InMemory `json:"in_memory,omitempty"`
	StartEpoch *int32    `json:"start_epoch,omitempty"` // the LogEpoch for the Start of an Inspect

	// From the group coordinator.
	AssignedMs int64 `json:"assigned_ms,omitempty"` // at least how long a member has had the partition

	// From the stored state.
	Missing   bool  `json:"missing,omitempty"` // the group has initialized the partition, but its state is gone
	Retried   int64 `json:"retried"`           // unfinished records that were released or whose lock expired
	Archiving int64 `json:"archiving"`
	Dead      int64 `json:"dead"`
	Unsent    int64 `json:"unsent"`

	Losses *LossReport `json:"losses,omitempty"` // nil: unknown
	// Exhausted has the records that wait for a redrive, as far as the log still has them.
	Exhausted Spans `json:"exhausted,omitempty"`
}

// InMemory is what the leader has counted in a loaded state.
type InMemory struct {
	StateEpoch int32 `json:"state_epoch"`
	Expired    int64 `json:"expired"`
}

// AddState completes a leader's status with the stored state.
func (s *Status) AddState(state *State, nowMs int64) {
	s.Retried = state.Count(Available)
	s.Archiving = state.Count(Archiving)
	s.Dead = state.Dead
	s.Unsent = state.Unsent
	s.Exhausted = state.Exhausted.Without(0, s.LogStart-1)

	// The stored state trails a loaded one, and has no locks. It would count the records that a member
	// has just finished, or still holds. A loaded state of another epoch is from before a reset.
	expired := state.ExpiredBelow(s.LogStart)
	if m := s.InMemory; m != nil && m.StateEpoch == state.StateEpoch {
		expired = max(m.Expired, state.Expired)
	}
	s.InMemory = nil
	s.Losses = &LossReport{Expired: expired, Dropped: state.Dropped, DroppedAgoMs: max(0, nowMs-state.DroppedMs), Redriven: state.Redriven.Records}
	if expired == state.Expired {
		s.Losses.ExpiredAgoMs = max(0, nowMs-state.ExpiredMs)
	}
}

func (s *Status) encode() []byte {
	b, _ := json.Marshal(s) // numbers and strings cannot fail
	return b
}

func decodeStatus(b []byte) (s *Status) {
	if len(b) == 0 || json.Unmarshal(b, &s) != nil {
		return nil
	}
	return s
}

// RequestStatus asks for a Status with each partition of the response.
func RequestStatus(req *kmsg.DescribeShareGroupOffsetsRequest) {
	req.UnknownTags.Set(privateTag, []byte{messageVersion})
}

// WantsStatus reports whether RequestStatus was called.
func WantsStatus(req *kmsg.DescribeShareGroupOffsetsRequest) bool {
	return privateField(&req.UnknownTags) != nil
}

// PutStatus adds a status to a partition of the response.
func PutStatus(p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition, s *Status) {
	p.UnknownTags.Set(privateTag, s.encode())
}

// StatusOf returns nil if the status is unknown, as it is with Kafka.
func StatusOf(p *kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) *Status {
	return decodeStatus(privateField(&p.UnknownTags))
}

// The headers of a dead letter (KIP-1191).
const (
	HeaderTopic     = "__dlq.errors.topic"
	HeaderPartition = "__dlq.errors.partition"
	HeaderOffset    = "__dlq.errors.offset"
	HeaderGroup     = "__dlq.errors.group"
	HeaderCount     = "__dlq.errors.delivery.count"
	HeaderMessage   = "__dlq.errors.message"
)

// The values of HeaderMessage. They are Kafka's, since applications match them.
const (
	CauseRejected = "Offset rejected by client."
	CauseLimit    = "Offset delivery count exceeded the threshold."
)
