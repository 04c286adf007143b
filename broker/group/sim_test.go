package group

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/topicref"
)

// A seeded simulation of one group: the real Core and Loader, a replicated log, and members of both
// protocols. Faults happen for simFaultsMs; then the group has to converge.

const (
	simGroup            = "g"
	simTimeoutMs        = 10_000 // the session and rebalance timeouts
	simIntervalMs       = 1500
	simRequestTimeoutMs = 4000
	simFaultsMs         = 120_000
	simRecoveryMs       = 8 * simTimeoutMs
)

var simTopicNames = []string{"t0", "t1", "t2", "t3"}

// simTopics implements consumergroup.Metadata.
type simTopics struct {
	ids     [4][16]byte
	counts  [4]int32
	version int
}

func (t *simTopics) Topic(name string) ([16]byte, int32) {
	if i := slices.Index(simTopicNames, name); i >= 0 {
		return t.ids[i], t.counts[i]
	}
	return [16]byte{}, 0
}

func (t *simTopics) Name(id [16]byte) string {
	if i := slices.Index(t.ids[:], id); i >= 0 {
		return simTopicNames[i]
	}
	return ""
}

func (t *simTopics) Names() iter.Seq[string] {
	return slices.Values(slices.DeleteFunc(slices.Clone(simTopicNames), func(name string) bool {
		_, count := t.Topic(name)
		return count == 0
	}))
}

func (t *simTopics) partitions(name string, indexes []int32) (list []simPartition) {
	id, count := t.Topic(name)
	for _, index := range indexes {
		if index < count {
			list = append(list, simPartition{Topic: id, Index: index})
		}
	}
	return list
}

type simEvent struct {
	atMs int64
	run  func()
}

type sim struct {
	rng     *rand.Rand
	planted plantedFault
	nowMs   int64
	events  []simEvent // sorted by time
	faulty  bool

	cfg      CoreConfig
	core     *Core // nil while the coordinator moves
	log      simLog
	commitMs int64           // when the last batch of the log is committed
	open     map[*bool]*Core // requests without a response
	guarded  bool            // some broker does not support the consumer protocol, so MayWrite refuses

	topics           *simTopics
	topicDeletedAtMs [4]int64
	assignor         string
	clients          []*simClient
	retired          []*simClient
	classic          int // the percentage of starting clients that use the classic protocol
	serial           int

	lastOffset int64
	acked      map[topicref.TopicPartition]int64

	counts map[string]int
	trace  []string // nil if tracing is off
	err    error
}

func newSim(seed uint64, planted plantedFault) *sim {
	s := &sim{
		rng: rand.New(rand.NewPCG(seed, 848)), planted: planted, nowMs: startMs, faulty: true, cfg: harnessConfig(),
		open: map[*bool]*Core{}, acked: map[topicref.TopicPartition]int64{}, counts: map[string]int{},
		topics:   &simTopics{ids: [4][16]byte{{1}, {2}}, counts: [4]int32{4, 3}},
		assignor: []string{consumergroup.Uniform, consumergroup.Range}[seed%2],
	}
	s.cfg.InitialRebalanceDelayMs, s.cfg.OffsetsRetentionMs = 100, 100*simFaultsMs
	s.cfg.NewID = func() string { s.serial++; return fmt.Sprint(s.serial) }
	firstTopics := s.topics
	s.cfg.Consumer = &consumergroup.Environment{
		Config:  consumergroup.Config{SessionTimeoutMs: simTimeoutMs, HeartbeatIntervalMs: simIntervalMs, MaxSize: 100, Assignors: []string{consumergroup.Uniform, consumergroup.Range}},
		Upgrade: true, Downgrade: planted != noDowngrade,
		Metadata: func() consumergroup.Metadata {
			if planted == staleMetadata {
				return firstTopics
			}
			return s.topics
		},
		MayWrite: func() error {
			if s.guarded && planted != guardIgnored {
				return kerr.InvalidRequest
			}
			return nil
		},
	}
	if planted == shortSessions {
		s.cfg.Consumer.SessionTimeoutMs /= 2
	}
	return s
}

func (s *sim) between(least, most int64) int64 { return least + s.rng.Int64N(most-least+1) }

// chance reports whether to inject a fault of the given probability.
func (s *sim) chance(percent int) bool { return s.faulty && s.rng.IntN(100) < percent }

func (s *sim) count(what string) { s.counts[what]++ }

func (s *sim) note(format string, args ...any) {
	if s.trace != nil {
		s.trace = append(s.trace, fmt.Sprintf("%6d ", s.nowMs-startMs)+fmt.Sprintf(format, args...))
	}
}

func (s *sim) fail(format string, args ...any) {
	if s.err == nil {
		s.err = fmt.Errorf(format, args...)
	}
}

func (s *sim) after(delayMs int64, run func()) {
	e := simEvent{s.nowMs + delayMs, run}
	s.events = slices.Insert(s.events, sort.Search(len(s.events), func(i int) bool { return s.events[i].atMs > e.atMs }), e)
}

// pass runs events and the core's timers, and checks the invariants between them.
func (s *sim) pass(ms int64) {
	endMs := s.nowMs + ms
	for s.err == nil {
		atMs := endMs
		if len(s.events) > 0 {
			atMs = min(atMs, s.events[0].atMs)
		}
		before := s.protocol()
		switch tickMs, due := s.nextTick(); {
		case due && tickMs <= atMs:
			s.nowMs = max(s.nowMs, tickMs)
			s.core.Tick(s.nowMs)
			s.runEffects()
		case atMs == endMs:
			s.nowMs = endMs
			return
		default:
			e := s.events[0]
			s.nowMs, s.events = atMs, s.events[1:]
			e.run()
		}
		if now := s.protocol(); before != "" && now != "" && now != before {
			s.count("online change to " + now)
		}
		s.checkOwners()
		if s.core != nil && s.rng.IntN(10) == 0 {
			s.checkOffsets(s.core)
		}
		// This also makes the group idle whenever it may be.
		if s.core != nil && s.core.footprint() != recount(s.core) {
			s.fail("the footprint differs from a recount")
		}
	}
}

func (s *sim) nextTick() (int64, bool) {
	if s.core == nil || s.planted == noTimers {
		return 0, false
	}
	return s.core.Next()
}

// protocol returns the group's rebalance protocol, if the group is loaded and has members.
func (s *sim) protocol() string {
	if s.core != nil {
		switch g := s.core.groups[simGroup]; {
		case g == nil:
		case g.consumer != nil && g.consumer.Size() > 0:
			return "consumer"
		case len(g.members) > 0:
			return "classic"
		}
	}
	return ""
}

func (s *sim) subscribe(c *simClient) {
	c.topics = simTopicNames[s.rng.IntN(2):][:1+s.rng.IntN(3)]
	if !c.classic {
		c.regex = []string{"", "", "t[12]", "t.*"}[s.rng.IntN(4)]
	}
	c.full, c.rejoin = true, true
}

// start replaces the client at an index. Every third one is a static member.
func (s *sim) start(i int, delayMs int64) {
	s.serial++
	c := &simClient{s: s, name: fmt.Sprint("c", i, ".", s.serial), classic: s.rng.IntN(100) < s.classic, eager: s.rng.IntN(2) == 0}
	if i%3 == 1 {
		c.instance = new(fmt.Sprint("instance", i))
	}
	if !c.classic {
		c.id = c.name
	}
	s.subscribe(c)
	if old := s.clients[i]; old != nil {
		old.stop(s.rng.IntN(4) > 0)
		s.retired = append(s.retired, old)
		s.note("%s stops", old.name)
	}
	s.note("%s starts: classic %v, eager %v, static %v, topics %v %q", c.name, c.classic, c.eager, c.instance != nil, c.topics, c.regex)
	s.clients[i] = c
	s.after(delayMs+s.between(100, 1500), c.step)
}

// changeTopic creates, enlarges or deletes a topic. Classic members know topics only by name, so a
// name is not used again while a response about the deleted topic may be in flight.
func (s *sim) changeTopic() {
	i, t := s.rng.IntN(len(simTopicNames)), *s.topics
	switch {
	case t.counts[i] == 0 && s.nowMs < s.topicDeletedAtMs[i]+3*simTimeoutMs:
		return
	case t.counts[i] == 0:
		s.serial++
		t.ids[i], t.counts[i] = [16]byte{3, byte(s.serial), byte(s.serial >> 8)}, 1+s.rng.Int32N(5)
	case s.rng.IntN(2) == 0:
		t.counts[i]++
	default:
		t.ids[i], t.counts[i], s.topicDeletedAtMs[i] = [16]byte{}, 0, s.nowMs
	}
	t.version++
	s.topics = &t
	s.count("topic change")
	s.note("partition counts are %v", t.counts)
	for _, c := range s.clients {
		if c.classic {
			c.rejoin = true
			c.owned = slices.DeleteFunc(c.owned, func(p simPartition) bool { return t.Name(p.Topic) == "" })
		}
	}
}

func (s *sim) applyRandomEvent() {
	switch i, roll := s.rng.IntN(len(s.clients)), s.rng.IntN(100); {
	case roll < 3: // the group becomes empty
		delayMs := s.between(0, 2*simTimeoutMs)
		for i := range s.clients {
			s.start(i, delayMs)
		}
	case roll < 35:
		s.start(i, 0)
	case roll < 43:
		s.subscribe(s.clients[i])
	case roll < 51:
		s.changeTopic()
	case roll < 75:
		// In half of the cases, delay the coordinator's move until a write is in flight.
		for n := 200 * s.rng.IntN(2); n > 0 && len(s.log.tail) == 0; n-- {
			s.pass(10)
		}
		s.moveCoordinator()
	case roll < 87:
		s.count("compaction")
		s.log.compact(s.rng.IntN(len(s.log.committed)+1), s.rng.IntN(2) == 0)
	case roll < 90:
		s.guarded = true
		s.after(s.between(100, 2*simTimeoutMs), func() { s.guarded = false })
	case roll < 94 && s.core != nil:
		s.core.Expire(s.nowMs)
		s.runEffects()
	default:
		s.classic = []int{0, 0, 50, 100, 100}[s.rng.IntN(5)]
	}
}

func (s *sim) run() error {
	s.load()
	s.classic, s.clients = 50*s.rng.IntN(3), make([]*simClient, 2+s.rng.IntN(4))
	if s.rng.IntN(4) == 0 {
		s.cfg.Consumer.MaxSize = len(s.clients)
	}
	for i := range s.clients {
		s.start(i, 0)
	}
	for pace := s.between(1000, 6000); s.err == nil && s.nowMs < startMs+simFaultsMs; s.applyRandomEvent() {
		s.pass(s.between(0, pace))
	}
	s.faulty = false
	s.pass(simRecoveryMs)
	for _, check := range []func(){s.checkConverged, s.checkReload, s.checkFencing, s.checkReturnToKafka} {
		if s.err == nil {
			check()
		}
	}
	return s.err
}
