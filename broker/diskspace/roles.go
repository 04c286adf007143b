package diskspace

import (
	"time"

	"barnabas/internal/base/topicref"
)

// Space is what a full leader knows about the disk of another replica.
type Space int8

const (
	// NoSpace means that the replica would refuse the appends too, or did not respond.
	NoSpace Space = iota
	// HasSpace means that the replica's log directory is online and not full.
	HasSpace
	// Undisclosed means that this broker is not authorized to describe the other's log directories.
	Undisclosed
)

// Follower is an ISR member of a partition whose leader is full.
type Follower struct {
	ID       int32
	Space    Space
	CaughtUp bool // it has all of the leader's records
}

// Roles decides when the replicas of full log directories give up their roles. The zero value is
// ready, and is assigned again once no directory is full.
type Roles struct {
	resigned   map[topicref.TopicPartition]bool
	departures map[topicref.TopicPartition]departure
}

// Resign decides for a leader that refuses appends. followers are in the order of the assignment, in
// which the controller elects.
//
// The leader resigns only for a follower with disk space, so leadership stays where it is when all
// are full. Followers that the controller would elect first are returned as passOver, and have to
// leave the ISR before. The others must have every record: then the election loses none that was
// acknowledged with acks=1, and none of them is about to leave the ISR for a record that it cannot
// append.
func (r *Roles) Resign(tp topicref.TopicPartition, followers []Follower) (resign bool, passOver []int32) {
	found := false
	for _, f := range followers {
		// Without knowledge a leader resigns once, so that full brokers do not take turns for ever.
		found = found || f.Space == HasSpace || f.Space == Undisclosed && !r.resigned[tp]
		if !found {
			passOver = append(passOver, f.ID)
		} else if !f.CaughtUp {
			return false, nil
		}
	}
	switch {
	case !found:
		return false, nil
	case len(passOver) > 0:
		return false, passOver
	}
	if r.resigned == nil {
		r.resigned = map[topicref.TopicPartition]bool{}
	}
	r.resigned[tp] = true
	return true, nil
}

// departure is a follower's attempt to leave the ISR.
type departure struct {
	end   int64 // the follower's log end offset
	tries int
	at    time.Time
}

// A follower cannot see the ISR. An attempt misses if the leader is just adding the follower, so it
// is repeated. But the high watermark may also stand still for another reason, hence the limit.
const (
	maxDepartures    = 3
	departureBackoff = 2 * time.Second
)

// LeaveISR decides for a follower that cannot append fetched records. end is its log end offset, and
// highWatermark is the leader's: if that is higher, the leader does not wait for this follower.
func (r *Roles) LeaveISR(now time.Time, tp topicref.TopicPartition, end, highWatermark int64) bool {
	d := r.departures[tp]
	if d.end != end {
		d = departure{end: end}
	}
	if highWatermark > end || d.tries >= maxDepartures || d.tries > 0 && now.Sub(d.at) < departureBackoff {
		return false
	}
	if r.departures == nil {
		r.departures = map[topicref.TopicPartition]departure{}
	}
	r.departures[tp] = departure{end: end, tries: d.tries + 1, at: now}
	return true
}
