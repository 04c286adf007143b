package controller

import (
	"fmt"
	"slices"

	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/elr"
)

// replica is one copy of a partition on one broker.
type replica struct {
	topicref.TopicPartition
	broker int32
}

// Special and initial values of a partition's leader, leader epoch and leader recovery state, as
// requests and znodes encode them.
const (
	noLeader           int32 = -1
	noEpoch            int32 = -1
	leaderInDeletion   int32 = -2
	epochInDeletion    int32 = -2
	unknownEpoch       int64 = -1
	recovered          int8  = 0
	recovering         int8  = 1
	initialLeaderEpoch int32 = 0
)

// assignment is the replica set of a partition. While it is being reassigned, replicas holds the
// old and the new set together: adding and removing list the replicas that are being added and
// removed (KIP-455).
type assignment struct {
	replicas, adding, removing []int32
}

func (a assignment) reassigning() bool { return len(a.adding) > 0 || len(a.removing) > 0 }

// target is the replica set once the reassignment is complete.
func (a assignment) target() []int32 { return lists.Without(a.replicas, a.removing) }

// origin is the replica set before the reassignment began, and what a cancelled one returns to.
func (a assignment) origin() []int32 { return lists.Without(a.replicas, a.adding) }

// reassignTo returns the assignment that starts a reassignment to the target replicas. It
// supersedes a running reassignment: replicas that were being added and are not in target are left
// out.
func (a assignment) reassignTo(target []int32) assignment {
	origin := a.origin()
	removing := lists.Without(origin, target)
	return assignment{replicas: slices.Concat(target, removing), adding: lists.Without(target, origin), removing: removing}
}

func (a assignment) removeReplica(id int32) assignment {
	gone := []int32{id}
	return assignment{replicas: lists.Without(a.replicas, gone), adding: lists.Without(a.adding, gone), removing: lists.Without(a.removing, gone)}
}

func (a assignment) equal(b assignment) bool {
	return slices.Equal(a.replicas, b.replicas) && slices.Equal(a.adding, b.adding) && slices.Equal(a.removing, b.removing)
}

func (a assignment) String() string {
	return fmt.Sprintf("replicas %s, adding %s, removing %s", lists.Join(a.replicas), lists.Join(a.adding), lists.Join(a.removing))
}

// leadership is the content of /brokers/topics/T/partitions/P/state: the leader, leader epoch and
// ISR.
type leadership struct {
	leader          int32
	leaderEpoch     int32
	isr             []int32
	recovery        int8
	controllerEpoch int32
	limit           *elr.Limit // see eligible_replicas.go
	// version is the data version of the znode, called partition epoch on the wire.
	version int32
}

func (l leadership) withLeader(leader int32, isr []int32) leadership {
	if leader != l.leader && leader != noLeader {
		l.limit = nil // it binds only the leader that stored it
	}
	l.leader, l.isr, l.leaderEpoch = leader, slices.Clone(isr), l.leaderEpoch+1
	return l
}

// sameState reports whether two states have the same leader, leader epoch, recovery state and ISR.
// It ignores the znode version, the controller epoch and the commit limit.
func (l leadership) sameState(o leadership) bool {
	return l.leader == o.leader && l.leaderEpoch == o.leaderEpoch && l.recovery == o.recovery && slices.Equal(l.isr, o.isr)
}

func (l leadership) String() string {
	return fmt.Sprintf("leader %d, leader epoch %d, ISR %s, partition epoch %d", l.leader, l.leaderEpoch, lists.Join(l.isr), l.version)
}
