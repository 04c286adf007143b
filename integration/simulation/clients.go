package simulation

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// producer writes to all partitions, with one batch in flight to each.
type producer struct {
	s      *Sim
	id     int
	acks   int16
	sent   int
	to     map[incarnation]*partitionProducer
	killed bool // it sends nothing more, and its requests in flight are lost
}

// partitionProducer is a producer's state for one partition. A batch is retried until its outcome
// is known.
type partitionProducer struct {
	pid     int64
	seq     int32
	values  []string // the values of the batch in flight, or nil
	started time.Duration
	attempt int
	lastAt  int64 // the offset of its last acknowledged record
	// lastUnguaranteed is set if the topic was marked for deletion at that acknowledgement. An undelete
	// may then lack the record, and expect an earlier sequence number.
	lastUnguaranteed bool
	// transactional is set for one producer of tableTopic. It writes its own markers, so that it has
	// transactions also while no coordinator is available.
	transactional, open bool
	marker              *record.EndTxnMarker // set while the batch in flight is a marker
}

const clientTimeout = 1500 * time.Millisecond

func (s *Sim) startClients() {
	for i := range 2 + s.w.rand.IntN(2) {
		p := &producer{s: s, id: i, acks: -1, to: map[incarnation]*partitionProducer{}}
		if i == 2 {
			p.acks = 1
		}
		s.producers = append(s.producers, p)
		p.scheduleWrite()
	}
	if s.only.plannedOnly {
		s.startAcksOneProducers()
	}
	s.startConsumers()
}

func (s *Sim) startConsumers() {
	for range 2 {
		c := &consumer{s: s, at: map[incarnation]int64{}}
		s.consumers = append(s.consumers, c)
		c.schedulePoll()
	}
}

// deliverClientRequest delivers a client's request to a node. It may delay or drop the request.
func (s *Sim) deliverClientRequest(n *node, deliver func()) {
	delay := s.w.between(200*time.Microsecond, 5*time.Millisecond)
	if !s.faultsOver {
		if s.w.chance(s.faults.lose) {
			return
		}
		if s.w.chance(s.faults.delay) {
			delay = s.w.between(0, time.Second)
		}
	}
	s.w.schedule(delay, func() {
		if n.up {
			n.runInProcess(n.processID, deliver)
		}
	})
}

func (p *producer) scheduleWrite() {
	p.s.w.schedule(p.s.w.between(10*time.Millisecond, 80*time.Millisecond), func() {
		if p.s.faultsOver {
			p.endTransactions()
			return
		}
		p.write()
		p.scheduleWrite()
	})
}

// endTransactions ends the open transactions after the faults. onAcked does that for those with a
// batch in flight.
func (p *producer) endTransactions() {
	for partition := range int32(durablePartitions) {
		in := p.s.incarnation(topicref.TopicPartition{Topic: tableTopic, Partition: partition})
		if st := p.to[in]; st != nil && st.open {
			p.writeTo(in)
		}
	}
}

func (p *producer) write() {
	if p.s.only.purgesEagerly && p.s.compaction != nil {
		p.writeToEachTablePartition()
	}
	tp, ok := p.s.partitionAmong(p.s.writableTopics())
	if p.s.compaction != nil && p.s.w.chance(0.4) {
		tp, ok = p.s.partitionAmong([]string{tableTopic})
	}
	in := p.s.incarnation(tp)
	if _, exists := p.s.exists(in); ok && exists {
		p.writeTo(in)
	}
}

func (p *producer) writeTo(in incarnation) {
	st := p.to[in]
	if st == nil {
		p.s.lastProducerID++
		st = &partitionProducer{pid: p.s.lastProducerID, transactional: p.id == 1 && in.tp.Topic == tableTopic}
		p.to[in] = st
	}
	if st.values != nil {
		return
	}
	if st.open && (p.s.faultsOver || p.s.w.chance(0.5)) {
		st.values, st.marker = []string{}, &record.EndTxnMarker{Type: pick(p.s.w, []record.ControlType{record.Commit, record.Commit, record.Abort})}
		p.send(in, st)
		return
	}
	for range 1 + p.s.w.rand.IntN(3) {
		p.sent++
		value := fmt.Sprintf("p%d-%d", p.id, p.sent)
		st.values = append(st.values, value)
		p.s.history(in).sent[value] = true
		if p.acks == -1 {
			p.s.history(in).idempotentValues[value] = true
		}
	}
	st.started = p.s.w.now
	p.send(in, st)
}

func (p *producer) send(in incarnation, st *partitionProducer) {
	s := p.s
	if _, exists := s.exists(in); !exists || p.killed {
		delete(p.to, in)
		return
	}
	st.attempt++
	mine := st.attempt
	settled := false
	retry := func() {
		if settled || st.attempt != mine {
			return
		}
		settled = true
		s.w.schedule(s.w.between(20*time.Millisecond, 150*time.Millisecond), func() { p.send(in, st) })
	}
	s.w.schedule(clientTimeout, retry)
	leader := s.leaderFor(in.tp)
	if leader == nil {
		return
	}
	records, origin := p.batch(in.tp.Topic, st), commitlog.Client
	if st.marker != nil {
		origin = commitlog.Coordinator
	}
	s.deliverClientRequest(leader, func() {
		if p.killed || leader.broker.logs == nil || s.facts.topicCreations[in.tp.Topic] != in.topicCreation {
			return
		}
		if origin == commitlog.Coordinator && (settled || st.attempt != mine) {
			return // it could end the next transaction; scenario H59 has the late markers of coordinators
		}
		processID := leader.processID
		acks := p.acks
		if s.hasPlantedBug("acknowledged before it is committed") {
			acks = 1
		}
		toRemovedTopic := s.hasLogOfRemovedTopic(leader, in.tp)
		values := st.values
		checkLowAcks, noteIfHeld := leader.broker.watchLowAcks(in.tp, acks)
		leader.broker.replicas.Produce(&partition.ProduceRequest{Acks: acks, Timeout: noTimeout, Version: 9, Origin: origin, Partitions: []partition.ProducePartition{
			{Topic: in.tp.Topic, Partition: in.tp.Partition, Records: records}}}, func(rs []partition.ProduceResult) {
			if leader.processID != processID || leader.broker.failed {
				return
			}
			if toRemovedTopic {
				s.avoid(writeToRemovedTopic)
				return
			}
			r, newest, epoch := rs[0], s.leadsNow(leader, in), leader.epochAt(in.tp)
			// A copy discards the marker of a transaction from before its failback.
			discarded := origin == commitlog.Coordinator && r.BaseOffset < 0 && s.site != nil && s.site.copies[in.tp.Topic] != nil
			if r.Err == nil && p.acks == -1 && !discarded {
				s.checkMinISR(leader, in)
			}
			checkLowAcks(r.Err)
			if r.Err == nil && acks == 1 && s.only.plannedOnly {
				s.history(in).acksOne = append(s.history(in).acksOne, values...)
			}
			if r.Err == nil && acks == 1 && newest {
				s.checkAcknowledgedBelowLimit(leader, in, r.BaseOffset)
			}
			s.deliverClientResponse(leader, func() {
				if settled || st.attempt != mine || st.values == nil {
					return
				}
				if r.Err != nil {
					p.onProduceError(in, st, r.Err, newest, retry)
					return
				}
				settled = true
				p.onAcked(in, st, epoch, r.BaseOffset)
			})
		})
		noteIfHeld()
		leader.broker.afterStep()
	})
}

// deliverClientResponse delivers a response to a client, or drops it. Clients are always reachable.
func (s *Sim) deliverClientResponse(_ *node, deliver func()) {
	if !s.faultsOver && s.w.chance(s.faults.lose) {
		return
	}
	s.w.schedule(s.w.between(200*time.Microsecond, 5*time.Millisecond), deliver)
}

func (p *producer) batch(topic string, st *partitionProducer) []byte {
	nowMs := p.s.wallClock().UnixMilli()
	if st.marker != nil {
		return record.NewEndTxnBatch(*st.marker, st.pid, 0, nowMs)
	}
	o := record.BuilderOptions{}
	if p.acks == -1 && !p.s.hasPlantedBug("repeats are not noticed") {
		o.Producer = &record.Producer{ID: st.pid, BaseSequence: st.seq, Transactional: st.transactional}
	}
	b := record.NewBuilder(o)
	for _, v := range st.values {
		if topic == tableTopic {
			appendKeyed(b, nowMs, v)
		} else {
			b.Append(p.s.timestampFor(topic), nil, []byte(v))
		}
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// onProduceError handles a produce error. A sequence or epoch error violates invariant I11 only if
// it comes from the current leader (newest is true), because a replaced leader may not know what
// its successor acknowledged.
func (p *producer) onProduceError(in incarnation, st *partitionProducer, err error, newest bool, retry func()) {
	switch {
	case !newest:
		retry()
	case errors.Is(err, kerr.OutOfOrderSequenceNumber), errors.Is(err, kerr.InvalidProducerEpoch), errors.Is(err,
		kerr.UnknownProducerID), errors.Is(err, kerr.DuplicateSequenceNumber):
		if p.s.history(in).lossy || st.lastUnguaranteed && errors.Is(err, kerr.OutOfOrderSequenceNumber) {
			delete(p.to, in)
			return
		}
		// A replica that began after the producer's last record knows it from a marker alone, and
		// expects sequence 0, as in Kafka. A client then starts anew.
		if st.transactional && !st.open && st.seq > 0 && st.lastAt < p.s.history(in).deleted && in.tp.Topic != tableTopic {
			delete(p.to, in)
			return
		}
		p.s.check(false, "I11: producer %d is told %v for sequence %d of %s", p.id, err, st.seq, in.tp)
	default:
		retry()
	}
}

func (p *producer) onAcked(in incarnation, st *partitionProducer, epoch int32, base int64) {
	p.s.Done.Acked += len(st.values)
	if p.acks == -1 {
		for i, v := range st.values {
			p.s.recordCommitted(in, epoch, base+int64(i), v, "acknowledged")
		}
	}
	if st.seq += int32(len(st.values)); len(st.values) > 0 {
		st.lastAt = base + int64(len(st.values)) - 1
		_, guaranteed := p.s.exists(in)
		st.lastUnguaranteed = !guaranteed
	}
	st.open = st.transactional && st.marker == nil
	st.values, st.marker = nil, nil
	if st.open && p.s.faultsOver {
		p.writeTo(in)
	}
}

// leadsNow tells whether a node leads a partition in the newest epoch.
func (s *Sim) leadsNow(n *node, in incarnation) bool {
	status, ok := n.broker.status(in.tp)
	state := s.facts.states[s.statePath(in.tp.Topic, in.tp.Partition)]
	return ok && status.IsLeader && state.Leader == n.id && state.LeaderEpoch == status.LeaderEpoch
}

// checkMinISR checks that an acks=all write was acknowledged with at least min.insync.replicas
// (H14).
func (s *Sim) checkMinISR(n *node, in incarnation) {
	status, ok := n.broker.status(in.tp)
	if !ok {
		return
	}
	enough := min(int(s.logConfig.MinInsync), len(status.Replicas))
	s.check(len(status.ISR) >= enough || status.InFlight, "H14: node %d acknowledges for all with ISR %v of %s", n.id, status.ISR, in.tp)
}

// leaderFor returns the partition's leader according to the metadata of a random broker.
func (s *Sim) leaderFor(tp topicref.TopicPartition) *node {
	n := pick(s.w, s.nodes)
	if !n.up || n.paused {
		return nil
	}
	if m, known := n.broker.metadata[tp]; known && m.Leader > 0 {
		return s.nodes[m.Leader-1]
	}
	return nil
}

// consumer reads all partitions. It fetches from leaders and from followers.
type consumer struct {
	s  *Sim
	at map[incarnation]int64
}

func (c *consumer) schedulePoll() {
	c.s.w.schedule(c.s.w.between(20*time.Millisecond, 100*time.Millisecond), func() {
		c.poll()
		c.schedulePoll()
	})
}

func (c *consumer) poll() {
	s := c.s
	tp, ok := s.somePartition()
	in := s.incarnation(tp)
	a, exists := s.exists(in)
	if !ok || !exists {
		return
	}
	n := s.leaderFor(tp)
	follower := s.w.chance(0.3)
	if follower {
		n = s.nodes[pick(s.w, a.Partitions[tp.Partition].Replicas)-1]
	}
	if n == nil || !n.up {
		return
	}
	s.deliverClientRequest(n, func() {
		if n.broker.logs == nil || n.broker.epoch == 0 || n.broker.failed || n.broker.logOf(tp, a.ID) == nil || s.facts.topicCreations[tp.Topic] != in.topicCreation {
			return
		}
		if s.w.chance(0.2) {
			c.checkLatestOffset(n, in)
		}
		c.fetch(n, in)
	})
}

func (c *consumer) fetch(n *node, in incarnation) {
	s := c.s
	wanted := partition.FetchPartition{Topic: in.tp.Topic, Partition: in.tp.Partition, FetchOffset: c.at[in], LogStartOffset: -1,
		MaxBytes: 4 << 10, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}
	if s.hasPlantedBug("consumers read to the log end") {
		if log := n.broker.logs.Get(in.tp); log != nil {
			if r, err := log.Read(c.at[in], commitlog.ReadOptions{MaxBytes: 4 << 10, MinOneBatch: true, UpTo: log.EndOffset()}); err == nil {
				buf, _ := r.Range.ReadAll()
				r.Range.Release()
				c.checkFetched(n, in, buf)
			}
		}
		return
	}
	n.broker.replicas.Fetch(&partition.FetchRequest{ReplicaID: partition.ConsumerReplica, ReplicaEpoch: -1, Version: 12, MaxBytes: 8 << 10,
		Partitions: []partition.FetchPartition{wanted}}, func(rs []partition.FetchResult) {
		r := &rs[0]
		defer r.Records.Release()
		if errors.Is(r.Err, kerr.OffsetOutOfRange) {
			if log := n.broker.logs.Get(in.tp); log != nil && c.at[in] < log.StartOffset() {
				c.at[in] = log.StartOffset()
			} else if log != nil && c.at[in] < log.LocalStartOffset() {
				s.check(false, "I21: node %d responds to offset %d of %s with OFFSET_OUT_OF_RANGE: %s", n.id, c.at[in], in.tp, logOffsets{log})
			} else if log != nil && s.unclean {
				c.at[in] = min(c.at[in], log.EndOffset()) // an unclean election lost the records
			}
			return
		}
		if r.Err != nil || r.Records.Length == 0 {
			return
		}
		buf, err := r.Records.ReadAll()
		if err == nil {
			c.checkFetched(n, in, buf)
		}
	})
}

func (c *consumer) checkFetched(n *node, in incarnation, buf []byte) {
	entries, next, err := appendEntries(nil, buf, c.at[in])
	if errors.Is(err, io.ErrUnexpectedEOF) && next > c.at[in] {
		err = nil // the size limit ended the response inside a later batch
	}
	c.s.check(err == nil, "I17: node %d gives records of %s that cannot be read: %v", n.id, in.tp, err)
	model := c.s.modelOf(in.tp)
	if model != nil {
		model.checkRecords(n, entries, c.at[in], next)
	}
	for i := range entries {
		if want := c.at[in] + int64(i); !c.s.isCompacted(in.tp.Topic) && entries[i].offset != want {
			c.s.check(false, "I1: node %d shows offset %d of %s in the place of %d", n.id, entries[i].offset, in.tp, want)
		}
	}
	// After an unclean election, a follower with more records than the leader serves them until it
	// truncates its log.
	if !c.s.unclean && c.s.history(in).realignedIn == 0 || c.s.leadsNow(n, in) {
		epoch, how := n.epochAt(in.tp), fmt.Sprintf("shown by %d", n.id)
		for _, e := range entries {
			c.s.recordCommitted(in, epoch, e.offset, e.value, how)
		}
	}
	c.s.Done.Read += len(entries)
	c.at[in] = next
}

// checkLatestOffset checks that the latest offset from ListOffsets never decreases in a later
// leader epoch (I3, H13).
func (c *consumer) checkLatestOffset(n *node, in incarnation) {
	s := c.s
	status, ok := n.broker.status(in.tp)
	if !ok || !status.IsLeader || s.site.mayStartAnew(n, in) {
		return
	}
	_, latest, epoch, err := n.broker.replicas.ListOffset(in.tp.Topic, in.tp.Partition, partition.TimeLatest, false, partition.ConsumerReplica, -1, 7)
	if s.hasPlantedBug("the latest offset at any time") {
		latest, epoch, err = status.HighWatermark, status.LeaderEpoch, nil
	}
	if err != nil {
		return
	}
	h := s.history(in)
	for _, e := range sortedKeys(h.latestOffsetByEpoch) {
		s.check(e > epoch || h.lossy || e < h.realignedIn && h.realignedIn <= epoch || h.latestOffsetByEpoch[e] <= latest,
			"I3: the latest offset of %s was %d in epoch %d and is %d in epoch %d", in.tp, h.latestOffsetByEpoch[e], e, latest, epoch)
	}
	h.latestOffsetByEpoch[epoch] = max(h.latestOffsetByEpoch[epoch], latest)
}

// deleteRecords advances a partition's log start offset, as kafka-delete-records does.
func deleteRecords(s *Sim) {
	if tp, ok := s.somePlainPartition(); ok {
		s.deleteRecordsOf(tp)
	}
}

func (s *Sim) deleteRecordsOf(tp topicref.TopicPartition) {
	in := s.incarnation(tp)
	if _, exists := s.exists(in); !exists {
		return
	}
	n := s.leaderFor(tp)
	if n == nil || !n.up || n.paused || n.broker.logs == nil || n.broker.failed {
		return
	}
	p := n.broker.replicas.Partition(tp.Topic, tp.Partition)
	state := s.facts.states[s.statePath(tp.Topic, tp.Partition)]
	if p == nil || p.Log() == nil || state.Leader != n.id {
		return
	}
	hw := p.Log().HighWatermark()
	if hw == 0 {
		return
	}
	s.deleteRecordsBelow(n, in, s.w.rand.Int64N(hw)+1)
}

func (s *Sim) deleteRecordsBelow(n *node, in incarnation, offset int64) {
	h, tp := s.history(in), in.tp
	h.deleted = max(h.deleted, offset)
	s.w.tracef("records of %s below %d are deleted", tp, offset)
	n.broker.replicas.DeleteRecords(map[topicref.TopicPartition]int64{tp: offset}, noTimeout,
		func(map[topicref.TopicPartition]partition.DeleteRecordsResult) {})
	n.broker.afterStep()
}
