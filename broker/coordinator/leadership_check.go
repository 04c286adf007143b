package coordinator

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
)

// LeadershipChecker is the part of a Topic that confirms this broker's leadership. A broker that was
// isolated or paused may still consider itself the leader after another was elected. Its appends
// then fail, but its in-memory state may be stale. A LeadershipChecker reports whether that state
// can be trusted.
type LeadershipChecker interface {
	// Began is called when this broker becomes a partition's leader, and again in each new leader
	// epoch. Ended is called when it stops leading.
	Began(partition int32)
	Ended(partition int32)
	// Leads reports whether no other broker can be the partition's leader now. It does not block.
	Leads(partition int32) bool
	// Confirm waits for proof that this broker was the only leader at some moment after the call.
	// It returns false on a timeout or when ctx ends.
	Confirm(ctx context.Context, partition int32) bool
	// Replaced reports whether a new leader is known, although Resign has not been called yet. It
	// does not block. Requests are then refused at once. Otherwise they could wait indefinitely in
	// the queue of a shard whose append is blocked on the disk.
	Replaced(partition int32) bool
}

// DoAsConfirmedLeader is like Do, but for requests that may be served from memory, without an
// append. It first confirms the leadership, and refuses with NOT_COORDINATOR if it cannot.
func (sh *Shell[C]) DoAsConfirmedLeader(name string, f func(core C, nowMs int64), refuse func(error)) {
	p := sh.PartitionFor(name)
	s := sh.shard(p)
	if s == nil || !s.loaded.Load() || sh.topic.Leads(p) || sh.topic.Replaced(p) {
		sh.Do(name, f, refuse)
		return
	}
	confirm := func() {
		if sh.topic.Confirm(s.ctx, p) {
			s.submit(event[C]{run: f, refuse: refuse})
		} else {
			refuse(kerr.NotCoordinator)
		}
	}
	if !sh.start(confirm) {
		refuse(kerr.NotCoordinator)
	}
}
