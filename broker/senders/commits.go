package senders

// Origin is the group member that committed an offset. It is kept with the offset rather than in the
// Table, because each partition is judged on its own. It is immutable, and nil for an offset that was
// loaded from the log or committed by a client outside the group.
type Origin struct {
	sender  Sender
	newest  uint64 // the newest connection on which it committed the partition
	rewound uint64 // the newest connection on which it lowered the offset, or 0
}

// LateCommit reports whether an OffsetCommit must be refused. The sign of change says whether it
// lowers or raises the offset that current committed.
//
// Many clients do not retry a commit, and some send commits over a pool of connections. So one is
// refused only if it would undo what the same member committed on a newer connection: it lowers the
// offset, or raises it after a rewind. A connection from before the leadership is no sign: sarama
// commits on the connection that it has long used to fetch.
func (r *Request) LateCommit(current *Origin, change int) bool {
	if r == nil || current == nil || current.sender != r.Sender {
		return false
	}
	late := change < 0 && r.Conn < current.newest || change > 0 && r.Conn < current.rewound
	return late && r.refuse()
}

// Committed returns the Origin of an offset after this request has changed it.
func (r *Request) Committed(current *Origin, change int) *Origin {
	if r == nil {
		return nil
	}
	next := Origin{sender: r.Sender, newest: r.Conn}
	if current != nil && current.sender == r.Sender {
		next.newest, next.rewound = max(r.Conn, current.newest), current.rewound
	}
	if change < 0 {
		next.rewound = r.Conn
	}
	if current != nil && *current == next {
		return current
	}
	if r.origin == nil || *r.origin != next {
		r.origin = new(next)
	}
	return r.origin
}
