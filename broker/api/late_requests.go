package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/senders"
	"barnabas/broker/txn"
)

// lateRequestTableSize is the number of entries in the table that detects late requests. They take
// 1 MiB.
const lateRequestTableSize = 1 << 16

// lateCheckRequest describes a request to package senders, which detects requests that arrive late
// on a client's older connection. Only authorized requests may be checked, or any client could get
// other clients' connections closed.
func (d *Dispatcher) lateCheckRequest(c *call, sender senders.Sender, stream senders.Stream) *senders.Request {
	return &senders.Request{Table: d.senders, Sender: sender, Stream: stream, Conn: c.Conn.ID, Accepted: c.Conn.Accepted, Refused: &c.refusedAsLate}
}

// txnLateCheckRequest is lateCheckRequest for a request to a transaction coordinator.
func (d *Dispatcher) txnLateCheckRequest(c *call, id string, p txn.Producer) *senders.Request {
	r := d.lateCheckRequest(c, senders.Producer(id, p.ID, p.Epoch), senders.Transaction)
	r.LeaderSince = func() time.Time { return d.leaderSince(transactionsTopic, d.deps.Transactions.PartitionFor(id)) }
	return r
}

// groupLateCheckRequest is lateCheckRequest for a request to a group coordinator.
func (d *Dispatcher) groupLateCheckRequest(c *call, group string, sender senders.Sender, stream senders.Stream) *senders.Request {
	r := d.lateCheckRequest(c, sender, stream)
	r.LeaderSince = func() time.Time { return d.leaderSince(offsetsTopic, d.deps.Groups.PartitionFor(group)) }
	return r
}

func (d *Dispatcher) leaderSince(topic string, partition int32) time.Time {
	if p := d.deps.Replicas.Partition(topic, partition); p != nil {
		return p.LeaderSince()
	}
	return time.Time{}
}

// refuseIfLate fails the partitions of a transactional Produce request that is late, with an error
// that every producer retries. A leader change alone does not make a request late: sequence numbers
// already detect a retry that another leader appended.
func (op *produceCall) refuseIfLate() {
	sender := senders.Producer(*op.request.TransactionalID, op.producer.ID, op.producer.Epoch)
	if !op.d.lateCheckRequest(op.call, sender, senders.Records).Late() {
		return
	}
	for i := range op.request.Partitions {
		if p := &op.request.Partitions[i]; p.Err == nil {
			p.Err = kerr.NotEnoughReplicas
		}
	}
}
