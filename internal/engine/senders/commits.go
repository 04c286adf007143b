package senders

// Origin is the sender of a committed offset. It is kept with the offset rather than in the Table,
// because consumers without a member id may share a client id and differ only in their partitions.
// It is immutable, and nil for an offset that was loaded from the log.
type Origin struct {
	sender  Sender
	newest  uint64 // the newest connection on which it committed the partition
	rewound uint64 // the newest connection on which it lowered the offset, or 0
}

// LateCommit reports whether an OffsetCommit must be refused. The sign of change says whether it
// lowers or raises the offset that current committed.
//
// Some clients commit over a pool of connections, and many do not retry a commit. So one on an
// older connection is refused only if it would undo a newer one: it lowers the offset, or raises it
// after the sender's own rewind.
func (r *Request) LateCommit(current *Origin, change int) bool {
	if r == nil || change == 0 {
		return false
	}
	own := current != nil && current.sender == r.Sender
	late := own && r.Conn < current.rewound
	if change < 0 {
		late = own && r.Conn < current.newest || r.Accepted.Before(r.leaderSince())
	}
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
