package simulation

import (
	"fmt"
	"time"

	"barnabas/broker/group"
	"barnabas/internal/base/topicref"
)

// offsetHistory records the offset commits of one group (I15, I16, H53, H54, H56), in their order
// of arrival at a coordinator. A coordinator appends in that order and a deposed one commits
// nothing, so the later arrival is the newer commit. Once a commit was acknowledged or fetched, no
// older one may be fetched.
type offsetHistory struct {
	s               *Sim
	group           string
	attempts        []*commitAttempt
	arrivals        int
	oldestFetchable map[topicref.TopicPartition]*commitAttempt
	owners          map[ownership]string // the owner of each partition in each generation
	latest          map[topicref.TopicPartition]owner
}

type commitAttempt struct {
	number       int
	tp           topicref.TopicPartition
	offset       int64
	generation   int32
	memberName   string
	arrivalOrder int
	member       string // the member id, for a commit outside a transaction
	sent         time.Duration
	coordinator  *group.Core // the one that handled it; each load makes a new one
}

type ownership struct {
	generation int32
	tp         topicref.TopicPartition
}

type owner struct {
	generation int32
	memberName string
	since      int
}

func newOffsetHistory(s *Sim, name string) *offsetHistory {
	return &offsetHistory{s: s, group: name, oldestFetchable: map[topicref.TopicPartition]*commitAttempt{}, owners: map[ownership]string{}, latest: map[topicref.TopicPartition]owner{}}
}

// identity returns the instance id of a static member, and otherwise the member id.
func (m *member) identity(id string) string {
	if m.instance != nil {
		return *m.instance
	}
	return id
}

// recordAssignment records an assignment, and checks that a partition has one owner in a generation
// (H56).
func (b *offsetHistory) recordAssignment(m *member, id string, generation int32, list []topicref.TopicPartition) {
	memberName := m.identity(id)
	for _, tp := range list {
		in := ownership{generation, tp}
		other, taken := b.owners[in]
		b.s.check(!taken || other == memberName, "H56: %v of group %s is owned by %s and by %s in generation %d", tp, b.group, other, memberName, generation)
		b.owners[in] = memberName
		if l := b.latest[tp]; generation >= l.generation {
			if generation > l.generation {
				b.arrivals++
				b.latest[tp] = owner{generation, memberName, b.arrivals}
			}
		}
	}
}

func (b *offsetHistory) newCommitAttempt(m *member, tp topicref.TopicPartition, offset int64) *commitAttempt {
	a := &commitAttempt{number: len(b.attempts), tp: tp, offset: offset, generation: m.generation, memberName: m.identity(m.id)}
	b.attempts = append(b.attempts, a)
	return a
}

// metadata is the commit's metadata, which identifies the attempt in OffsetFetch responses.
func (a *commitAttempt) metadata() string { return fmt.Sprint(a.number) }

// isRetryOf reports whether two attempts are retries of one commit. They may be appended in either
// order with the same result.
func (a *commitAttempt) isRetryOf(other *commitAttempt) bool {
	return a.offset == other.offset && a.memberName == other.memberName && a.generation == other.generation
}

func (b *offsetHistory) noteDelivered(a *commitAttempt) {
	b.arrivals++
	a.arrivalOrder = b.arrivals
}

// checkAcceptedCommit checks an acknowledged commit: it is not from an earlier generation if
// another member now owns the partition (I16).
func (b *offsetHistory) checkAcceptedCommit(a *commitAttempt) {
	l := b.latest[a.tp]
	b.s.check(l.generation <= a.generation || l.memberName == a.memberName || l.since > a.arrivalOrder,
		"H56: the commit of %d for %v by %s in generation %d of group %s is accepted; %s owns it in generation %d",
		a.offset, a.tp, a.memberName, a.generation, b.group, l.memberName, l.generation)
}

// checkLate checks that an accepted commit a is not a late one that overwrites higher offsets,
// which its member committed after a had timed out (H59). A coordinator knows the senders only of
// the commits that it handled itself.
func (b *offsetHistory) checkLate(a *commitAttempt) {
	f := b.oldestFetchable[a.tp]
	if b.s.late == nil || f == nil || f.arrivalOrder > a.arrivalOrder || f.sent < a.sent || f.coordinator != a.coordinator {
		return
	}
	for _, other := range b.attempts {
		between := other.tp == a.tp && other.arrivalOrder >= f.arrivalOrder && other.arrivalOrder < a.arrivalOrder
		if between && (other.member != a.member || other.sent <= a.sent+requestTimeout || other.offset <= a.offset) {
			return // the coordinator may hold this other commit, so nothing can be concluded
		}
	}
	b.s.check(f == a, "H59: the late commit of %d for %v in group %s replaces its member's %d", a.offset, a.tp, b.group, f.offset)
}

// raiseOldestFetchable records that from now on OffsetFetch must not return a commit older than the
// given one.
func (b *offsetHistory) raiseOldestFetchable(a *commitAttempt) {
	if f := b.oldestFetchable[a.tp]; f == nil || f.arrivalOrder < a.arrivalOrder {
		b.oldestFetchable[a.tp] = a
	}
}

// checkFetched checks a fetched offset (I15). A coordinator that does not know yet that it was
// deposed may return a stale one.
func (b *offsetHistory) checkFetched(n *node, o *group.FetchedOffset) {
	in := b.s.incarnation(coordinatorPartition(offsetsTopic, b.group))
	if o.Err != nil || !b.s.leadsNow(n, in) {
		return
	}
	f := b.oldestFetchable[o.TopicPartition]
	if o.Offset == group.NoOffset {
		b.s.check(f == nil, "I15: node %d shows no offset of %v in group %s, where %d was committed", n.id, o.TopicPartition, b.group, floorOffset(f))
		return
	}
	var number int
	if _, err := fmt.Sscan(o.Metadata, &number); err != nil || number >= len(b.attempts) {
		b.s.check(false, "I15: node %d shows offset %d of %v in group %s with %q, which no member committed", n.id, o.Offset, o.TopicPartition, b.group, o.Metadata)
		return
	}
	a := b.attempts[number]
	b.s.check(a.offset == o.Offset && a.tp == o.TopicPartition,
		"I15: node %d shows offset %d of %v, and with %q %d of %v was committed", n.id, o.Offset, o.TopicPartition, o.Metadata, a.offset, a.tp)
	b.s.check(f == nil || a.arrivalOrder >= f.arrivalOrder ||
		a.isRetryOf(f), "I15: node %d shows offset %d of %v in group %s after %d was committed or shown", n.id, o.Offset, o.TopicPartition, b.group, floorOffset(f))
	if f == nil || a.arrivalOrder > f.arrivalOrder {
		b.oldestFetchable[o.TopicPartition] = a
	}
}

func floorOffset(a *commitAttempt) int64 {
	if a == nil {
		return group.NoOffset
	}
	return a.offset
}
