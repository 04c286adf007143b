package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
	"barnabas/zkstate/admin"
)

// txnAbortableMinVersion is the first version of Produce whose clients know
// TRANSACTION_ABORTABLE.
const txnAbortableMinVersion = 11

// The first write of a transaction to a partition waits until the transaction's
// coordinator has confirmed that it knows of the partition (KIP-890): a write that
// was delayed until after the end of its transaction would open one that never ends. The partition
// issues a verification guard beforehand, which the append presents; a marker in between
// invalidates it.

// partitionsToVerify returns the indexes of the partitions to verify: those where the transaction
// is not open yet.
func (op *produceCall) partitionsToVerify() []int {
	if op.producer == nil || !op.d.cfg.VerifyTransactions() {
		return nil
	}
	op.request.RequireVerification = true
	var first []int
	for i := range op.request.Partitions {
		p := &op.request.Partitions[i]
		if p.Err != nil || len(p.Records) < record.HeaderSize {
			continue
		}
		b := record.Batch(p.Records)
		if !b.IsTransactional() {
			continue
		}
		p.Verification, p.Err = op.d.deps.Replicas.VerifyTransaction(p.Topic, p.Partition, b.ProducerID(), b.BaseSequence(), b.ProducerEpoch())
		if p.Verification != nil {
			first = append(first, i)
		}
	}
	return first
}

// verifyWithCoordinator verifies partitions with the coordinator, sets the errors of those that are
// not in the transaction, and calls then.
func (op *produceCall) verifyWithCoordinator(first []int, then func()) {
	req := &txn.PartitionsRequest{ID: *op.request.TransactionalID, Producer: *op.producer}
	for _, i := range first {
		p := &op.request.Partitions[i]
		req.Partitions = append(req.Partitions, topicref.TopicPartition{Topic: p.Topic, Partition: p.Partition})
	}
	op.d.deps.Transactions.Confirm(req, func(errs []error) {
		for i, err := range errs {
			op.request.Partitions[first[i]].Err = op.verificationError(err)
		}
		op.d.resumed.run(then) // do not block the goroutine that completes other verifications
	})
}

// verificationError maps a failed verification to the producer's error. Retriable errors become
// NOT_ENOUGH_REPLICAS, which every producer retries without looking for another leader.
func (op *produceCall) verificationError(err error) error {
	var known *kerr.Error
	switch {
	case err == nil:
		return nil
	case !errors.As(err, &known):
		return err
	case known == kerr.TransactionAbortable && op.version < txnAbortableMinVersion, known == kerr.InvalidTxnState:
		return &admin.Error{Code: kerr.InvalidTxnState, Message: "Partition was not added to the transaction"}
	case isTransient(known):
		return &admin.Error{Code: kerr.NotEnoughReplicas,
			Message: "Unable to verify the partition has been added to the transaction. Underlying error: " + known.Message}
	}
	return err
}

// isTransient reports whether a coordinator's error is transient.
func isTransient(err *kerr.Error) bool {
	switch err {
	case kerr.ConcurrentTransactions, kerr.NetworkException, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator:
		return true
	}
	return false
}
