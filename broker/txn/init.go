package txn

import (
	"github.com/twmb/franz-go/pkg/kerr"
)

// Init gives a transactional id its producer id and the next epoch. An open transaction is aborted
// first; the producer gets CONCURRENT_TRANSACTIONS and retries until that is done.
//
// Errors: INVALID_REQUEST for the empty id, INVALID_TRANSACTION_TIMEOUT, CONCURRENT_TRANSACTIONS,
// PRODUCER_FENCED if another producer has initialised the id since the sender did, and the errors
// of the append.
func (c *Core) Init(nowMs int64, req *InitRequest, reply func(InitResult)) {
	c.init(nowMs, req, NoProducerID, reply)
}

// Identified resumes an InitProducerID request once its new producer id is allocated, or the
// allocation has failed.
func (c *Core) Identified(nowMs int64, w *Wanted, id int64, err error) {
	switch {
	case c.unloaded:
		c.failInit(w.reply, kerr.NotCoordinator)
	case err != nil:
		c.failInit(w.reply, err)
	default:
		c.init(nowMs, w.req, id, w.reply)
	}
}

func (c *Core) failInit(reply func(InitResult), err error) {
	c.respond(func() { reply(InitResult{Err: err, Producer: Producer{NoProducerID, NoProducerEpoch}}) })
}

// init implements Init. fresh is a newly allocated producer id, or NoProducerID on the first call.
func (c *Core) init(nowMs int64, req *InitRequest, fresh int64, reply func(InitResult)) {
	switch {
	case req.ID == "":
		c.failInit(reply, kerr.InvalidRequest)
		return
	case req.TimeoutMs <= 0 || req.TimeoutMs > c.cfg.MaxTimeoutMs:
		c.failInit(reply, kerr.InvalidTransactionTimeout)
		return
	case req.From.Late():
		c.failInit(reply, kerr.NotCoordinator)
		return
	}
	t := c.ids[req.ID]
	if t == nil {
		if fresh == NoProducerID {
			c.out.Wanted = append(c.out.Wanted, &Wanted{req, reply})
			return
		}
		t = &transaction{id: req.ID, current: status{
			producer: Producer{fresh, NoProducerEpoch}, previousProducer: Producer{NoProducerID, NoProducerEpoch},
			timeoutMs: req.TimeoutMs, state: Empty, startMs: NoTime, updateMs: c.cfg.Clock.Stamp(nowMs),
		}}
		c.ids[t.id] = t
		c.idBytes += int64(len(t.id))
	}
	switch {
	case t.next != nil || t.current.state.decided():
		c.failInit(reply, kerr.ConcurrentTransactions)
	case req.Present != nil && !t.mayBumpEpoch(*req.Present):
		c.failInit(reply, kerr.ProducerFenced)
	case t.current.state == Ongoing:
		c.fence(nowMs, t, func(err error) {
			if err == nil {
				err = kerr.ConcurrentTransactions
			}
			c.failInit(reply, err)
		})
	case t.needsNewProducerID(req) && fresh == NoProducerID:
		c.out.Wanted = append(c.out.Wanted, &Wanted{req, reply})
	default:
		c.bumpEpoch(nowMs, t, req, fresh, reply)
	}
}

func (c *Core) bumpEpoch(nowMs int64, t *transaction, req *InitRequest, fresh int64, reply func(InitResult)) {
	next, err := t.withNextEpoch(c.cfg.Clock.Stamp(nowMs), req, fresh)
	if err != nil {
		c.failInit(reply, err)
		return
	}
	c.writeStatus(t, next, func(_ int64, err error) {
		if err != nil {
			c.failInit(reply, err)
			return
		}
		c.respond(func() { reply(InitResult{Producer: next.producer}) })
	})
}
