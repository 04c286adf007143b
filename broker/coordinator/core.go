package coordinator

import (
	"barnabas/internal/storage/commitlog"
)

// Core is the state machine of one partition of a coordinator's internal topic. It does no I/O. Its
// methods and events run one at a time, and get the current time as an argument.
type Core interface {
	// Tick runs the timers that are due.
	Tick(nowMs int64)
	// Next returns when Tick is due, or false if no timer is set.
	Next() (atMs int64, any bool)
	// Shift moves all deadlines by byMs after a jump of the wall clock, so that timeouts keep their
	// length.
	Shift(byMs int64)
	// Unload drops all state after the coordinator has moved. Waiting requests get NOT_COORDINATOR.
	Unload(nowMs int64)
}

// Effects are the actions that a core asks the Shell to perform. The Shell first writes Appends,
// and then calls Answers, which send the responses. Remarks are log messages.
type Effects struct {
	Appends []*Append
	Answers []func()
	Remarks []string
}

// Append holds the records that one event writes to the log.
type Append struct {
	// Name is the group id or transactional id that the records belong to, for the log. It may be empty.
	Name     string
	Records  []KeyValue
	Producer *Producer // if not nil, the records belong to this producer's transaction
	// Alone gives the append a batch of its own, so that its failure does not fail other appends.
	Alone bool
	// Done receives the result from Ended. If Done is nil, no caller waits for the append, and it
	// is written with Terms.LeaderOnly.
	Done func(nowMs, firstOffset int64, err error)
}

// Ended reports the offset of the first committed record, or the error. It is called once for every
// Append, as an event of its core.
func (a *Append) Ended(nowMs, firstOffset int64, err error) {
	if a.Done != nil {
		a.Done(nowMs, firstOffset, err)
	}
}

// KeyValue is one record; a nil Value is a tombstone.
type KeyValue struct{ Key, Value []byte }

// Encoded returns kmsg's encoding of a message as the key or the value of a record. kmsg returns nil
// for a message with a string of more than 32,767 bytes, and that would be stored as a tombstone.
// Encoded returns an empty slice instead, and an Append that has one fails as too large.
func Encoded(message []byte) []byte {
	if message == nil {
		return []byte{}
	}
	return message
}

// unencoded reports whether kmsg has refused the key or the value.
func (r KeyValue) unencoded() bool {
	empty := func(b []byte) bool { return b != nil && len(b) == 0 }
	return empty(r.Key) || empty(r.Value)
}

// Producer is the transactional producer of records.
type Producer struct {
	ID    int64
	Epoch int16
	// Guard is the partition's verification guard, taken before the verification request to the
	// transaction coordinator; nil if the transaction is already open in the partition (KIP-890).
	Guard *commitlog.VerificationGuard
}

// When events arrive faster than their records can be written, the records of several events are
// combined into one batch, up to these limits.
const (
	maxBatchBytes   = 64 << 10
	maxBatchRecords = 1000
)

// countAppendsForBatch returns how many of the appends go into one batch.
func countAppendsForBatch(list []*Append) int {
	bytes, records := 0, 0
	for i, a := range list {
		for _, r := range a.Records {
			bytes += len(r.Key) + len(r.Value)
		}
		records += len(a.Records)
		alone := a.Alone || a.Producer != nil
		otherTerms := (a.Done == nil) != (list[0].Done == nil)
		switch {
		case i > 0 && (alone || otherTerms || bytes > maxBatchBytes || records > maxBatchRecords):
			return i
		case alone:
			return 1
		}
	}
	return len(list)
}
