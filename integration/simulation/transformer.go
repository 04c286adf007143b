package simulation

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group"
	"barnabas/broker/partition"
	"barnabas/broker/senders"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// The topics that transformers read and write. Like the coordinators' topics, they must lose no
// records.
const (
	inputTopic        = "input"
	outputTopic       = "output"
	durablePartitions = 2
)

// transformer is the transactional part of a group member. In one transaction it reads some
// records, writes one for each, and commits the input offset.
type transformer struct {
	m         *member
	id        string
	producer  txn.Producer
	ready     bool // the producer has an id and an epoch, and has not seen itself fenced
	busy      bool
	processID int
	seq       map[int32]int32 // the next sequence number of each output partition
}

const transactionTimeout = 3 * time.Second

// forget drops the transformer's state when its process ends.
func (t *transformer) forget() {
	t.processID++
	t.ready, t.busy = false, false
}

// transform runs one transaction on an input partition.
func (t *transformer) transform(turn int, tp topicref.TopicPartition, next func()) {
	if t.busy { // a transaction from an earlier generation is still running
		next()
		return
	}
	t.busy = true
	processID := t.processID
	over := func() {
		if t.processID == processID {
			t.busy = false
			if t.m.joinCount == turn {
				next()
			}
		}
	}
	if !t.ready {
		t.init(processID, over)
		return
	}
	t.read(processID, tp, func(entries []entry) {
		// a rebalance may have revoked the partition
		if len(entries) == 0 || t.m.joinCount != turn {
			over()
			return
		}
		w := &runningTxn{t: t, began: t.producer, processID: processID, onDone: over, generation: t.m.generation, memberID: t.m.id, coordinator: t.m.coordinator}
		w.info = t.m.s.txns.begin(tp, entries, 1+t.m.s.w.rand.IntN(durablePartitions))
		t.m.s.w.tracef("%s begins transaction %d in generation %d: offsets %d to %d of %v", t.id, w.info.number, w.generation, w.info.from, w.info.upTo, tp)
		w.write(entries)
	})
}

// init sends InitProducerId, which fences the previous producer and ends its open transaction. The
// committed offsets are then fetched again.
func (t *transformer) init(processID int, over func()) {
	s := t.m.s
	if t.m.wasReplaced {
		over()
		return
	}
	sendLateCheckedRequest(t.m, s.leaderFor(coordinatorPartition(transactionTopic, t.id)), true, func(b *broker, _ *connection, reply func(txn.InitResult)) {
		req := &txn.InitRequest{ID: t.id, TimeoutMs: int32(transactionTimeout.Milliseconds())}
		b.coordinators.atTxnCoordinator(t.id, func(core *txn.Core, nowMs int64) {
			given := s.txns.onInit(t.id)
			core.Init(nowMs, req, func(r txn.InitResult) {
				if r.Err == nil {
					given(r.Producer)
				}
				reply(r)
			})
		}, func(err error) { reply(txn.InitResult{Err: err}) })
	}, func(r txn.InitResult, responded bool) {
		if t.processID != processID {
			return
		}
		if responded && r.Err == nil {
			t.producer, t.ready, t.seq = r.Producer, true, map[int32]int32{}
			clear(t.m.known)
		}
		over()
	})
}

// read fetches the next input records as a consumer would, and passes them to the callback.
func (t *transformer) read(processID int, tp topicref.TopicPartition, then func([]entry)) {
	s, in, from := t.m.s, tp, t.m.at[tp]
	sendRequest(t.m, s.leaderFor(in), requestTimeout, true, func(b *broker, reply func([]entry)) {
		wanted := partition.FetchPartition{Topic: tp.Topic, Partition: tp.Partition, FetchOffset: from, LogStartOffset: -1,
			MaxBytes: 4 << 10, CurrentLeaderEpoch: -1, LastFetchedEpoch: -1}
		b.replicas.Fetch(&partition.FetchRequest{ReplicaID: partition.ConsumerReplica, ReplicaEpoch: -1, Version: 12, MaxBytes: 8 << 10, ReadCommitted: true,
			Partitions: []partition.FetchPartition{wanted}}, func(rs []partition.FetchResult) {
			buf, err := rs[0].Records.ReadAll()
			rs[0].Records.Release()
			if err != nil || rs[0].Err != nil {
				reply(nil)
				return
			}
			entries, _, _ := appendEntries(nil, buf, from)
			reply(entries)
		})
	}, func(entries []entry, _ bool) {
		if t.processID != processID {
			return
		}
		most := 1 + s.w.rand.IntN(4)
		if s.faultsOver {
			most = 40
		}
		then(entries[:min(most, len(entries))])
	})
}

// runningTxn is one transaction in progress.
type runningTxn struct {
	t           *transformer
	began       txn.Producer
	info        *txnInfo
	processID   int
	onDone      func()
	generation  int32
	memberID    string
	coordinator *node
	closing     bool // the producer needs a new epoch after this transaction

	// offsetWritten is set once TxnOffsetCommit has succeeded. One that arrives afterwards is a
	// late duplicate.
	offsetWritten bool
}

// producer returns the producer id and epoch for a request of the transaction, normally those with
// which the transaction began. Runs without late requests use the transformer's current values
// instead, because their saved seeds depend on that.
func (w *runningTxn) producer() txn.Producer {
	if w.t.m.s.late == nil {
		return w.t.producer
	}
	return w.began
}

// write runs the transaction: it adds the partitions, writes the records and commits the input
// offset in random order, and sends EndTxn.
func (w *runningTxn) write(entries []entry) {
	records := func(then func()) {
		parts := w.info.split(entries)
		var list []topicref.TopicPartition
		for _, p := range sortedKeys(parts) {
			list = append(list, topicref.TopicPartition{Topic: outputTopic, Partition: p})
		}
		w.addPartitionsToTxn(list, func() { w.produce(sortedKeys(parts), parts, then) })
	}
	offset := func(then func()) {
		w.addPartitionsToTxn([]topicref.TopicPartition{coordinatorPartition(offsetsTopic, w.t.m.group.name)}, func() { w.commitOffset(then) })
	}
	s := w.t.m.s
	end := func() { w.end(s.faultsOver || s.w.chance(0.85)) }
	if s.w.chance(0.5) {
		records(func() { offset(end) })
	} else {
		offset(func() { records(end) })
	}
}

// maxAttempts is the maximum number of attempts for a request.
const maxAttempts = 6

// retry retries a request until it succeeds, fails with a fatal error, or runs out of attempts.
func (w *runningTxn) retry(left int, to func() *node, late bool, do func(b *broker, c *connection, reply func(error)),
	then func(), failed func(err error, certain bool)) {
	s, certain := w.t.m.s, true
	var try func()
	try = func() {
		sendLateCheckedRequest(w.t.m, to(), late, do, func(err error, responded bool) {
			certain = certain && responded && !errors.Is(err, kerr.NotEnoughReplicasAfterAppend) &&
				!errors.Is(err, kerr.NotLeaderForPartition) && !errors.Is(err, kerr.KafkaStorageError)
			left--
			switch {
			case w.t.processID != w.processID:
			case responded && err == nil:
				then()
			case (!responded || retriable(err)) && left > 0:
				w.t.m.schedule(s.w.between(20*time.Millisecond, 150*time.Millisecond), try)
			default:
				failed(err, certain)
			}
		})
	}
	try()
}

// retriable reports whether a request may succeed when it is retried.
func retriable(err error) bool {
	for _, e := range []*kerr.Error{kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress,
		kerr.ConcurrentTransactions, kerr.NotLeaderForPartition,
		kerr.UnknownTopicOrPartition, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend, kerr.RequestTimedOut,
		kerr.KafkaStorageError, kerr.NetworkException, kerr.LeaderNotAvailable} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

func fenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch) || errors.Is(err, kerr.InvalidProducerIDMapping)
}

func (w *runningTxn) coordinatorOfTransactions() *node {
	return w.t.m.s.leaderFor(coordinatorPartition(transactionTopic, w.t.id))
}

func (w *runningTxn) addPartitionsToTxn(list []topicref.TopicPartition, then func()) {
	t := w.t
	w.retry(maxAttempts, w.coordinatorOfTransactions, true, func(b *broker, c *connection, reply func(error)) {
		req := &txn.PartitionsRequest{ID: t.id, Producer: w.producer(), Partitions: list, From: c.txnRequestOrigin(t.id, w.producer())}
		t.m.s.bugInjector.unfenceProducer(t.id, &req.Producer)
		since := t.m.s.txns.initCount(t.id)
		b.coordinators.atTxnCoordinator(t.id, func(core *txn.Core, nowMs int64) {
			core.AddPartitions(nowMs, req, func(err error) {
				t.m.s.txns.checkFenced(t, w.producer(), since, err, "adds partitions")
				reply(err)
			})
		}, reply)
	}, then, w.fail)
}

func (w *runningTxn) produce(left []int32, parts map[int32][]string, then func()) {
	if len(left) == 0 {
		then()
		return
	}
	t, p := w.t, left[0]
	in := t.m.s.incarnation(topicref.TopicPartition{Topic: outputTopic, Partition: p})
	values, seq := parts[p], t.seq[p]
	for _, v := range values {
		t.m.s.history(in).sent[v], t.m.s.history(in).idempotentValues[v] = true, true
	}
	producer := t.producer
	w.retry(pick(t.m.s.w, []int{1, maxAttempts}), func() *node { return t.m.s.leaderFor(in.tp) }, true, func(b *broker, c *connection, reply func(error)) {
		as := producer
		t.m.s.bugInjector.unfenceProducer(t.id, &as)
		req := partition.ProducePartition{Topic: in.tp.Topic, Partition: p, Records: transactionalBatch(b.n, values, as, seq)}
		from := c.requestOrigin(senders.Producer(t.id, as.ID, as.Epoch), senders.Records)
		write := func() {
			b.produceInTransaction(t.id, as, seq, req, from, func(r partition.ProduceResult) { reply(r.Err) })
		}
		if s := t.m.s; s.faultsOver || s.faults.lateWrite == 0 || !s.w.chance(s.faults.lateWrite) {
			write()
			return
		}
		b.n.later(t.m.s.w.between(requestTimeout, 2*requestTimeout), func() {
			if !b.failed {
				write()
				b.afterStep()
			}
		})
	}, func() {
		t.seq[p] = seq + int32(len(values))
		w.produce(left[1:], parts, then)
	}, w.fail)
}

func transactionalBatch(n *node, values []string, p txn.Producer, seq int32) []byte {
	b := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: p.ID, Epoch: p.Epoch, BaseSequence: seq, Transactional: true}})
	for _, v := range values {
		b.Append(n.s.wallClock().UnixMilli(), nil, []byte(v))
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

func (w *runningTxn) commitOffset(then func()) {
	t, offsets := w.t, w.t.m.group.offsets
	w.retry(maxAttempts, func() *node { return w.coordinator }, false, func(b *broker, c *connection, reply func(error)) {
		producer := w.producer()
		from := c.coordinatorRequestOrigin(senders.Producer(t.id, producer.ID, producer.Epoch), senders.TxnOffsets, coordinatorPartition(offsetsTopic, t.m.group.name))
		if from.Late() {
			reply(kerr.NotCoordinator)
			return
		}
		a := offsets.newCommitAttempt(t.m, w.info.input, w.info.upTo)
		a.generation = w.generation
		if c != nil {
			a.memberName = t.m.identity(w.memberID)
		}
		offsets.noteDelivered(a)
		late := w.offsetWritten
		if !late {
			w.info.attempt = a
		}
		t.m.s.bugInjector.unfenceProducer(t.id, &producer)
		req := &group.CommitRequest{Group: t.m.group.name, Generation: w.generation, MemberID: w.memberID,
			InstanceID: t.m.instance, Producer: &group.Producer{ID: producer.ID, Epoch: producer.Epoch},
			Offsets: []group.Commit{{TopicPartition: w.info.input, Offset: w.info.upTo, LeaderEpoch: -1,
				Metadata: a.metadata(), TimeMs: group.NoTime, RetentionMs: group.NoTime}}, From: from}
		t.m.s.bugInjector.alterStaleCommit(t.m.group, req)
		b.commitInTransaction(t.id, req, func(err error) {
			if err == nil {
				t.m.s.check(!late, "H59: a late TxnOffsetCommit of transaction %d is written after its retry", w.info.number)
				offsets.checkAcceptedCommit(a)
			}
			reply(err)
		})
	}, func() {
		w.offsetWritten = true
		then()
	}, func(err error, certain bool) {
		if err == nil || retriable(err) {
			t.m.coordinator = nil // the coordinator may have moved
		}
		w.fail(err, certain)
	})
}

// end sends EndTxn.
func (w *runningTxn) end(commit bool) {
	t, s := w.t, w.t.m.s
	w.retry(maxAttempts, w.coordinatorOfTransactions, false, func(b *broker, c *connection, reply func(error)) {
		w.info.commitSent = w.info.commitSent || commit
		req := &txn.EndRequest{ID: t.id, Producer: w.producer(), Commit: commit, From: c.txnRequestOrigin(t.id, w.producer())}
		s.bugInjector.unfenceProducer(t.id, &req.Producer)
		since := s.txns.initCount(t.id)
		b.coordinators.atTxnCoordinator(t.id, func(core *txn.Core, nowMs int64) {
			core.End(nowMs, req, func(err error) {
				s.txns.checkFenced(t, w.producer(), since, err, "ends a transaction")
				s.w.tracef("%s ends transaction %d (commit: %v): %v", t.id, w.info.number, commit, err)
				if err == nil && commit {
					w.info.committed = true
					t.m.group.offsets.raiseOldestFetchable(w.info.attempt)
				}
				reply(err)
			})
		}, reply)
	}, func() {
		if commit {
			s.Done.CommittedTxns++
			if t.m.known[w.info.input] && t.m.generation == w.generation {
				t.m.at[w.info.input] = w.info.upTo
			}
		} else {
			s.Done.AbortedTxns++
			t.ready = t.ready && !w.closing
		}
		w.onDone()
	}, func(error, bool) {
		t.ready = false // the next InitProducerId resolves the transaction
		clear(t.m.known)
		w.onDone()
	})
}

// fail gives up a transaction after an error, normally by aborting it. A fenced producer skips the
// abort and gets a new epoch. If the outcome of a write is unknown (certain is false), the producer
// also gets a new epoch, and aborts first in half of the cases, or in most if the run delays writes.
// That write may then arrive after the transaction has ended.
func (w *runningTxn) fail(err error, certain bool) {
	t := w.t
	t.m.s.w.tracef("%s gives up transaction %d: %v", t.id, w.info.number, err)
	clear(t.m.known)
	skipsAbort := 0.5
	if t.m.s.faults.lateWrite > 0 && !t.m.s.only.skips {
		skipsAbort = 0.1
	}
	if fenced(err) || !certain && t.m.s.w.chance(skipsAbort) {
		t.ready = false
		w.onDone()
		return
	}
	w.closing = !certain
	w.end(false)
}

// txnInfo describes one transaction: it reads a range of offsets from an input partition and writes
// one record for each.
type txnInfo struct {
	number         int
	input          topicref.TopicPartition
	from, upTo     int64
	outputs        int
	records        int
	attempt        *commitAttempt
	commitSent     bool // EndTxn(commit) was sent; until then no record of it may be visible
	committed      bool // a coordinator acknowledged the commit
	visibleRecords int
}

// split groups the output values by output partition.
func (d *txnInfo) split(entries []entry) map[int32][]string {
	parts := map[int32][]string{}
	for i, e := range entries {
		p := int32((d.number + i) % d.outputs)
		parts[p] = append(parts[p], fmt.Sprintf("x%d:%d:%d", d.number, d.input.Partition, e.offset))
	}
	return parts
}

// leaderOf returns a partition's leader and its log, or nil if no running node leads in the current
// epoch.
func (s *Sim) leaderOf(tp topicref.TopicPartition) (*node, *commitlog.Log) {
	in := s.incarnation(tp)
	a, ok := s.exists(in)
	for _, n := range s.nodes {
		if ok && n.up && !n.broker.failed && n.broker.logs != nil && s.leadsNow(n, in) {
			return n, n.broker.logOf(tp, a.ID)
		}
	}
	return nil, nil
}
