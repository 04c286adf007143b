package simulation

import (
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"barnabas/broker/group"
	"barnabas/internal/base/clusterclock"
	"barnabas/internal/storage/commitlog"
)

// With scenario.expires, records, producer ids, group offsets and transactional ids have a retention that
// is longer than any run, and shorter than the jumps of clocks and the age of late records. So whatever
// expires was deleted by a wrong time, and the invariants on committed data report it.
const (
	simRetention = 30 * time.Minute
	expiryCheck  = time.Second

	plantedOwnClock  = "data expires by the broker's own clock"
	plantedNoArrival = "late records expire by their timestamps"
)

// expiry is the state of a run in which stored data can expire.
type expiry struct {
	wrong int // selects the node whose clock jumps; see oneWrongClock
	// All disks have a critical forecast, as during a fast reassignment. That alone must delete nothing.
	filling bool
}

// drawExpiry has its own random source, so that the faults of a seed do not depend on it.
func (s *Sim) drawExpiry(seed uint64) {
	if !s.only.expires {
		return
	}
	w := &world{rand: rand.New(rand.NewPCG(seed, 49))}
	s.expiry = &expiry{wrong: w.rand.IntN(60)}
	s.logConfig.RetentionMs = simRetention.Milliseconds()
	if t := s.tiers; t != nil {
		t.durable.RetentionMs = s.logConfig.RetentionMs
		if t.plain.RetentionMs < 0 {
			t.plain.RetentionMs = s.logConfig.RetentionMs
		}
	}
	if c := s.compaction; c != nil {
		c.config.MaxCompactionLagMs = pick(w, []int64{math.MaxInt64, 1500})
	}
	s.expiry.filling = w.rand.IntN(2) == 0
}

// expirationMs is how long idle producer ids, group offsets and transactional ids are kept.
func (s *Sim) expirationMs() int64 {
	if s.expiry == nil {
		return never
	}
	return simRetention.Milliseconds()
}

// newClock returns the cluster clock of a new process, or nil if the process trusts its own clock.
func (n *node) newClock() *clusterclock.Clock {
	if n.s.expiry == nil || n.s.hasPlantedBug(plantedOwnClock) {
		return nil
	}
	started := n.s.w.now
	return clusterclock.New(func() time.Duration { return n.s.w.now - started })
}

// compareClocks asks the other brokers for their time. It sends no messages, which would change the
// faults that a seed draws; a broker responds if it runs and the links in both directions work.
func (b *broker) compareClocks() {
	if b.clock == nil {
		return
	}
	n, s := b.n, b.n.s
	var live []int32
	for _, other := range s.nodes {
		if other != n && other.up {
			live = append(live, other.id)
		}
	}
	responses := map[int32]clusterclock.Response{}
	for _, id := range b.clock.Due(n.clock().UnixMilli(), live) {
		if other := s.nodes[id-1]; !other.paused && !s.isCut(n, other) && !s.isCut(other, n) {
			responses[id] = clusterclock.Response{Ms: other.clock().UnixMilli(), HasTime: true}
		}
	}
	b.clock.Record(n.clock().UnixMilli(), responses)
}

// informSlowClock gives a process whose clock is behind a first response; see slowClockIsCompared.
func (b *broker) informSlowClock() {
	if n := b.n; n.clockOffset < 0 && b.clock.Waiting() {
		other := n.s.nodes[int(n.id)%len(n.s.nodes)]
		b.clock.Record(n.clock().UnixMilli(), map[int32]clusterclock.Response{other.id: {Ms: other.clock().UnixMilli(), HasTime: true}})
	}
}

// isLateTopic reports whether a topic's producers set old timestamps. Half of the plain topics' do.
func (s *Sim) isLateTopic(topic string) bool {
	if s.expiry == nil || s.site != nil || mustLoseNoRecords(topic) || topic == jobsTopic {
		return false
	}
	hash := fnv.New32a()
	hash.Write([]byte(topic))
	return hash.Sum32()%2 == 0
}

// timestampFor returns the timestamp that a producer sets now. That of a late topic is in seconds.
func (s *Sim) timestampFor(topic string) int64 {
	if s.isLateTopic(topic) {
		return s.wallClock().Unix()
	}
	return s.wallClock().UnixMilli()
}

// prepareDiskForExpiry gives the disk modification times, which stand in for the arrivals that a crash
// has lost, and its forecast.
func (b *broker) prepareDiskForExpiry() {
	if x := b.n.s.expiry; x != nil {
		b.n.disk.SetClock(b.n.clock)
		b.space.Dir(dataDir).SetFilling(x.filling)
	}
}

// allowExpiryOnFullDisk accepts that late records were deleted by their timestamps on a disk that is
// full, or that is filling and was nearly full at the last check.
func (b *broker) allowExpiryOnFullDisk() {
	s := b.n.s
	if s.expiry == nil {
		return
	}
	if s.expiry.filling && b.n.volume.limited {
		b.shortUntil = s.w.now + expiryCheck + tickEvery
	}
	if !b.space.Full(dataDir) && s.w.now >= b.shortUntil {
		return
	}
	for _, log := range b.sortedLogs() {
		tp := log.TP()
		if present, _, exists := s.topicNode(tp.Topic); exists && s.isLateTopic(tp.Topic) && b.logOf(tp, present.ID) == log {
			h := s.history(s.incarnation(tp))
			h.deleted = max(h.deleted, log.StartOffset())
		}
	}
}

// withExpiry adds the configs of expiry to those of a broker's logs.
func (b *broker) withExpiry(cfg commitlog.ManagerConfig) commitlog.ManagerConfig {
	cfg.Clock, cfg.ProducerIDExpiration = b.clock, time.Duration(b.n.s.expirationMs())*time.Millisecond
	if b.n.s.expiry != nil {
		cfg.ProducerIDCheck = expiryCheck
		if cfg.RetentionCheck == 0 {
			cfg.RetentionCheck = expiryCheck
		}
	}
	return cfg
}

// lacksOffsets reports whether a group has yet to commit. Expiry deletes such a group as soon as it is
// empty, as in Kafka. Its generations then begin again, which offsetHistory does not model.
func (s *Sim) lacksOffsets(listed group.Listed) bool {
	return slices.ContainsFunc(s.groups, func(g *consumerGroup) bool {
		return g.offsets.group == listed.Group && len(g.offsets.oldestFetchable) == 0
	})
}

// expireIdle runs the coordinators' periodic expiry.
func (c *coordinators) expireIdle() {
	n := c.b.n
	if n.s.expiry == nil || n.s.w.now < c.nextExpiry {
		return
	}
	c.nextExpiry = n.s.w.now + expiryCheck
	for _, tp := range sortedPartitions(c.shards) {
		s := c.shards[tp]
		if s == nil || !s.loaded {
			continue
		}
		switch d := s.driver.(type) {
		case *groupDriver:
			if !slices.ContainsFunc(d.List(), n.s.lacksOffsets) {
				s.applyEvent(d.Expire)
			}
		case *txnDriver:
			s.applyEvent(func(nowMs int64) {
				expired := d.Expire(nowMs)
				n.s.check(expired == 0, "H49: node %d expires %d transactional ids of %s before their time", n.id, expired, tp)
			})
		}
	}
}
