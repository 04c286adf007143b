package txn

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/broker/coordinator/footprint"
)

// Init is [Core.Init] on the shard of the transactional id.
func (c *Coordinator) Init(req *InitRequest, reply func(InitResult)) {
	refuse := func(err error) {
		reply(InitResult{Err: err, Producer: Producer{NoProducerID, NoProducerEpoch}})
	}
	switch {
	case req.ID == "":
		refuse(kerr.InvalidRequest)
	case req.TimeoutMs <= 0 || req.TimeoutMs > c.cfg.Core.MaxTimeoutMs:
		refuse(kerr.InvalidTransactionTimeout)
	default:
		c.Do(req.ID, func(core *Core, nowMs int64) { core.Init(nowMs, req, reply) }, refuse)
	}
}

// AddPartitions is [Core.AddPartitions] on the shard of the transactional id.
func (c *Coordinator) AddPartitions(req *PartitionsRequest, reply func(error)) {
	if req.ID == "" {
		reply(kerr.InvalidRequest)
		return
	}
	c.Do(req.ID, func(core *Core, nowMs int64) { core.AddPartitions(nowMs, req, reply) }, reply)
}

// Verify is [Core.Verify] on the shard of the transactional id.
func (c *Coordinator) Verify(req *PartitionsRequest, reply func([]error)) {
	refuse := func(err error) { reply(slices.Repeat([]error{err}, len(req.Partitions))) }
	if req.ID == "" {
		refuse(kerr.InvalidRequest)
		return
	}
	c.DoAsConfirmedLeader(req.ID, func(core *Core, _ int64) { core.Verify(req, reply) }, refuse)
}

// End is [Core.End] on the shard of the transactional id.
func (c *Coordinator) End(req *EndRequest, reply func(error)) {
	if req.ID == "" {
		reply(kerr.InvalidRequest)
		return
	}
	// Leadership is confirmed first, because error responses come from memory without an append.
	c.DoAsConfirmedLeader(req.ID, func(core *Core, nowMs int64) { core.End(nowMs, req, reply) }, reply)
}

// Describe is [Core.Describe] on the shard of the transactional id.
func (c *Coordinator) Describe(id string, reply func(Description)) {
	refuse := func(err error) { reply(Description{Err: err, ID: id}) }
	if id == "" {
		refuse(kerr.InvalidRequest)
		return
	}
	c.Do(id, func(core *Core, _ int64) {
		d := core.Describe(id)
		core.respond(func() { reply(d) })
	}, refuse)
}

// List responds with the ids coordinated here that pass the filters, sorted, or with
// COORDINATOR_LOAD_IN_PROGRESS while a partition is loading.
func (c *Coordinator) List(req *ListRequest, reply func([]Listed, error)) {
	coordinator.Collect(c.shell, func(core *Core, nowMs int64) []Listed { return core.List(nowMs, req) }, func(all []Listed, err error) {
		if err != nil {
			all = nil
		}
		slices.SortFunc(all, func(a, b Listed) int { return strings.Compare(a.ID, b.ID) })
		reply(all, err)
	})
}

// PartitionsInUse returns the partition count by which this broker assigns transactional ids.
func (c *Coordinator) PartitionsInUse() int32 { return c.shell.PartitionsInUse() }

// Misplaced returns the transactional ids that are stored in another partition than the one which they
// get among the given number.
func (c *Coordinator) Misplaced(ctx context.Context, partitions int32) ([]coordinator.Stored, error) {
	return c.shell.Misplaced(ctx, partitions, func(core *Core) iter.Seq[string] { return maps.Keys(core.ids) })
}

// Footprint returns the number and size of the transactional ids in the partitions that are loaded.
// It fails if ctx ends before all of these have responded.
func (c *Coordinator) Footprint(ctx context.Context) (total footprint.Amount, err error) {
	reply := make(chan []footprint.Amount, 1)
	coordinator.Collect(c.shell,
		func(core *Core, _ int64) []footprint.Amount { return []footprint.Amount{core.footprint()} },
		func(all []footprint.Amount, _ error) { reply <- all })
	select {
	case all := <-reply:
		for _, one := range all {
			total.Add(one, 1)
		}
		return total, nil
	case <-ctx.Done():
		return total, ctx.Err()
	}
}
