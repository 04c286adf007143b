package txn

import "github.com/twmb/franz-go/pkg/kerr"

// AddPartitions makes partitions part of a producer's transaction, and begins one
// if there is none.
//
// Errors: INVALID_REQUEST for the empty id, INVALID_PRODUCER_ID_MAPPING, PRODUCER_FENCED,
// CONCURRENT_TRANSACTIONS while the last transaction is not completed, and the errors of the
// append.
func (c *Core) AddPartitions(nowMs int64, req *PartitionsRequest, reply func(error)) {
	t, err := c.lookup(req.ID, req.Producer)
	switch {
	case err != nil:
	case req.From.Late():
		err = kerr.NotCoordinator
	case t.next != nil || t.current.state.decided():
		err = kerr.ConcurrentTransactions
	// Append even if the transaction already has all the partitions. A coordinator that was
	// replaced without noticing may have them from an earlier transaction, and its append fails.
	default:
		next := t.current
		next.state, next.partitions, next.updateMs = Ongoing, t.current.with(req.Partitions), c.cfg.Clock.Stamp(nowMs)
		if t.current.state != Ongoing {
			next.startMs, t.openedMs = nowMs, nowMs
		}
		c.writeStatus(t, next, func(_ int64, err error) { c.respond(func() { reply(err) }) })
		return
	}
	c.respond(func() { reply(err) })
}

// Verify reports for each partition whether it is part of the producer's transaction (KIP-890):
// TRANSACTION_ABORTABLE if it is not.
func (c *Core) Verify(req *PartitionsRequest, reply func([]error)) {
	errs := make([]error, len(req.Partitions))
	t, err := c.lookup(req.ID, req.Producer)
	if err == nil && t.current.state.decided() {
		err = kerr.ConcurrentTransactions
	}
	for i, tp := range req.Partitions {
		switch {
		case err != nil:
			errs[i] = err
		case !t.current.has(tp):
			errs[i] = kerr.TransactionAbortable
		}
	}
	c.respond(func() { reply(errs) })
}

// lookup returns an id's transaction if the producer id and epoch are current.
func (c *Core) lookup(id string, p Producer) (*transaction, error) {
	if id == "" {
		return nil, kerr.InvalidRequest
	}
	t := c.ids[id]
	switch {
	case t == nil, t.current.producer.ID != p.ID:
		return nil, kerr.InvalidProducerIDMapping
	case t.current.producer.Epoch != p.Epoch:
		return nil, kerr.ProducerFenced
	}
	return t, nil
}
