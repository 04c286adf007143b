package partition

import (
	"slices"
	"time"

	"barnabas/internal/base/topicref"
)

// A leader that the controller cannot reach, or whose disk hangs, gets no LeaderAndIsr request when
// it is replaced. Its broker finds out by other means and calls MarkReplaced. The replica then
// responds NOT_LEADER_OR_FOLLOWER until it gets a new role. Marking takes no partition lock,
// because a hung write holds one. A broker that cannot find out calls MarkReadOnly.

// Leadership identifies a replica's leadership in one leader epoch.
type Leadership struct {
	TP      topicref.TopicPartition
	Epoch   int32
	replica *Partition
}

// Leaderships lists the replicas that lead and are not marked as replaced.
func (m *Manager) Leaderships() []Leadership {
	var led []Leadership
	for _, p := range m.All() {
		if n := p.leadership.Load(); n > 0 {
			led = append(led, Leadership{TP: p.tp, Epoch: int32(n - 1), replica: p})
		}
	}
	return led
}

// Leading reports, without a lock, whether the replica leads and is not marked.
func (p *Partition) Leading() bool { return p.leadership.Load() > 0 && !p.isReadOnly() }

func (p *Partition) isReadOnly() bool {
	n := p.readOnly.Load()
	return n != 0 && n == p.leadership.Load()
}

// MarkReadOnly makes the leader serve consumers only the records that are committed, and reports
// whether that is new. A write, or a fetch that finds no record, gets NOT_LEADER_OR_FOLLOWER: there
// may be a later leader.
func (l Leadership) MarkReadOnly() bool {
	n := int64(l.Epoch) + 1
	return l.replica.readOnly.Swap(n) != n
}

// MarkReplaced marks the replica as replaced, unless it has a newer role, and reports whether it
// did.
func (l Leadership) MarkReplaced() bool {
	n := int64(l.Epoch) + 1
	return l.replica.leadership.CompareAndSwap(n, -n)
}

// HasSuccessor reports whether the ISR has another member.
func (l Leadership) HasSuccessor() bool {
	return l.replica.queryCore(func(c *core) bool { return len(c.maximalISR()) > 1 })
}

// FollowedSince reports whether all other ISR members have fetched after moment, so that none of
// them led then.
func (l Leadership) FollowedSince(moment time.Time) bool { return l.replica.LedAfter(moment) }

// Unmark undoes MarkReplaced and MarkReadOnly.
func (l Leadership) Unmark() {
	n := int64(l.Epoch) + 1
	l.replica.readOnly.CompareAndSwap(n, 0)
	l.replica.leadership.CompareAndSwap(-n, n)
}

// Wake makes waiting requests and idle fetch sessions notice that the leader was replaced. It can
// block on the disk.
func (l Leadership) Wake() {
	l.replica.reportChange()
	l.replica.wakeAll()
}

// HasReplicas reports whether the controller has given this broker a replica. It waits for no disk.
func (m *Manager) HasReplicas() bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return len(m.mu.partitions) > 0
}

// mayMissRecords reports whether records may be committed that this replica does not hear of. A
// consumer at its end must then look elsewhere; one that sends no leader epoch would otherwise stay
// with a former leader. The caller holds role.
func (p *Partition) mayMissRecords() bool {
	if p.state.role != roleFollower {
		return p.isReadOnly()
	}
	ids := p.m.unreachable.Load()
	return ids != nil && slices.Contains(*ids, p.state.leader)
}

// SetUnreachable sets the brokers that do not respond to this one; it retains the slice.
func (m *Manager) SetUnreachable(ids []int32) {
	if old := m.unreachable.Swap(&ids); len(ids) == 0 || old != nil && slices.Equal(*old, ids) {
		return
	}
	for _, p := range m.All() {
		if p.leadership.Load() == 0 {
			p.reportChange() // idle fetch sessions have to read it again
		}
	}
}

// SetDown sets the brokers that are fenced as silent or stalled; it retains the slice. Leaders do
// not hold the high watermark back to let those brokers join the ISR. SetDown never blocks.
func (m *Manager) SetDown(ids []int32) { m.down.Store(&ids) }

func (m *Manager) isDown(id int32) bool {
	ids := m.down.Load()
	return ids != nil && slices.Contains(*ids, id)
}
