package simulation

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"barnabas/broker/tiering/remoteread"
	"barnabas/broker/tiering/tier"
	"barnabas/internal/protocol/sharestate"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// This file models the object store and __remote_log_metadata. The model of the metadata topic
// never loses a record, and has one partition for each tiered partition.

// tiers is the remote storage of a run with tiered topics, and their configs.
type tiers struct {
	s               *Sim
	store, metadata service
	partitions      []*remotePartition // in the order of their first use
	byID            map[tier.Partition]*remotePartition

	plain, durable commitlog.Config // the configs of tiered topics; see func durable
	turnedOff      bool             // the plain topics have been untiered at some time
	lateEnabled    bool             // lateTopic has become tiered

	noted map[notedDeletion]int64 // the brokers' files with deleted topics, and the zxid of each request
	storeFaults
}

// notedDeletion is a topic whose deletion a node has noted.
type notedDeletion struct {
	node  int32
	topic tier.ID
}

// service holds the faults of the store or of the metadata topic.
type service struct {
	fail, delay float64 // probabilities for each request
	downUntil   time.Duration
}

// remotePartition holds the metadata and the objects of one partition.
type remotePartition struct {
	id        tier.Partition
	records   [][]byte
	objects   []*object
	snapshots map[int32][]byte // by node
	marked    bool             // records has a mark of the topic's deletion
	// states has the state of each segment. The invariants use it, so package tier does not keep
	// it.
	states map[tier.ID]tier.State
}

// object stands for the three objects of a remote segment.
type object struct {
	id      tier.ID
	records []byte
	batches []batchInfo
	indexes map[remoteread.IndexKind][]byte // nil if the upload ended before the manifest

	// The invariants still see the records of a damaged object, which are restored when the faults end.
	lostAt  time.Duration // 0 unless it is missing
	changed []byte        // the records with a flipped bit, or nil
}

// batchInfo describes a batch of an object. next and end are exclusive.
type batchInfo struct {
	base, next int64
	pos, end   int
	epoch      int32
}

const (
	// lateTopic is not tiered until the admin operation enableTiering.
	lateTopic     = "t3"
	remoteTimeout = 700 * time.Millisecond
)

var (
	errRemote   = errors.New("the request failed")
	errNoObject = errors.New("the object does not exist")
)

// drawTiers gives the run tiered topics. It has its own random source, so that seeds saved without
// tiered topics replay unchanged.
func (s *Sim) drawTiers(seed uint64) {
	if !s.only.tiered && !slices.Contains(tierPlants, s.bugInjector.name) {
		return
	}
	w := &world{rand: rand.New(rand.NewPCG(seed, 405))}
	t := &tiers{s: s, byID: map[tier.Partition]*remotePartition{}, durable: s.logConfig, noted: map[notedDeletion]int64{}}
	s.tiers = t
	if !s.ibp.AtLeast(2, 8, 1) {
		s.bugInjector.useTopicIDs(s)
	}
	for _, to := range []*service{&t.store, &t.metadata} {
		to.fail, to.delay = pick(w, []float64{0, 0.02, 0.15}), pick(w, []float64{0, 0.02, 0.15})
	}
	t.durable.Tiered, t.durable.SegmentBytes = true, 1<<10
	if w.chance(0.5) {
		t.durable.LocalRetentionBytes = pick(w, []int64{1, 1 << 10})
	} else {
		t.durable.LocalRetentionMs = pick(w, []int64{200, 2000})
	}
	t.plain = t.durable
	t.plain.SegmentBytes = pick(w, []int32{400, 1 << 10})
	t.plain.IndexInterval = pick(w, []int32{100, 4096})
	t.plain.RetentionMs, t.plain.RetentionBytes = pick(w, []int64{-1, -1, 5000}), pick(w, []int64{-1, -1, 3 << 10})

	general := s.only.kinds == nil && s.bugInjector.name == ""
	if general && !s.only.defaults && !s.losesFiles && w.chance(0.4) || s.hasPlantedBug("epochs of remote segments are not compared") {
		s.electUncleanly()
	}
	s.faults.kinds = append(slices.Clone(s.faults.kinds), remoteOutage)
	if s.bugInjector.name == "" {
		t.drawStoreFaults(seed)
	}
	s.w.schedule(w.between(0, faultPhase), func() { s.runUnlessDropped(t.enableTiering) })
	if s.only.untiers {
		t.planTurningOff(w)
	}
}

// electUncleanly allows unclean elections, and chooses the faults that lead to them. The run has no
// groups, because their coordinators' records could be lost.
func (s *Sim) electUncleanly() {
	s.unclean, s.only.groups, s.only.closesOldSession, s.faults.every = true, &groupKinds{}, true, 600*time.Millisecond
	s.faults.kinds = []faultKind{crash, isolate, isolate, pause, crashLastISRMember, crashLastISRMember, crashLastISRMember}
	s.only.adminOps = []func(*Sim){createTopic, createTopic, createTopic, reassignByAPI, reassignByAPI, flipLeader, deleteRecords}
}

// crashLastISRMember kills a leader that has no other replica in its ISR, after it has had some
// time to upload records that no follower has.
func (s *Sim) crashLastISRMember(n *node) restriction {
	n = s.lastISRMember(n)
	for _, other := range s.nodes {
		s.cutLink(n, other, 2*time.Second, 2*time.Second)
	}
	s.duringFaults(s.w.between(0, 2*time.Second), func() {
		if s.inject(crash, n); !n.up && n.previousSession != nil && !n.previousSession.expired {
			s.zk.expire(n.previousSession) // as the session watchdog does
		}
	})
	return permitted
}

// topicConfig returns the config of a topic's logs.
func (s *Sim) topicConfig(topic string) commitlog.Config {
	c := s.logConfig
	switch t := s.tiers; {
	case s.isCompacted(topic):
		c = s.compaction.config
	case topic == sharestate.Topic:
		c.SegmentBytes = max(c.SegmentBytes, 8<<10) // a snapshot has to fit
	case t == nil, isCoordinatorTopic(topic), topic == lateTopic && !t.lateEnabled:
	case mustLoseNoRecords(topic):
		c = t.durable
	default:
		c = t.plain
	}
	c.UncleanElection = s.unclean
	if s.hasPlantedBug(plantedEarlyExpiry) {
		c.DeleteRetentionMs = 0
	}
	if s.hasPlantedBug("min.insync.replicas is not looked at") {
		c.MinInsync = 1
	}
	return c
}

// enableTiering makes lateTopic tiered. Each broker learns of it at another time.
func (t *tiers) enableTiering() {
	t.lateEnabled = true
	t.s.w.tracef("topic %s becomes tiered", lateTopic)
	for _, n := range t.s.nodes {
		n.later(t.s.w.between(0, time.Second), func() {
			n.broker.logs.UpdateTopicConfigs(map[string]commitlog.Config{lateTopic: t.s.topicConfig(lateTopic)})
		})
	}
}

// remoteOutage takes the store or the metadata topic down for a while.
func (s *Sim) remoteOutage(*node) restriction {
	name, to := "the object store", &s.tiers.store
	if s.w.chance(0.5) {
		name, to = "the metadata topic", &s.tiers.metadata
	}
	to.downUntil = s.w.now + s.w.between(200*time.Millisecond, 2*time.Second)
	s.w.tracef("%s is down until %v", name, to.downUntil)
	s.tookEffect(remoteOutage, to.downUntil-s.w.now)
	return permitted
}

// refuses decides whether a request fails without an effect.
func (t *tiers) refuses(to *service) bool {
	return !t.s.faultsOver && (t.s.w.now < to.downUntil || t.s.w.chance(to.fail))
}

// request sends a request to a service and waits for the response. The request may take effect
// although it fails, even after its timeout and after its sender has crashed.
func (r *routine) request(to *service, effect func()) error {
	s := r.b.n.s
	there, back := s.w.between(time.Millisecond, 20*time.Millisecond), s.w.between(time.Millisecond, 20*time.Millisecond)
	if !s.faultsOver && s.w.chance(to.delay) {
		there = s.w.between(0, 4*remoteTimeout)
	}
	failed := s.tiers.refuses(to)
	if !failed {
		s.w.schedule(there, effect)
		failed = there+back > remoteTimeout || !s.faultsOver && s.w.chance(to.fail)
	}
	if failed {
		s.tookEffect(failRemoteRequest, min(there+back, remoteTimeout))
	}
	if !r.sleep(min(there+back, remoteTimeout)) || failed {
		return errRemote
	}
	return nil
}

func (t *tiers) partition(id tier.Partition) *remotePartition {
	p := t.byID[id]
	if p == nil {
		p = &remotePartition{id: id, snapshots: map[int32][]byte{}, states: map[tier.ID]tier.State{}}
		t.byID[id], t.partitions = p, append(t.partitions, p)
	}
	return p
}

// appendRecord appends a record to the metadata topic.
func (t *tiers) appendRecord(p *remotePartition, r tier.Record) {
	seg := r.Segment
	t.s.w.tracef("remote: node %d records state %d of segment %s of %s, offsets %d to %d, epochs %v",
		seg.Broker, seg.State, seg.ID, p.id, seg.Start, seg.End, seg.Epochs)
	p.records = append(p.records, r.Encode())
	before := p.states[seg.ID]
	p.states[seg.ID] = max(before, seg.State)
	switch {
	case before == tier.CopyStarted && seg.State == tier.CopyFinished:
		t.s.Done.Uploads++
		t.allowDrop(p)
	case before < tier.DeleteStarted && seg.State == tier.DeleteStarted:
		t.s.Done.RemoteDeletions++
		t.countReplacement(p, seg.ID)
		t.reinspect(p)
	}
}

func (p *remotePartition) object(id tier.ID) *object {
	if i := slices.IndexFunc(p.objects, func(o *object) bool { return o.id == id }); i >= 0 {
		return p.objects[i]
	}
	return nil
}

func (t *tiers) putObject(p *remotePartition, o *object) {
	t.s.w.tracef("remote: segment %s of %s is stored, with its manifest: %v", o.id, p.id, o.indexes != nil)
	for rest := o.records; len(rest) > 0; {
		b, after, err := record.Next(rest)
		if err == nil {
			err = b.CheckCRC()
		}
		if err != nil {
			t.s.check(false, "I21: a damaged segment of %s is uploaded: %v", p.id, err)
			return
		}
		pos := len(o.records) - len(rest)
		o.batches, rest = append(o.batches, batchInfo{b.BaseOffset(), b.NextOffset(), pos, pos + len(b), b.PartitionLeaderEpoch()}), after
	}
	p.objects = append(p.objects, o)
}

func (t *tiers) deleteObject(p *remotePartition, id tier.ID) {
	t.s.w.tracef("remote: the objects of segment %s of %s are deleted", id, p.id)
	p.objects = slices.DeleteFunc(p.objects, func(o *object) bool { return o.id == id })
	if p.states[id] < tier.DeleteStarted {
		t.reinspect(p)
	}
}
