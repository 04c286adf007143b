package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/group"
	"barnabas/broker/senders"
	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// TxnOffsetCommit, key 28, versions 0 to 4. Changes by version:
//
//	2  leader epochs; COORDINATOR_LOAD_IN_PROGRESS (before: COORDINATOR_NOT_AVAILABLE)
//	3  flexible encoding; generation, member id and group instance id (KIP-447)
//	4  the client knows TRANSACTION_ABORTABLE (KIP-890)
//
// The offsets take effect when the transaction commits. A transaction's first offsets are written
// only after its coordinator has confirmed that their partition of __consumer_offsets is in the
// transaction (KIP-890).
func (d *Dispatcher) txnOffsetCommit(c *call, req *kmsg.TxnOffsetCommitRequest) {
	resp := kmsg.NewPtrTxnOffsetCommitResponse()
	rows := &txnOffsetRows{resp: resp, version: req.Version, at: map[string]int{}}
	producer := &group.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	request := &group.CommitRequest{Group: req.Group, Generation: group.NoGeneration, Producer: producer}
	if req.Version >= 3 {
		request.Generation, request.MemberID, request.InstanceID = req.Generation, req.MemberID, req.InstanceID
	}
	snapshot := d.deps.Metadata.Load()
	mayTransaction := d.mayTransaction(c, kmsg.ACLOperationWrite, req.TransactionalID)
	mayGroup := mayTransaction && d.mayGroup(c, kmsg.ACLOperationRead, req.Group)
	permissions := d.topicPermissions(c, kmsg.ACLOperationRead)
	for i := range req.Topics {
		t := &req.Topics[i]
		if topicRefused(mayGroup, &permissions, snapshot, t.Topic) {
			rows.topic(t.Topic) // the topic is in the response even without partitions
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			tp := topicref.TopicPartition{Topic: t.Topic, Partition: p.Partition}
			if !mayTransaction {
				rows.add(tp, kerr.TransactionalIDAuthorizationFailed)
				continue
			}
			if err := commitRejectionError(mayGroup, &permissions, snapshot, tp); err != nil {
				rows.add(tp, err)
				continue
			}
			epoch := int32(-1)
			if req.Version >= 2 {
				epoch = p.LeaderEpoch
			}
			request.Offsets = append(request.Offsets, group.Commit{
				TopicPartition: tp, Offset: p.Offset, LeaderEpoch: epoch, Metadata: stringOrEmpty(p.Metadata), TimeMs: group.NoTime, RetentionMs: group.NoTime,
			})
		}
	}
	request.Offsets = lastCommitPerPartition(request.Offsets)
	if len(request.Offsets) == 0 {
		c.respond(resp)
		return
	}
	request.From = d.groupLateCheckRequest(c, req.Group, senders.Producer(req.TransactionalID, producer.ID, producer.Epoch), senders.TxnOffsets)
	request.Created = c.groupCounter(req.Group)
	d.verifyOffsetsTransaction(req, request, func(err error) {
		if err != nil {
			for i := range request.Offsets {
				rows.add(request.Offsets[i].TopicPartition, err)
			}
			c.respond(resp)
			return
		}
		d.deps.Groups.Commit(request, func(r group.CommitResult) {
			for i, err := range r.Errs {
				d.logUnexpected("TxnOffsetCommit", err)
				rows.add(request.Offsets[i].TopicPartition, err)
			}
			c.respond(resp)
		})
	})
}

// verifyOffsetsTransaction verifies a transaction with its coordinator before its first offsets are
// written, and stores the partition's verification guard in commit.Producer.
func (d *Dispatcher) verifyOffsetsTransaction(req *kmsg.TxnOffsetCommitRequest, commit *group.CommitRequest, done func(error)) {
	producer := commit.Producer
	// Late also records the request's connection. It is called before the verification, so that a
	// retry is recorded even if its verification fails.
	if commit.From.Late() {
		done(kerr.NotCoordinator)
		return
	}
	if !d.cfg.VerifyTransactions() || req.Group == "" {
		done(nil)
		return
	}
	p := d.deps.Groups.PartitionFor(req.Group)
	guard, err := d.deps.Replicas.VerifyTransaction(offsetsTopic, p, producer.ID, record.NoSequence, producer.Epoch)
	if err != nil || guard == nil {
		done(offsetsVerificationError(err, req.Version))
		return
	}
	producer.Guard = guard
	request := &txn.PartitionsRequest{
		ID: req.TransactionalID, Producer: txn.Producer{ID: producer.ID, Epoch: producer.Epoch},
		Partitions: []topicref.TopicPartition{{Topic: offsetsTopic, Partition: p}},
	}
	d.deps.Transactions.Confirm(request, func(errs []error) { done(offsetsVerificationError(errs[0], req.Version)) })
}

// offsetsVerificationError maps a failed transaction verification to the error for the client.
// NETWORK_EXCEPTION refers to the connection between two brokers, so it becomes
// COORDINATOR_LOAD_IN_PROGRESS, which clients retry at the same coordinator.
func offsetsVerificationError(err error, version int16) error {
	switch {
	case errors.Is(err, kerr.NetworkException):
		return kerr.CoordinatorLoadInProgress
	case errors.Is(err, kerr.TransactionAbortable) && version < 4:
		return kerr.InvalidTxnState
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return kerr.CoordinatorNotAvailable
	case errors.Is(err, kerr.NotLeaderForPartition), errors.Is(err, kerr.KafkaStorageError):
		return kerr.NotCoordinator
	}
	return err
}

// txnOffsetRows adds partition results to a response, grouped by topic.
type txnOffsetRows struct {
	resp    *kmsg.TxnOffsetCommitResponse
	version int16
	at      map[string]int
}

// topic returns the index of a topic in the response, and adds the topic if it is missing.
func (r *txnOffsetRows) topic(name string) int {
	i, known := r.at[name]
	if !known {
		i = len(r.resp.Topics)
		r.at[name] = i
		t := kmsg.NewTxnOffsetCommitResponseTopic()
		t.Topic = name
		r.resp.Topics = append(r.resp.Topics, t)
	}
	return i
}

func (r *txnOffsetRows) add(tp topicref.TopicPartition, err error) {
	i := r.topic(tp.Topic)
	if r.version < 2 && errors.Is(err, kerr.CoordinatorLoadInProgress) {
		// COORDINATOR_LOAD_IN_PROGRESS crashes old clients (KAFKA-7296)
		err = kerr.CoordinatorNotAvailable
	}
	p := kmsg.NewTxnOffsetCommitResponseTopicPartition()
	p.Partition = tp.Partition
	p.ErrorCode, _ = errorCodeAndMessage(err)
	r.resp.Topics[i].Partitions = append(r.resp.Topics[i].Partitions, p)
}
