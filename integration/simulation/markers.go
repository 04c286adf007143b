package simulation

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/api"
	"barnabas/broker/group"
	"barnabas/broker/partition"
	"barnabas/broker/senders"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// This file models the requests between transaction coordinators and partition leaders.

// sendMarker sends a transaction marker to the leaders of its partitions, according to this
// broker's metadata.
func (s *shard) sendMarker(m *txn.Marker) {
	n := s.b.n
	parts := map[int32]*txn.Marker{}
	report := func(part *txn.Marker, err error) {
		n.later(0, func() {
			if !s.deposed {
				s.applyEvent(func(nowMs int64) {
					s.driver.(*txnDriver).Marked(nowMs, part, slices.Repeat([]error{err}, len(part.Partitions)))
				})
			}
		})
	}
	for _, tp := range m.Partitions {
		known, exists := s.b.metadata[tp]
		part := *m
		part.Partitions = []topicref.TopicPartition{tp}
		_, inZooKeeper := n.s.exists(n.s.incarnation(tp))
		switch {
		case !exists && !inZooKeeper:
			report(&part, txn.ErrNoPartition)
		case known.Leader <= 0:
			report(&part, kerr.LeaderNotAvailable)
		case parts[known.Leader] == nil:
			parts[known.Leader] = &part
		default:
			parts[known.Leader].Partitions = append(parts[known.Leader].Partitions, tp)
		}
	}
	for _, id := range sortedKeys(parts) {
		part := parts[id]
		n.s.Done.Markers++
		callOnConnection(n, n.s.nodes[id-1], controlTimeout, func(target *node, c *connection, respond func([]error)) {
			sent := *part
			sent.From = c.requestOrigin(senders.Coordinator(m.Producer.ID, m.CoordinatorEpoch), senders.Markers)
			target.broker.writeMarker(&sent, respond)
		}, func(errs []error) {
			switch {
			case s.deposed:
				return
			case errs == nil && n.s.hasPlantedBug("markers are sent once"):
				errs = make([]error, len(part.Partitions))
			case errs == nil:
				errs = slices.Repeat([]error{kerr.NetworkException}, len(part.Partitions))
			}
			s.applyEvent(func(nowMs int64) { s.driver.(*txnDriver).Marked(nowMs, part, errs) })
		})
	}
}

// callOnConnection sends a request over a connection that is closed when the response is late. The
// request never arrives twice, and arrives after the close only in a run with late requests.
func callOnConnection[R any](n, target *node, timeout time.Duration, do func(*node, *connection, func(R)), onResponse func(R)) {
	processID, over, responded := n.processID, false, false
	finish := func(r R) {
		if !over && n.processID == processID {
			over = true
			onResponse(r)
		}
	}
	c := n.broker.toBrokers.to(target)
	n.s.deliverBetweenNodes(n, target, c.maybeDelayPastTimeout(timeout, func() {
		if !responded && (c != nil || !over && n.processID == processID) {
			responded = true
			do(target, c, func(r R) { n.s.deliverBetweenNodes(target, n, func() { finish(r) }) })
		}
	}))
	n.later(timeout, func() {
		if !over {
			c.close()
		}
		var none R
		finish(none)
	})
}

// writeMarker appends a transaction marker to partitions that this broker leads, and responds once
// the marker is committed in all of them.
func (b *broker) writeMarker(m *txn.Marker, respond func([]error)) {
	if b.epoch == 0 || b.logs == nil || b.failed {
		return
	}
	errs, appends := make([]error, len(m.Partitions)), api.MarkerAppends(m)
	left := len(appends)
	for _, indexes := range appends {
		b.appendMarker(m, indexes, errs, func() {
			left--
			if left == 0 {
				respond(errs)
			}
		})
	}
	b.afterStep()
}

func (b *broker) appendMarker(m *txn.Marker, indexes []int, errs []error, done func()) {
	kind := record.Abort
	if m.Commit {
		kind = record.Commit
	}
	end := record.EndTxnMarker{Type: kind, CoordinatorEpoch: m.CoordinatorEpoch}
	req := &partition.ProduceRequest{Acks: -1, Timeout: noTimeout, Version: 3, Origin: commitlog.Coordinator, From: m.From}
	for _, i := range indexes {
		tp := m.Partitions[i]
		p := partition.ProducePartition{Topic: tp.Topic, Partition: tp.Partition}
		if b.replicas.Partition(tp.Topic, tp.Partition) == nil {
			p.Err = kerr.UnknownTopicOrPartition
		} else {
			p.Records = record.NewEndTxnBatch(end, m.Producer.ID, m.Producer.Epoch, b.clock.Timestamp(b.n.clock().UnixMilli()))
		}
		req.Partitions = append(req.Partitions, p)
	}
	processID := b.n.processID
	b.replicas.Produce(req, func(written []partition.ProduceResult) {
		for i := range written {
			errs[indexes[i]] = written[i].Err
		}
		b.n.later(0, func() {
			if b.n.processID != processID || b.failed {
				return
			}
			for i := range written {
				if written[i].Err == nil && written[i].Topic == offsetsTopic {
					b.coordinators.endTransaction(written[i].Partition, m.Producer.ID, m.Commit)
				}
			}
			done()
		})
	})
}

// verifiesTransactions reports whether a transaction's first write to a partition is verified with
// its coordinator (KIP-890).
func (s *Sim) verifiesTransactions() bool {
	return !s.hasPlantedBug("late writes of a transaction are not noticed")
}

// verifyPartitionInTxn asks the transaction coordinator, according to this broker's metadata,
// whether a partition is part of the producer's transaction.
func (b *broker) verifyPartitionInTxn(id string, p txn.Producer, tp topicref.TopicPartition, onResponse func(error)) {
	req := &txn.PartitionsRequest{ID: id, Producer: p, Partitions: []topicref.TopicPartition{tp}}
	known, exists := b.metadata[coordinatorPartition(transactionTopic, id)]
	if !exists || known.Leader <= 0 {
		onResponse(kerr.CoordinatorNotAvailable)
		return
	}
	call(b.n, b.n.s.nodes[known.Leader-1], controlTimeout, func(target *node, respond func([]error)) {
		if target.broker.epoch == 0 || target.broker.logs == nil || target.broker.failed {
			return
		}
		target.broker.coordinators.atTxnCoordinator(id, func(core *txn.Core, _ int64) { core.Verify(req, respond) }, func(err error) { respond([]error{err}) })
	}, func(errs []error) {
		switch {
		case errs == nil:
			onResponse(kerr.NetworkException)
		case errors.Is(errs[0], kerr.ProducerFenced):
			onResponse(kerr.InvalidProducerEpoch)
		default:
			onResponse(errs[0])
		}
	})
}

// produceInTransaction handles a transactional Produce request. The first write waits until the
// coordinator has verified the partition.
func (b *broker) produceInTransaction(id string, p txn.Producer, sequence int32, in partition.ProducePartition,
	from *senders.Request, reply func(partition.ProduceResult)) {
	req := &partition.ProduceRequest{Acks: -1, Timeout: noTimeout, TransactionalID: &id, Version: 11,
		Origin: commitlog.Client, RequireVerification: b.n.s.verifiesTransactions()}
	if from.Late() {
		reply(partition.ProduceResult{Err: kerr.NotEnoughReplicas})
		return
	}
	write := func(in partition.ProducePartition) {
		if in.Err == nil && from.Late() {
			in.Err = kerr.NotEnoughReplicas
		}
		req.Partitions = []partition.ProducePartition{in}
		b.replicas.Produce(req, func(rs []partition.ProduceResult) { reply(rs[0]) })
		b.afterStep()
	}
	if b.n.s.verifiesTransactions() {
		guard, err := b.replicas.VerifyTransaction(in.Topic, in.Partition, p.ID, sequence, p.Epoch)
		if err != nil || guard != nil {
			in.Err, in.Verification = err, guard
			if err == nil {
				b.verifyPartitionInTxn(id, p, topicref.TopicPartition{Topic: in.Topic, Partition: in.Partition}, func(err error) {
					in.Err = err
					if !b.failed {
						write(in)
					}
				})
				return
			}
		}
	}
	write(in)
}

// commitInTransaction handles a TxnOffsetCommit request.
func (b *broker) commitInTransaction(id string, req *group.CommitRequest, reply func(error)) {
	commit := func() {
		b.coordinators.atGroupCoordinator(req.Group, func(core *group.Core, nowMs int64) {
			core.Commit(nowMs, req, func(r group.CommitResult) { reply(errors.Join(r.Errs...)) })
		}, reply)
	}
	if !b.n.s.verifiesTransactions() {
		commit()
		return
	}
	tp := coordinatorPartition(offsetsTopic, req.Group)
	guard, err := b.replicas.VerifyTransaction(tp.Topic, tp.Partition, req.Producer.ID, record.NoSequence, req.Producer.Epoch)
	switch {
	case err != nil:
		reply(err)
	case guard == nil:
		commit()
	default:
		req.Producer.Guard = guard
		b.verifyPartitionInTxn(id, txn.Producer{ID: req.Producer.ID, Epoch: req.Producer.Epoch}, tp, func(err error) {
			if err != nil {
				reply(err)
			} else if !b.failed {
				commit()
			}
		})
	}
}
