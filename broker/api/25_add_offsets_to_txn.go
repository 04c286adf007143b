package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
)

// AddOffsetsToTxn, key 25, versions 0 to 4. Changes by version:
//
//	2  PRODUCER_FENCED (before: INVALID_PRODUCER_EPOCH)
//	3  flexible encoding
//	4  the client knows TRANSACTION_ABORTABLE (KIP-890)
//
// The request adds the partition of __consumer_offsets that stores the group's offsets to the
// transaction.
func (d *Dispatcher) addOffsetsToTxn(c *call, req *kmsg.AddOffsetsToTxnRequest) {
	if err := d.addOffsetsRefused(c, req); err != nil {
		resp := kmsg.NewPtrAddOffsetsToTxnResponse()
		resp.ErrorCode, _ = errorCodeAndMessage(err)
		c.respond(resp)
		return
	}
	request := &txn.PartitionsRequest{
		ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
		Partitions: []topicref.TopicPartition{{Topic: offsetsTopic, Partition: d.deps.Groups.PartitionFor(req.Group)}},
	}
	request.From = d.txnLateCheckRequest(c, request.ID, request.Producer)
	d.deps.Transactions.AddPartitions(request, func(err error) {
		d.logUnexpected("AddOffsetsToTxn", err)
		resp := kmsg.NewPtrAddOffsetsToTxnResponse()
		resp.ErrorCode, _ = errorCodeAndMessage(fencedErrorForVersion(err, req.Version, 2))
		c.respond(resp)
	})
}

func (d *Dispatcher) addOffsetsRefused(c *call, req *kmsg.AddOffsetsToTxnRequest) error {
	switch {
	case !d.mayTransaction(c, kmsg.ACLOperationWrite, req.TransactionalID):
		return kerr.TransactionalIDAuthorizationFailed
	case !d.mayGroup(c, kmsg.ACLOperationRead, req.Group):
		return kerr.GroupAuthorizationFailed
	}
	return nil
}
