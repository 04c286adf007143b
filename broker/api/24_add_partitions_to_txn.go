package api

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/txn"
	"barnabas/internal/base/topicref"
)

// AddPartitionsToTxn, key 24, versions 0 to 5. Changes by version:
//
//	2  PRODUCER_FENCED (before: INVALID_PRODUCER_EPOCH)
//	3  flexible encoding
//	4  from other brokers: several transactions, and verify-only requests (KIP-890)
//	5  the client knows TRANSACTION_ABORTABLE (KIP-890)
//
// If one partition does not exist, no partition is added, and the others get
// OPERATION_NOT_ATTEMPTED.
func (d *Dispatcher) addPartitionsToTxn(c *call, req *kmsg.AddPartitionsToTxnRequest) {
	if req.Version < 4 {
		d.addPartitionsOfClient(c, req)
		return
	}
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if !d.mayCluster(c, kmsg.ACLOperationClusterAction) {
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		c.respond(resp)
		return
	}
	if len(req.Transactions) == 0 {
		c.respond(resp)
		return
	}
	var mu sync.Mutex
	left := len(req.Transactions)
	for i := range req.Transactions {
		t := &req.Transactions[i]
		request := &txn.PartitionsRequest{ID: t.TransactionalID, Producer: txn.Producer{ID: t.ProducerID, Epoch: t.ProducerEpoch}}
		requested := make([]kmsg.AddPartitionsToTxnRequestTopic, len(t.Topics))
		for j := range t.Topics {
			requested[j] = kmsg.AddPartitionsToTxnRequestTopic(t.Topics[j])
		}
		request.Partitions = allPartitions(requested)
		d.addPartitions(request, requested, make([]error, len(request.Partitions)), t.VerifyOnly, func(row kmsg.AddPartitionsToTxnResponseTransaction) {
			mu.Lock()
			resp.Transactions = append(resp.Transactions, row)
			left--
			last := left == 0
			mu.Unlock()
			if last {
				c.respond(resp)
			}
		})
	}
}

func (d *Dispatcher) addPartitionsOfClient(c *call, req *kmsg.AddPartitionsToTxnRequest) {
	request := &txn.PartitionsRequest{ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}}
	request.Partitions = allPartitions(req.Topics)
	response := func(row kmsg.AddPartitionsToTxnResponseTransaction) {
		resp := kmsg.NewPtrAddPartitionsToTxnResponse()
		for _, t := range row.Topics {
			topic := kmsg.NewAddPartitionsToTxnResponseTopic()
			topic.Topic = t.Topic
			for _, p := range t.Partitions {
				if p.ErrorCode == kerr.ProducerFenced.Code {
					p.ErrorCode, _ = errorCodeAndMessage(fencedErrorForVersion(kerr.ProducerFenced, req.Version, 2))
				}
				topic.Partitions = append(topic.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
			}
			resp.Topics = append(resp.Topics, topic)
		}
		c.respond(resp)
	}
	if !d.mayTransaction(c, kmsg.ACLOperationWrite, request.ID) {
		response(uniformTransactionRow(request.ID, req.Topics, kerr.TransactionalIDAuthorizationFailed))
		return
	}
	errs := make([]error, len(request.Partitions))
	permissions := d.topicPermissions(c, kmsg.ACLOperationWrite)
	for i, tp := range request.Partitions {
		if d.deps.Authorizer != nil && topicref.OfCoordinator(tp.Topic) || !permissions.allow(tp.Topic) {
			errs[i] = kerr.TopicAuthorizationFailed
		}
	}
	request.From = d.txnLateCheckRequest(c, request.ID, request.Producer)
	d.addPartitions(request, req.Topics, errs, false, response)
}

// addPartitions adds partitions to a transaction, or verifies that they are in it, and passes the
// result to done. If errs has an error for any partition, none is added. If the whole transaction
// fails, the result repeats the request's entries, including duplicate and empty ones. Otherwise it
// lists each partition once.
func (d *Dispatcher) addPartitions(request *txn.PartitionsRequest, requested []kmsg.AddPartitionsToTxnRequestTopic,
	errs []error, verifyOnly bool, done func(kmsg.AddPartitionsToTxnResponseTransaction)) {
	refused := false
	snapshot := d.deps.Metadata.Load()
	for i, tp := range request.Partitions {
		switch {
		case errs[i] != nil:
			refused = true
		case snapshot.Partition(tp.Topic, tp.Partition) == nil:
			errs[i], refused = kerr.UnknownTopicOrPartition, true
		default:
			errs[i] = kerr.OperationNotAttempted
		}
	}
	switch {
	case refused:
		done(transactionRow(request, errs))
	case verifyOnly:
		d.deps.Transactions.Verify(request, func(errs []error) { done(transactionRow(request, errs)) })
	default:
		d.deps.Transactions.AddPartitions(request, func(err error) {
			d.logUnexpected("AddPartitionsToTxn", err)
			done(uniformTransactionRow(request.ID, requested, err))
		})
	}
}

func allPartitions(topics []kmsg.AddPartitionsToTxnRequestTopic) []topicref.TopicPartition {
	var list []topicref.TopicPartition
	for i := range topics {
		list = appendPartitions(list, topics[i].Topic, topics[i].Partitions)
	}
	return list
}

func appendPartitions(list []topicref.TopicPartition, topic string, partitions []int32) []topicref.TopicPartition {
	for _, p := range partitions {
		list = append(list, topicref.TopicPartition{Topic: topic, Partition: p})
	}
	return list
}

// uniformTransactionRow returns a transaction's result with the same error for every entry of the
// request.
func uniformTransactionRow(id string, requested []kmsg.AddPartitionsToTxnRequestTopic, err error) kmsg.AddPartitionsToTxnResponseTransaction {
	row := kmsg.NewAddPartitionsToTxnResponseTransaction()
	row.TransactionalID = id
	for i := range requested {
		t := kmsg.NewAddPartitionsToTxnResponseTransactionTopic()
		t.Topic = requested[i].Topic
		for _, partition := range requested[i].Partitions {
			p := kmsg.NewAddPartitionsToTxnResponseTransactionTopicPartition()
			p.Partition = partition
			p.ErrorCode, _ = errorCodeAndMessage(err)
			t.Partitions = append(t.Partitions, p)
		}
		row.Topics = append(row.Topics, t)
	}
	return row
}

// transactionRow returns a transaction's result with one entry for each distinct partition.
func transactionRow(request *txn.PartitionsRequest, errs []error) kmsg.AddPartitionsToTxnResponseTransaction {
	row := kmsg.NewAddPartitionsToTxnResponseTransaction()
	row.TransactionalID = request.ID
	at := map[string]int{}
	seen := map[topicref.TopicPartition]bool{}
	for i, tp := range request.Partitions {
		if seen[tp] {
			continue
		}
		seen[tp] = true
		j, known := at[tp.Topic]
		if !known {
			j = len(row.Topics)
			at[tp.Topic] = j
			t := kmsg.NewAddPartitionsToTxnResponseTransactionTopic()
			t.Topic = tp.Topic
			row.Topics = append(row.Topics, t)
		}
		p := kmsg.NewAddPartitionsToTxnResponseTransactionTopicPartition()
		p.Partition = tp.Partition
		p.ErrorCode, _ = errorCodeAndMessage(errs[i])
		row.Topics[j].Partitions = append(row.Topics[j].Partitions, p)
	}
	return row
}
