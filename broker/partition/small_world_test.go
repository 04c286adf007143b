package partition

import (
	"encoding/binary"
	"flag"
	"fmt"
	"hash/maphash"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/storage/commitlog"
)

// These tests are an exhaustive model check with two replicas, three records and three leader
// epochs. They try every possible event in every order. Both replicas use the real core; the logs,
// the network and the controller are simple models. A message in flight may arrive, be lost or be
// delayed. A broker may crash at any point, and with FlushAlways also lose power.

var smallWorld = flag.Int("smallworld", 20_000, "how many states of the small world to look at, for each policy")

const (
	worldRecords    = 3
	worldEpochs     = 3
	maxModelCrashes = 2
)

// modelRecord is one record: the leader epoch in which it was written, and a unique number.
type modelRecord struct{ epoch, number int8 }

// modelLog is a replica's log. starts has the start offset of each leader epoch, or -1 if the log
// does not have that epoch.
type modelLog struct {
	records     [worldRecords]modelRecord
	end         int8
	durable     int8
	epochStarts [worldEpochs + 1]int8
	hw          int8 // high watermark while the replica is a follower
}

// modelLeaderAndISR is a LeaderAndIsr request in flight.
type modelLeaderAndISR struct {
	present       bool
	epoch, leader int8
	version, isr  int8
	broker        int8 // the broker epoch that the request is addressed to
}

// modelFetch is a fetch request or response in flight.
type modelFetch struct {
	present, answered                    bool
	epoch, fetchOffset, lastFetchedEpoch int8
	followerBrokerEpoch                  int8
	records                              [worldRecords]modelRecord
	end, hw                              int8
	diverging                            bool
	foundEpoch, foundEnd                 int8
}

// modelISRChange is an ISR change request or response in flight.
type modelISRChange struct {
	present, answered, refused  bool
	serial                      int64
	epoch, expectedVersion, isr int8
	version                     int8
}

type modelState struct {
	cores [2]core
	modelEnvironment
}

// modelEnvironment is all state outside the two cores. It is comparable with ==.
type modelEnvironment struct {
	logs                 [2]modelLog
	up                   [2]bool
	registeredEpochs     [2]int8 // broker epochs of the brokers' registrations
	controllerSeenEpochs [2]int8 // broker epochs that the controller has handled; 0: it considers the broker dead

	leader, epoch, version, isr int8 // the partition state in ZooKeeper; leader 0: none

	leaderAndISRs [2]modelLeaderAndISR
	fetch         modelFetch
	changes       [2]modelISRChange

	written   int8
	committed [worldRecords]int8
	commits   int8
	crashes   int8
}

var worldTime = time.Unix(1000, 0)

func members(mask int8) (ids []int32) {
	for id := int32(1); id <= 2; id++ {
		if mask&(1<<id) != 0 {
			ids = append(ids, id)
		}
	}
	return ids
}

func mask(ids []int32) (m int8) {
	for _, id := range ids {
		m |= 1 << id
	}
	return m
}

func firstState(policy FlushPolicy) *modelState {
	s := &modelState{modelEnvironment: modelEnvironment{up: [2]bool{true, true}, registeredEpochs: [2]int8{1, 1}, controllerSeenEpochs: [2]int8{1, 1}, leader: 1, epoch: 1, version: 1, isr: 1<<1 | 1<<2}}
	for i := range s.cores {
		s.cores[i] = newCore(int32(i+1), maxLag)
		s.cores[i].flush = policy
		for e := range s.logs[i].epochStarts {
			s.logs[i].epochStarts[e] = -1
		}
	}
	s.sendState()
	return s
}

// copy returns a copy that shares nothing that is changed in place.
func (s *modelState) copy() *modelState {
	c := *s
	for i := range c.cores {
		k := &c.cores[i]
		k.remotes = slices.Clone(k.remotes)
		if k.inFlight != nil {
			f := *k.inFlight
			k.inFlight = &f
		}
	}
	return &c
}

// sendState sends the partition state to both replicas in a LeaderAndIsr request, replacing any
// request in flight.
func (s *modelState) sendState() {
	for i := range s.leaderAndISRs {
		s.leaderAndISRs[i] = modelLeaderAndISR{present: true, epoch: s.epoch, leader: s.leader, version: s.version, isr: s.isr, broker: s.controllerSeenEpochs[i]}
	}
}

func (l *modelLog) position() commitlog.Position {
	return commitlog.Position{Offset: int64(l.end), SegmentBase: 0, SegmentPos: int64(l.end)}
}

// endOf returns the largest epoch in the log that is not above the given one, and its end offset.
func (l *modelLog) endOf(epoch int8) (found, end int8) {
	found, end = -1, -1
	for e := min(epoch, worldEpochs); e >= 0; e-- {
		if l.epochStarts[e] >= 0 {
			found = e
			break
		}
	}
	if found < 0 {
		return -1, -1
	}
	for e := found + 1; e <= worldEpochs; e++ {
		if l.epochStarts[e] >= 0 {
			return found, l.epochStarts[e]
		}
	}
	return found, l.end
}

func (l *modelLog) latestEpoch() int8 {
	found, _ := l.endOf(worldEpochs)
	return found
}

func (l *modelLog) truncate(to int8) {
	to = min(to, l.end)
	clear(l.records[to:])
	l.end, l.durable, l.hw = to, min(l.durable, to), min(l.hw, to)
	for e := range l.epochStarts {
		if l.epochStarts[e] >= to {
			l.epochStarts[e] = -1
		}
	}
}

func (s *modelState) liveBrokers(of int) map[int32]BrokerInfo {
	alive := map[int32]BrokerInfo{}
	for i := range s.controllerSeenEpochs {
		if s.controllerSeenEpochs[i] > 0 || i == of {
			alive[int32(i+1)] = BrokerInfo{Epoch: int64(s.registeredEpochs[i])}
		}
	}
	return alive
}

// applyActions performs the actions of a leader's step, and records what it commits.
func (s *modelState) applyActions(i int, st actions) error {
	c, l := &s.cores[i], &s.logs[i]
	if st.change != nil && !s.changes[i].present {
		s.changes[i] = modelISRChange{present: true, serial: st.change.serial, epoch: int8(st.change.LeaderEpoch), expectedVersion: int8(st.change.PartitionEpoch)}
		for _, m := range st.change.ISR {
			s.changes[i].isr |= 1 << m.ID
		}
	}
	if err := c.checkStateInvariants(); err != nil {
		return err
	}
	if c.role != roleLeader {
		return nil
	}
	if c.hw.Offset > int64(l.end) {
		return fmt.Errorf("I2: high watermark %d of a log that ends at %d", c.hw.Offset, l.end)
	}
	return s.commit(i, int8(c.hw.Offset))
}

// commit records that consumers can see everything below a leader's high watermark. It fails if a
// committed offset changes its record (invariant I1).
func (s *modelState) commit(i int, hw int8) error {
	l := &s.logs[i]
	for o := range hw {
		switch n := l.records[o].number; {
		case o < s.commits && s.committed[o] != n:
			return fmt.Errorf("I1: offset %d was committed as record %d and is committed as %d", o, s.committed[o], n)
		case o >= s.commits:
			s.committed[o], s.commits = n, o+1
		}
	}
	return nil
}

// checkInvariants checks the invariants of every state.
func (s *modelState) checkInvariants() error {
	for i := range s.logs {
		c, l := &s.cores[i], &s.logs[i]
		if s.up[i] && c.role == roleLeader && int8(c.leaderEpoch) == s.epoch {
			for o := range s.commits {
				if o >= l.end || l.records[o].number != s.committed[o] {
					return fmt.Errorf("I1: leader %d of epoch %d does not have record %d at offset %d", i+1, s.epoch, s.committed[o], o)
				}
			}
		}
		if s.isr&(1<<(i+1)) != 0 && s.controllerSeenEpochs[i] == s.registeredEpochs[i] && l.end < s.commits {
			return fmt.Errorf("I6: in-sync replica %d ends at %d, committed are %d", i+1, l.end, s.commits)
		}
	}
	a, b := &s.logs[0], &s.logs[1]
	same := false
	for o := min(a.end, b.end) - 1; o >= 0; o-- {
		same = same || a.records[o].epoch == b.records[o].epoch
		if same && a.records[o] != b.records[o] {
			return fmt.Errorf("I4: offset %d is %v and %v, and the logs agree further on", o, a.records[o], b.records[o])
		}
	}
	if s.leader > 0 && s.isr&(1<<s.leader) == 0 {
		return fmt.Errorf("I5: leader %d is not in the ISR", s.leader)
	}
	return nil
}

// modelEvent is one event that may happen in a state.
type modelEvent struct {
	name string
	do   func(s *modelState) (bool, error)
}

func worldEvents(policy FlushPolicy) []modelEvent {
	var events []modelEvent
	add := func(name string, do func(*modelState) (bool, error)) { events = append(events, modelEvent{name, do}) }
	for i := range 2 {
		o := 1 - i
		n := i + 1
		leads := func(s *modelState) bool { return s.up[i] && s.cores[i].role == roleLeader }
		add(fmt.Sprintf("%d appends", n), func(s *modelState) (bool, error) {
			c, l := &s.cores[i], &s.logs[i]
			if !leads(s) || s.written == worldRecords || l.end == worldRecords {
				return false, nil
			}
			s.written++
			l.records[l.end] = modelRecord{int8(c.leaderEpoch), s.written}
			l.end++
			return true, s.applyActions(i, actions{highWatermark: c.maybeRaiseHighWatermark(worldTime, l.position(), 1)})
		})
		add(fmt.Sprintf("%d flushes", n), func(s *modelState) (bool, error) {
			c, l := &s.cores[i], &s.logs[i]
			if !s.up[i] || l.durable == l.end {
				return false, nil
			}
			l.durable = l.end
			c.recordFlush(l.position())
			return true, s.applyActions(i, actions{highWatermark: c.maybeRaiseHighWatermark(worldTime, l.position(), 1)})
		})
		add(fmt.Sprintf("%d hears the order", n), func(s *modelState) (bool, error) { return s.applyLeaderAndISR(i) })
		add(fmt.Sprintf("the order to %d is lost", n), func(s *modelState) (bool, error) {
			present := s.leaderAndISRs[i].present
			s.leaderAndISRs[i] = modelLeaderAndISR{}
			return present, nil
		})
		add(fmt.Sprintf("the order to %d is sent again", n), func(s *modelState) (bool, error) {
			if s.leaderAndISRs[i].present || s.controllerSeenEpochs[i] == 0 || int8(s.cores[i].leaderEpoch) == s.epoch {
				return false, nil
			}
			s.leaderAndISRs[i] = modelLeaderAndISR{present: true, epoch: s.epoch, leader: s.leader, version: s.version, isr: s.isr, broker: s.controllerSeenEpochs[i]}
			return true, nil
		})
		add(fmt.Sprintf("%d fetches", n), func(s *modelState) (bool, error) {
			c, l := &s.cores[i], &s.logs[i]
			if !s.up[i] || c.role != roleFollower || int(c.leader) != o+1 || s.fetch.present || s.written == 0 && l.end > 0 {
				return false, nil
			}
			if policy == FlushAlways {
				l.durable = l.end
			}
			s.fetch = modelFetch{present: true, epoch: int8(c.leaderEpoch), fetchOffset: l.end, lastFetchedEpoch: l.latestEpoch(), followerBrokerEpoch: s.registeredEpochs[i]}
			return true, nil
		})
		add(fmt.Sprintf("%d answers the fetch", n), func(s *modelState) (bool, error) { return s.serveFetch(i, o) })
		add(fmt.Sprintf("%d gets the answer", n), func(s *modelState) (bool, error) { return s.applyFetchResponse(i) })
		add(fmt.Sprintf("%d finds the other slow", n), func(s *modelState) (bool, error) {
			c := &s.cores[i]
			if !leads(s) || c.inFlight != nil || len(c.isr) < 2 {
				return false, nil
			}
			for r := range c.remotes {
				c.remotes[r].caughtUp = time.Time{}
			}
			change := c.maybeShrink(worldTime, int64(s.logs[i].end))
			return change != nil, s.applyActions(i, actions{change: change})
		})
		add(fmt.Sprintf("%d asks again", n), func(s *modelState) (bool, error) {
			c := &s.cores[i]
			if !leads(s) || c.inFlight == nil || c.inFlight.retryAt.IsZero() || s.changes[i].present {
				return false, nil
			}
			c.inFlight.retryAt, c.inFlight.tries = worldTime, 0
			return true, s.applyActions(i, actions{change: c.dueISRRetry(worldTime)})
		})
		add(fmt.Sprintf("the controller judges the change of %d", n), func(s *modelState) (bool, error) {
			ch := &s.changes[i]
			if !ch.present || ch.answered {
				return false, nil
			}
			ch.answered = true
			newcomer := ch.isr &^ s.isr
			ch.refused = s.leader != int8(n) || s.epoch != ch.epoch || s.version != ch.expectedVersion && s.isr != ch.isr ||
				newcomer&(1<<(o+1)) != 0 && s.controllerSeenEpochs[o] == 0
			if !ch.refused && s.version == ch.expectedVersion {
				s.isr, s.version = ch.isr, s.version+1
			}
			ch.version = s.version
			return true, nil
		})
		add(fmt.Sprintf("%d hears of its change", n), func(s *modelState) (bool, error) {
			ch := s.changes[i]
			if !ch.present || !ch.answered {
				return false, nil
			}
			s.changes[i] = modelISRChange{}
			if !s.up[i] {
				return true, nil
			}
			got, err := ISRChanged{LeaderID: int32(n), LeaderEpoch: int32(ch.epoch), ISR: members(ch.isr), PartitionEpoch: int32(ch.version)}, error(nil)
			if ch.refused {
				got, err = ISRChanged{PartitionEpoch: None}, kerr.InvalidUpdateVersion
			}
			return true, s.applyActions(i, s.cores[i].handleISRResponse(worldTime, ch.serial, got, err, s.logs[i].position(), 1))
		})
		add(fmt.Sprintf("the change of %d, or its answer, is lost", n), func(s *modelState) (bool, error) {
			ch := s.changes[i]
			if !ch.present {
				return false, nil
			}
			s.changes[i] = modelISRChange{}
			if s.up[i] {
				return true, s.applyActions(i, s.cores[i].handleISRResponse(worldTime, ch.serial, ISRChanged{PartitionEpoch: None}, fmt.Errorf("no answer"), s.logs[i].position(), 1))
			}
			return true, nil
		})
		add(fmt.Sprintf("%d dies and comes back", n), func(s *modelState) (bool, error) {
			if s.crashes == maxModelCrashes {
				return false, nil
			}
			s.crashes++
			s.registeredEpochs[i]++
			if policy == FlushAlways {
				s.logs[i].truncate(s.logs[i].durable)
			}
			s.cores[i] = newCore(int32(n), maxLag)
			s.cores[i].flush = policy
			s.leaderAndISRs[i], s.changes[i] = modelLeaderAndISR{}, modelISRChange{}
			return true, nil
		})
		add(fmt.Sprintf("the controller sees that %d was away", n), func(s *modelState) (bool, error) {
			if s.controllerSeenEpochs[i] == s.registeredEpochs[i] || s.epoch == worldEpochs {
				return false, nil
			}
			s.controllerSeenEpochs[i] = s.registeredEpochs[i]
			s.removeRestartedFromISR(i, o)
			return true, nil
		})
	}
	add("the fetch, or its answer, is lost", func(s *modelState) (bool, error) {
		present := s.fetch.present
		s.fetch = modelFetch{}
		return present, nil
	})
	add("the preferred leader is elected", func(s *modelState) (bool, error) {
		if s.epoch == worldEpochs || s.leader == 1 || s.isr&(1<<1) == 0 || s.controllerSeenEpochs[0] != s.registeredEpochs[0] {
			return false, nil
		}
		s.leader, s.epoch, s.version = 1, s.epoch+1, s.version+1
		s.sendState()
		return true, nil
	})
	return events
}

// removeRestartedFromISR takes a restarted broker out of the ISR, unless it is the last member.
func (s *modelState) removeRestartedFromISR(i, o int) {
	if s.isr == 1<<(i+1) {
		s.leader = int8(i + 1)
	} else {
		s.isr &^= 1 << (i + 1)
		s.leader = int8(o + 1)
	}
	s.epoch, s.version = s.epoch+1, s.version+1
	s.sendState()
	for k := range s.cores {
		if s.up[k] {
			s.cores[k].setBrokers(s.liveBrokers(k))
		}
	}
}

func (s *modelState) applyLeaderAndISR(i int) (bool, error) {
	o, c, l := s.leaderAndISRs[i], &s.cores[i], &s.logs[i]
	if !o.present || !s.up[i] {
		return false, nil
	}
	s.leaderAndISRs[i] = modelLeaderAndISR{}
	if int32(o.epoch) <= c.leaderEpoch || o.broker < s.registeredEpochs[i] {
		return true, nil
	}
	c.setBrokers(s.liveBrokers(i))
	order := &LeaderAndISRPartition{Topic: "t", Leader: int32(o.leader), LeaderEpoch: int32(o.epoch), ISR: members(o.isr), PartitionEpoch: int32(o.version),
		Replicas: []int32{1, 2}, ControllerEpoch: 1}
	s.changes[i] = modelISRChange{}
	if int(o.leader) != i+1 {
		if c.role == roleLeader {
			l.hw = int8(min(c.hw.Offset, int64(l.end)))
		}
		c.follow(order)
		return true, nil
	}
	if l.latestEpoch() < o.epoch {
		l.epochStarts[o.epoch] = l.end
	}
	hw := commitlog.Position{Offset: int64(l.hw), SegmentBase: -1}
	if c.role == roleLeader {
		hw = c.hw
	}
	c.lead(worldTime, order, l.position(), hw, int64(l.durable))
	c.lastSerial = 0 // responses of earlier epochs were dropped above
	return true, s.applyActions(i, actions{highWatermark: c.maybeRaiseHighWatermark(worldTime, l.position(), 1)})
}

func (s *modelState) serveFetch(i, from int) (bool, error) {
	f, c, l := &s.fetch, &s.cores[i], &s.logs[i]
	if !f.present || f.answered || !s.up[i] || c.role != roleLeader {
		return false, nil
	}
	if checkLeaderEpoch(int32(f.epoch), c.leaderEpoch) != nil || c.isStaleBrokerEpoch(int32(from+1), int64(f.followerBrokerEpoch)) {
		s.fetch = modelFetch{}
		return true, nil
	}
	if s.registeredEpochs[from] != f.followerBrokerEpoch && !s.up[from] {
		s.fetch = modelFetch{}
		return true, nil
	}
	f.answered = true
	if f.lastFetchedEpoch >= 0 {
		if found, end := l.endOf(f.lastFetchedEpoch); found < f.lastFetchedEpoch || end < f.fetchOffset {
			f.diverging, f.foundEpoch, f.foundEnd = true, found, end
			return true, nil
		}
	}
	if f.fetchOffset > l.end {
		s.fetch = modelFetch{}
		return true, nil
	}
	f.records, f.end, f.hw = l.records, l.end, int8(c.hw.Offset)
	at := commitlog.Position{Offset: int64(f.fetchOffset), SegmentBase: 0, SegmentPos: int64(f.fetchOffset)}
	return true, s.applyActions(i, c.recordFollowerFetch(worldTime, int32(from+1), at, 0, int64(f.followerBrokerEpoch), l.position(), 1))
}

func (s *modelState) applyFetchResponse(i int) (bool, error) {
	f, c, l := s.fetch, &s.cores[i], &s.logs[i]
	if !f.present || !f.answered || !s.up[i] {
		return false, nil
	}
	if c.role == roleLeader || int32(f.epoch) != c.leaderEpoch || f.fetchOffset != l.end || f.followerBrokerEpoch != s.registeredEpochs[i] {
		if int(c.leader) == i+1 || f.followerBrokerEpoch != s.registeredEpochs[i] || int32(f.epoch) != c.leaderEpoch {
			s.fetch = modelFetch{}
			return true, nil
		}
		return false, nil
	}
	s.fetch = modelFetch{}
	if f.diverging {
		own, end := l.endOf(f.foundEpoch)
		switch {
		case f.foundEpoch < 0, own < 0:
			end = max(f.foundEnd, 0)
		case own == f.foundEpoch:
			end = min(end, f.foundEnd)
		}
		l.truncate(end)
		return true, nil
	}
	for l.end < f.end {
		r := f.records[l.end]
		if l.latestEpoch() < r.epoch {
			l.epochStarts[r.epoch] = l.end
		}
		l.records[l.end] = r
		l.end++
	}
	l.hw = max(l.hw, int8(followerHW(int64(f.hw), 0, int64(l.end))))
	return true, nil
}

// coreBytes encodes the cores for comparing states. A time is reduced to whether it is long ago.
func (s *modelState) coreBytes(b []byte) []byte {
	for i := range s.cores {
		c := &s.cores[i]
		b = append(b, byte(c.role), byte(c.leader), byte(c.leaderEpoch), byte(c.partitionEpoch), byte(c.epochStart), byte(mask(c.isr)), byte(c.hw.Offset), byte(c.durable.Offset))
		b = binary.AppendVarint(b, c.lastSerial)
		// The members' broker epochs are not encoded, because the model's controller ignores them.
		if f := c.inFlight; f != nil {
			b = append(b, byte(mask(ids(&ISRChange{ISR: f.want}))), byte(f.adds), bit(f.retryAt.IsZero()))
		}
		for _, r := range c.remotes {
			b = append(b, byte(r.id), byte(r.end.Offset), byte(r.brokerEpoch), bit(r.caughtUp.IsZero()), bit(r.lastFetch.IsZero()), byte(r.leaderEndAtLastFetch), bit(r.restarted), bit(r.expansionRejected))
		}
		b = append(b, byte(c.liveBrokerEpoch(1)), byte(c.liveBrokerEpoch(2)), bit(c.noExpandUntil.IsZero()))
	}
	return b
}

func bit(b bool) byte {
	if b {
		return 1
	}
	return 0
}

func TestSmallWorldBreaksNoInvariant(t *testing.T) {
	for name, policy := range map[string]FlushPolicy{"processes die": FlushAsKafka, "power is cut": FlushAlways} {
		t.Run(name, func(t *testing.T) {
			began := time.Now()
			seed := maphash.MakeSeed()
			type known struct {
				parent int32
				event  int8
			}
			seen := map[uint64]struct{}{}
			var ways []known
			events := worldEvents(policy)
			start := firstState(policy)
			queue := []*modelState{start}
			ways = append(ways, known{-1, 0})
			var buf []byte
			depth := func(i int32) (names []string) {
				for ; ways[i].parent >= 0; i = ways[i].parent {
					names = append(names, events[ways[i].event].name)
				}
				slices.Reverse(names)
				return names
			}
			for at := 0; at < len(queue) && len(ways) < *smallWorld; at++ {
				s := queue[at]
				queue[at] = nil
				for e := range events {
					next := s.copy()
					happened, err := events[e].do(next)
					if !happened {
						continue
					}
					if err == nil {
						err = next.checkInvariants()
					}
					if err != nil {
						ways = append(ways, known{int32(at), int8(e)})
						require.NoError(t, err, "%q", depth(int32(len(ways)-1)))
					}
					buf = next.coreBytes(buf[:0])
					var h maphash.Hash
					h.SetSeed(seed)
					_, _ = h.Write(buf)
					maphash.WriteComparable(&h, next.modelEnvironment)
					hash := h.Sum64()
					if _, old := seen[hash]; old {
						continue
					}
					seen[hash] = struct{}{}
					queue = append(queue, next)
					ways = append(ways, known{int32(at), int8(e)})
				}
			}
			t.Logf("%d states, up to %d events deep, in %v", len(ways), len(depth(int32(len(ways)-1))), time.Since(began).Round(time.Millisecond))
			require.GreaterOrEqual(t, len(ways), *smallWorld, "the world has fewer states than were asked for")
		})
	}
}
