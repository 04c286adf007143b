package partition

import (
	"fmt"
	"slices"
	"time"

	"barnabas/internal/base/lists"
	"barnabas/internal/storage/commitlog"
)

// core is the state machine of one replica. It does no I/O, takes no lock, reads no clock and
// starts nothing: each event comes with the time and the log's offsets, and returns a step that
// lists the actions to take. Partition (partition.go) guards it with Partition.state.
//
// Invariants, kept here and checked by check:
//
//   - leaderEpoch and partitionEpoch (within one leader epoch) never go back
//   - hw never goes back while this replica leads
//   - a leader is in its own ISR; the ISR may name replicas that are no longer
//     assigned (a reassignment under way), which then count for nothing
//   - at most one ISR change is in flight; hw and acknowledgements use the larger of the committed
//     and the proposed ISR
type core struct {
	maxLag time.Duration // replica.lag.time.max.ms
	self   int32

	role            role
	recovering      bool
	leader          int32
	leaderEpoch     int32
	partitionEpoch  int32
	controllerEpoch int32

	replicas, adding, removing []int32
	// mayBeDeleted are the replicas being removed, if the role came from ZooKeeper and all target
	// replicas were in the ISR. The controller may have deleted them, so they do not rejoin the ISR
	// before its request arrives.
	mayBeDeleted []int32

	// The following fields are used only by a leader.
	epochStart    int64           // log end when this leader epoch began
	isr           []int32         // the committed ISR, as far as this leader knows
	inFlight      *pendingISR     // the pending ISR change, if any
	lastSerial    int64           // serial number of the latest ISR change
	noExpandUntil time.Time       // backoff after a rejected ISR expansion (hazard H18)
	remotes       []remoteReplica // the other assigned replicas, in assignment order
	hw            commitlog.Position
	commitLimit
	writeHold

	// flush and durable are used by a leader that commits only flushed records (flush_policy.go).
	flush   FlushPolicy
	durable commitlog.Position // the log is known to be on disk up to here, in this leader epoch
	// flushRecorded is set while the log directories may say that this replica has flushed every
	// committed record (flush_record.go).
	flushRecorded bool

	brokers    map[int32]BrokerInfo // the live brokers; the map is replaced whole, never changed in place
	brokerDown func(id int32) bool  // reports whether a broker is fenced as silent or stalled; may be nil
}

type role int8

const (
	roleNone role = iota // no LeaderAndIsr request yet
	roleFollower
	roleLeader
)

// remoteReplica is a follower's state as the leader knows it from its fetches.
type remoteReplica struct {
	id          int32
	end         commitlog.Position // Offset -1: not known
	logStart    int64              // -1: not known
	brokerEpoch int64              // the broker epoch with which the follower fetched; -1: not known

	// caughtUp is the latest time at which the follower had all records that the leader then had.
	// As in Kafka (KIP-16), a fetch at the leader's log end sets it to now. A fetch at or past the
	// log end that the leader had at the previous fetch sets it to the time of that previous fetch.
	// The second rule keeps a follower in sync that is always a little behind a busy leader.
	caughtUp             time.Time
	lastFetch            time.Time
	leaderEndAtLastFetch int64 // leader's log end at lastFetch
	hasFetched           bool  // the follower has fetched in this leader epoch

	// idleSessionFetchTime, if not nil, belongs to the fetch session in which this follower has
	// nothing to read. Each request of that session counts as a fetch at the leader's log end
	// (idle.go). caughtUpAt and lastFetchAt include those requests.
	idleSessionFetchTime *fetchTime

	// restarted is set when the broker epoch changed and no fetch with the new epoch has reached
	// the high watermark. The follower may have lost records (KIP-903).
	restarted bool

	// expansionRejected is set when the controller refused to add the follower to the ISR, as it
	// does during a controlled shutdown. The first fetch after the backoff clears it.
	expansionRejected bool

	// awaitedSince is when the follower was last in sync in an earlier leader epoch, or else when this
	// leader got it. movedAt is when its fetch offset last changed.
	awaitedSince, movedAt time.Time

	refused refusedFetch // if the partition is mirrored; see precedesRefusedFetch

	passedOverUntil time.Time // the follower does not join the ISR before; see passOver
}

// unknown is the position of a replica that has not fetched yet.
var unknown = commitlog.Position{Offset: None, SegmentBase: -1}

// actions lists the actions that an event requires.
type actions struct {
	highWatermark bool       // the high watermark advanced: set it in the log, wake waiting requests
	lowWatermark  bool       // the low watermark may have moved
	followerMoved bool       // a follower's log end changed
	idleEnded     bool       // a follower that was idle in a fetch session fetched outside it
	change        *ISRChange // ISR change to submit
	flush         bool       // the log must be flushed before more can be committed or acknowledged
	broken        error      // an invariant does not hold: the replica goes offline

	sparesProducers bool // no producer waits for this advance of the high watermark
}

func newCore(self int32, maxLag time.Duration) core {
	return core{
		self: self, maxLag: maxLag,
		leader: None, leaderEpoch: None, partitionEpoch: None, controllerEpoch: None,
		epochStart: None, hw: commitlog.Position{SegmentBase: -1},
		commitLimit: commitLimit{pause: lowAcksPause},
	}
}

// applyState copies the fields of a LeaderAndIsr request that both roles use.
func (c *core) applyState(o *LeaderAndISRPartition) {
	c.leader = o.Leader
	c.leaderEpoch = o.LeaderEpoch
	c.partitionEpoch = o.PartitionEpoch
	c.controllerEpoch = o.ControllerEpoch
	c.replicas = slices.Clone(o.Replicas)
	c.adding = slices.Clone(o.Adding)
	c.removing = slices.Clone(o.Removing)
	c.inFlight, c.mayBeDeleted = nil, nil
	awaited := func(id int32) bool { return !slices.Contains(o.Removing, id) && !slices.Contains(o.ISR, id) }
	if o.fromZooKeeper && !slices.ContainsFunc(o.Replicas, awaited) {
		c.mayBeDeleted = c.removing
	}
}

// lead makes this replica the leader in the request's epoch. end and hw are the log end and the
// high watermark; durable is the offset up to which the log is on disk. The caller has checked that
// the epoch is newer than the known one. It has also recorded the epoch's start offset in the log,
// which is needed even if no record is written in the epoch (hazard H06).
func (c *core) lead(now time.Time, o *LeaderAndISRPartition, end, hw commitlog.Position, durable int64) {
	wasLeader := c.role == roleLeader
	// If this broker missed a leader epoch, another broker may have led in it. The followers may
	// then have truncated records that they had fetched from this broker.
	skipped := o.LeaderEpoch > c.leaderEpoch+1
	if !wasLeader || skipped || o.mirrorRules().mayGiveUpRecords() {
		c.previousLeader = c.leader
		c.inheritedEnd = end.Offset
		c.exposedEnd = end.Offset
		c.lowAcksEnd = 0
		c.acksOneEnd = end.Offset
	}
	c.superseded = false
	c.resetLimit(o.Limit)
	c.applyState(o)
	c.role = roleLeader
	c.isr = slices.Clone(o.ISR)
	c.recovering = false // a leader that serves has recovered (KIP-704)
	c.epochStart = end.Offset
	c.hw = hw
	c.durable = commitlog.Position{Offset: durable, SegmentBase: -1}

	c.endIdle()
	old := c.remotes
	c.remotes = make([]remoteReplica, 0, max(len(o.Replicas)-1, 0))
	for _, id := range o.Replicas {
		if id == c.self {
			continue
		}
		r := remoteReplica{id: id, end: unknown, logStart: None, brokerEpoch: None, leaderEndAtLastFetch: None, awaitedSince: now}
		if i := findRemote(old, id); wasLeader && i >= 0 {
			r = old[i]
			r.awaitedSince = laterTime(r.awaitedSince, r.caughtUp)
			r.leaderEndAtLastFetch = end.Offset
			r.lastFetch = time.Time{}
			r.hasFetched, r.expansionRejected, r.refused = false, false, refusedFetch{}
			if skipped {
				r.end, r.logStart = unknown, None
			}
		}
		// An ISR member gets the full replica.lag.time.max.ms to fetch. Other followers get the
		// zero time, so that they do not hold the high watermark back.
		r.caughtUp = time.Time{}
		if slices.Contains(c.isr, id) {
			r.caughtUp = now
			if wasLeader {
				r.lastFetch = now
			}
		}
		c.remotes = append(c.remotes, r)
	}
}

// narrowAssignment takes the assignment from a request of the current leader epoch, if that only
// removes replicas. The ISR stays, since it may be newer than the request's.
func (c *core) narrowAssignment(o *LeaderAndISRPartition) bool {
	if o.LeaderEpoch == c.leaderEpoch {
		c.mayBeDeleted = nil
	}
	isNew := func(id int32) bool { return !slices.Contains(c.replicas, id) }
	if c.role != roleLeader || o.LeaderEpoch != c.leaderEpoch || len(o.Replicas) >= len(c.replicas) || slices.ContainsFunc(o.Replicas, isNew) {
		return false
	}
	c.endIdle()
	c.replicas, c.adding, c.removing = slices.Clone(o.Replicas), slices.Clone(o.Adding), slices.Clone(o.Removing)
	c.remotes = slices.DeleteFunc(c.remotes, func(r remoteReplica) bool { return !slices.Contains(o.Replicas, r.id) })
	return true
}

// follow makes this replica a follower.
func (c *core) follow(o *LeaderAndISRPartition) {
	c.applyState(o)
	c.role = roleFollower
	c.isr = nil
	c.remotes = nil
	c.epochStart = None
	c.recovering = o.LeaderRecovery != 0
}

// findRemote returns the index of a replica, or -1.
func findRemote(rs []remoteReplica, id int32) int {
	for i := range rs {
		if rs[i].id == id {
			return i
		}
	}
	return -1
}

// recordFollowerFetch records a follower's fetch from position at, which shows that the follower
// has all records below at. end is the leader's log end before the read. The caller has already
// rejected unassigned replicas.
func (c *core) recordFollowerFetch(now time.Time, id int32, at commitlog.Position, logStart, brokerEpoch int64, end commitlog.Position, minISR int32) actions {
	i := findRemote(c.remotes, id)
	if c.role != roleLeader || i < 0 {
		return actions{}
	}
	r := &c.remotes[i]
	lowBefore, wasIdle := r.logStart, r.idleSessionFetchTime != nil
	r.endIdle()
	switch {
	case at.Offset >= end.Offset:
		r.caughtUp = laterTime(r.caughtUp, now)
	case at.Offset >= r.leaderEndAtLastFetch && r.leaderEndAtLastFetch >= 0:
		r.caughtUp = laterTime(r.caughtUp, r.lastFetch)
	}
	moved := at.Offset != r.end.Offset
	if moved && r.end.Offset != None {
		r.movedAt = now
	}
	r.end = at
	r.logStart = logStart
	r.lastFetch, r.hasFetched = now, true
	r.leaderEndAtLastFetch = max(r.leaderEndAtLastFetch, end.Offset)
	if brokerEpoch < 0 {
		brokerEpoch = c.liveBrokerEpoch(id)
	}
	if brokerEpoch > r.brokerEpoch && r.brokerEpoch >= 0 {
		r.restarted = true // the fetch reveals the follower's restart before the metadata does
	}
	r.brokerEpoch = brokerEpoch

	s := actions{lowWatermark: logStart != lowBefore, followerMoved: moved, idleEnded: wasIdle}
	if r.restarted {
		if at.Offset >= c.hw.Offset {
			r.restarted = false
		} else {
			s.change = c.removeRestarted(id)
			if s.change != nil {
				return s
			}
		}
	}
	if !now.Before(c.noExpandUntil) {
		r.expansionRejected = false
	}
	s.change = c.maybeExpand(now, i)
	if moved {
		s.highWatermark = c.maybeRaiseHighWatermark(now, end, minISR)
	}
	return s
}

// laterTime returns the later of two times.
func laterTime(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// isStaleBrokerEpoch reports whether a fetch carries an older broker epoch than the known one, so
// that it was sent before a restart (KIP-903).
func (c *core) isStaleBrokerEpoch(id int32, brokerEpoch int64) bool {
	if brokerEpoch < 0 {
		return false
	}
	if i := findRemote(c.remotes, id); i >= 0 && c.remotes[i].brokerEpoch > brokerEpoch {
		return true
	}
	return c.liveBrokerEpoch(id) > brokerEpoch
}

// liveBrokerEpoch is the broker epoch of a live broker, -1 if it is not known.
func (c *core) liveBrokerEpoch(id int32) int64 {
	b, ok := c.brokers[id]
	if !ok {
		return None
	}
	return b.Epoch
}

// setBrokers updates the set of live brokers. A follower whose registration changed has restarted
// and may have lost records that it had fetched, so the leader forgets its position until it
// fetches again (hazard H17). Kafka does this in KRaft mode only.
func (c *core) setBrokers(brokers map[int32]BrokerInfo) {
	c.endIdle()
	for i := range c.remotes {
		r := &c.remotes[i]
		now, alive := brokers[r.id]
		known := max(c.liveBrokerEpoch(r.id), r.brokerEpoch)
		if alive && known >= 0 && now.Epoch > known {
			r.end, r.logStart, r.brokerEpoch = unknown, None, None
			r.leaderEndAtLastFetch = None
			r.restarted = true
		}
	}
	c.brokers = brokers
}

// effectiveMinISR returns how many replicas must be in sync for acks=all: min.insync.replicas, but
// never more than there are replicas (KIP-966, since 3.7).
func (c *core) effectiveMinISR(minISR int32) int {
	return min(int(minISR), len(c.remotes)+1)
}

// underMinISR reports whether the committed ISR is too small for acks=all.
func (c *core) underMinISR(minISR int32) bool { return len(c.isr) < c.effectiveMinISR(minISR) }

// acksAllStatus reports whether an acks=all append up to offset can complete, and whether the ISR
// is large enough.
//
// If the ISR has become too small, the request fails at once. The high watermark will not move
// until the ISR grows (watermark.go), so Kafka since 3.7 lets the request time out. The error that
// Kafka documents, and returned before 3.7, gives the client the reason half a minute sooner.
func (c *core) acksAllStatus(offset int64, minISR int32) (done, enough bool) {
	enough = len(c.maximalISR()) >= c.effectiveMinISR(minISR)
	return c.hw.Offset >= offset || !enough, enough
}

// checkStateInvariants verifies the invariants that need no access to the log.
func (c *core) checkStateInvariants() error {
	if c.role != roleLeader {
		return nil
	}
	if c.leader != c.self {
		return fmt.Errorf("leader role with leader id %d", c.leader)
	}
	if !slices.Contains(c.isr, c.self) {
		return fmt.Errorf("leader %d is not in its ISR %s", c.self, lists.Join(c.isr))
	}
	return nil
}
