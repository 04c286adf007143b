package api

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/txn"
	"barnabas/internal/protocol/extension"
)

// InitProducerID, key 22, versions 0 to 5. Changes by version:
//
//	2  flexible encoding
//	3  the producer's present id and epoch (KIP-360)
//	4  PRODUCER_FENCED (before: INVALID_PRODUCER_EPOCH)
//	5  the client knows TRANSACTION_ABORTABLE (KIP-890)
//
// A producer without a transactional id gets a new id with epoch 0, whatever id it had before. A
// request with a transactional id is passed to the transaction coordinator.
func (d *Dispatcher) initProducerID(c *call, req *kmsg.InitProducerIDRequest) {
	switch {
	case req.TransactionalID != nil && !d.mayTransaction(c, kmsg.ACLOperationWrite, *req.TransactionalID):
		c.respond(initProducerIDFailed(kerr.TransactionalIDAuthorizationFailed))
	case req.TransactionalID == nil && !d.mayWriteIdempotently(c):
		c.respond(initProducerIDFailed(kerr.ClusterAuthorizationFailed))
	case (req.ProducerID == txn.NoProducerID) != (req.ProducerEpoch == txn.NoProducerEpoch):
		c.respond(initProducerIDFailed(kerr.InvalidRequest))
	case req.TransactionalID == nil:
		d.runOnWorker(c, func(ctx context.Context) { c.respond(d.nextProducerID(ctx)) })
	default:
		d.initTransactional(c, req)
	}
}

// mayWriteIdempotently requires IdempotentWrite on the cluster, or Write on any topic (KIP-679).
func (d *Dispatcher) mayWriteIdempotently(c *call) bool {
	if d.mayClusterQuietly(c, kmsg.ACLOperationIdempotentWrite) || d.deps.Authorizer.AllowsAny(*c.subject, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic) {
		return true
	}
	return d.mayCluster(c, kmsg.ACLOperationIdempotentWrite) // logs the denial
}

func (d *Dispatcher) initTransactional(c *call, req *kmsg.InitProducerIDRequest) {
	request := &txn.InitRequest{ID: *req.TransactionalID, TimeoutMs: req.TransactionTimeoutMillis}
	if req.ProducerID != txn.NoProducerID {
		request.Present = &txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
		// Without a producer id, a retry cannot be told from a new producer or from fenceProducers.
		request.From = d.txnLateCheckRequest(c, request.ID, *request.Present)
	}
	d.deps.Transactions.Init(request, func(r txn.InitResult) {
		if r.Err != nil {
			d.logUnexpected("InitProducerID", r.Err)
			c.respond(initProducerIDFailed(fencedErrorForVersion(r.Err, req.Version, 4)))
			return
		}
		if r.Producer.Epoch == 0 { // a known transactional id gets its next epoch
			c.client.Created(c.Received, extension.TransactionalIDs, request.ID)
		}
		resp := kmsg.NewPtrInitProducerIDResponse()
		resp.ProducerID, resp.ProducerEpoch = r.Producer.ID, r.Producer.Epoch
		c.respond(resp)
	})
}

// fencedErrorForVersion replaces PRODUCER_FENCED by INVALID_PRODUCER_EPOCH for versions below first
// (KIP-588).
func fencedErrorForVersion(err error, version, first int16) error {
	if version < first && errors.Is(err, kerr.ProducerFenced) {
		return kerr.InvalidProducerEpoch
	}
	return err
}

func (d *Dispatcher) nextProducerID(ctx context.Context) *kmsg.InitProducerIDResponse {
	id, err := d.deps.ProducerIDs.Next(ctx)
	if err != nil {
		d.log.WithError(err).Warn("Cannot allocate a producer id")
		return initProducerIDFailed(err)
	}
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ProducerID, resp.ProducerEpoch = id, 0
	return resp
}

func initProducerIDFailed(err error) *kmsg.InitProducerIDResponse {
	resp := kmsg.NewPtrInitProducerIDResponse()
	resp.ErrorCode, _ = errorCodeAndMessage(err)
	resp.ProducerID, resp.ProducerEpoch = txn.NoProducerID, txn.NoProducerEpoch
	return resp
}
