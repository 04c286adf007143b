// Package senders recognizes a request that arrives after its sender gave up on it (H59).
//
// The protocol does not number the transactions of a producer epoch or the commits of a generation,
// so such a request looks like a current one. But a client that gives up on a request closes the
// connection and goes on over a new one. A request is therefore late if its sender has since been
// heard on a newer connection. It may also be late if this broker became the leader after it
// accepted the connection, because the retry may have gone to the previous leader.
//
// Both signs can be wrong. So a late request gets a retriable error and its connection is closed: a
// client that is still there reconnects, and neither sign holds for its new connection.
//
// A sender is known only by the ids of its producer, coordinator or group member. A client id does
// not identify one, since all clients of a library share its default. A request without such ids is
// not checked.
package senders

import (
	"sync/atomic"
	"time"
)

// Sender is a hash of the fields that identify a sender.
type Sender uint64

// Producer is a transactional producer in one epoch.
func Producer(transactionalID string, producerID int64, epoch int16) Sender {
	return Sender(1).text(transactionalID).number(uint64(producerID)).number(uint64(epoch))
}

// Coordinator is the sender of a producer's markers in one coordinator epoch.
func Coordinator(producerID int64, coordinatorEpoch int32) Sender {
	return Sender(2).number(uint64(producerID)).number(uint64(coordinatorEpoch))
}

// Member is a member of a group.
func Member(group, memberID string) Sender { return Sender(3).text(group).text(memberID) }

func (s Sender) text(text string) Sender {
	s = s.number(uint64(len(text)))
	for i := range len(text) {
		s = (s ^ Sender(text[i])) * 0x100000001b3 // FNV-1a
	}
	return s
}

// number mixes twice, so that neighbouring ids and epochs reach unrelated sets of the table.
func (s Sender) number(n uint64) Sender { return mix(mix(s) + Sender(n)) }

func mix(s Sender) Sender {
	s = (s ^ s>>32) * 0x9e3779b97f4a7c15
	return s ^ s>>29
}

// Stream is the requests that a sender keeps on one connection to a broker. Different streams may
// use different connections at once: franz-go has one for Produce alone, librdkafka one for each
// coordinator.
type Stream uint8

// The streams.
const (
	Transaction Stream = iota // InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn, EndTxn
	Records                   // Produce
	TxnOffsets                // TxnOffsetCommit
	Markers                   // WriteTxnMarkers
	Heartbeats                // ConsumerGroupHeartbeat
	Commits                   // OffsetCommit; see LateCommit

	left // with a connection id: the sender has moved a stream away from that connection
)

func (s Sender) key(stream Stream) uint64 { return uint64(s.number(uint64(stream))) }

func (s Sender) leftKey(conn uint64) uint64 { return s.number(conn).key(left) }

// Request is where a request came from. It is checked right before the request takes effect, since
// a retry can also overtake a request that waits inside the broker. A nil Request is never late.
type Request struct {
	Table    *Table
	Sender   Sender
	Stream   Stream
	Conn     uint64    // connections are numbered from 1 in the order in which they were accepted
	Accepted time.Time // of the connection

	// LeaderSince returns when this broker took over the coordinator's partition. It may be nil.
	LeaderSince func() time.Time
	// Refused is set when the request is found late. Its connection must then be closed.
	Refused *atomic.Bool

	origin *Origin // the last one that Committed made, which the request's partitions share
}

// Late reports whether the request must be refused. Otherwise it records the connection as the
// sender's newest.
func (r *Request) Late() bool { return r != nil && r.LateAt(r.leaderSince()) }

// LateAt is Late at a partition that this broker took over at leaderSince.
func (r *Request) LateAt(leaderSince time.Time) bool {
	if r == nil {
		return false
	}
	t := r.Table
	t.mu.Lock()
	defer t.mu.Unlock()
	key := r.Sender.key(r.Stream)
	newest := t.get(key)
	if r.Conn < newest || r.Accepted.Before(leaderSince) || t.get(r.Sender.leftKey(r.Conn)) != 0 {
		return r.refuse()
	}
	if newest != 0 && newest != r.Conn {
		// Java's producer has one connection for all streams. If it aborts on a new one, a Produce
		// request that it left on the old one is late, although it was never retried.
		t.raise(r.Sender.leftKey(newest), newest)
	}
	t.raise(key, r.Conn)
	return false
}

func (r *Request) leaderSince() time.Time {
	if r.LeaderSince == nil {
		return time.Time{}
	}
	return r.LeaderSince()
}

func (r *Request) refuse() bool {
	r.Refused.Store(true)
	return true
}
