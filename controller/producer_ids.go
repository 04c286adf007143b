package controller

import (
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate"
)

// allocateProducerIDs handles AllocateProducerIds (api 67). It takes the next block of ids by
// compare-and-set on the znode, because brokers with an older inter.broker.protocol.version write
// that znode themselves. If the outcome of a write is unknown, its block may be skipped, but is
// never allocated twice.
func (c *Core) allocateProducerIDs(id uint64, req *kmsg.AllocateProducerIDsRequest) error {
	switch b := c.cluster.brokers[req.BrokerID]; {
	case b == nil:
		c.respond(id, errorResponse(req, kerr.BrokerIDNotRegistered))
		return nil
	case b.epoch != req.BrokerEpoch:
		c.respond(id, errorResponse(req, kerr.StaleBrokerEpoch))
		return nil
	}
	for {
		block, write, err := c.nextProducerIDs(req.BrokerID)
		if err != nil {
			return err
		}
		results, err := c.awaitZKBatch(ZKBatch{Ops: []zkstate.Op{write}, Fence: c.zk.Fence})
		switch {
		case err != nil:
			return err
		case results[0].Err == nil:
			resp := req.ResponseKind().(*kmsg.AllocateProducerIDsResponse)
			resp.ProducerIDStart, resp.ProducerIDLen = block.First, zkstate.ProducerIDBlockSize
			c.respond(id, resp)
			return nil
		case errors.Is(results[0].Err, zkstate.ErrBadVersion), errors.Is(results[0].Err, zkstate.ErrNodeExists),
			errors.Is(results[0].Err, zkstate.ErrNoNode), errors.Is(results[0].Err, zkstate.ErrConnectionLoss):
		default:
			return results[0].Err
		}
	}
}

// nextProducerIDs reads the last allocated block, and returns the next block with the write that
// allocates it.
func (c *Core) nextProducerIDs(broker int32) (zkstate.ProducerIDBlock, zkstate.Op, error) {
	next := zkstate.ProducerIDBlock{Broker: broker, First: 0, Last: zkstate.ProducerIDBlockSize - 1}
	results, err := c.zk.Read(zkstate.Get(zkstate.ProducerIDBlockPath))
	if err != nil {
		return next, zkstate.Op{}, err
	}
	switch r := results[0]; {
	case errors.Is(r.Err, zkstate.ErrNoNode):
		return next, zkstate.Create(zkstate.ProducerIDBlockPath, next.Encode()), nil
	case r.Err != nil:
		return next, zkstate.Op{}, r.Err
	// The znode can exist without data: a starting broker creates it empty.
	case len(r.Data) > 0:
		last, err := zkstate.DecodeProducerIDBlock(r.Data)
		if err != nil {
			return next, zkstate.Op{}, err
		}
		if last.Last > math.MaxInt64-zkstate.ProducerIDBlockSize {
			return next, zkstate.Op{}, zkstate.ErrProducerIDsExhausted
		}
		next.First, next.Last = last.Last+1, last.Last+zkstate.ProducerIDBlockSize
	}
	return next, zkstate.Set(zkstate.ProducerIDBlockPath, next.Encode(), results[0].Stat.Version), nil
}
