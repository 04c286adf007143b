package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/protocol/sharestate"
)

// ShareHeartbeat handles a heartbeat of a share group. Share groups have to be enabled, as for the
// other methods in this file.
func (c *Coordinator) ShareHeartbeat(req *consumergroup.Request, reply func(consumergroup.Response)) {
	refuse := func(err error) { reply(consumergroup.Response{Err: err}) }
	if err := req.Validate(&c.cfg.Core.Share.Config); err != nil {
		refuse(err)
		return
	}
	c.Do(req.Group, func(core *Core, nowMs int64) {
		before := core.extentOf(req.Group)
		core.shareHeartbeat(nowMs, req, reply)
		core.reportCreations(req.Group, before, req.Created)
	}, refuse)
}

func (c *Coordinator) withShareGroup(name string, create bool, f func(core *Core, nowMs int64, g *group), refuse func(error)) {
	if name == "" {
		refuse(kerr.InvalidGroupID)
		return
	}
	c.DoAsConfirmedLeader(name, func(core *Core, nowMs int64) {
		if g, err := core.shareGroup(nowMs, name, create); err != nil {
			refuse(err)
		} else {
			f(core, nowMs, g)
		}
	}, refuse)
}

// ShareDescribe describes a share group; any other is GROUP_ID_NOT_FOUND.
func (c *Coordinator) ShareDescribe(name string, reply func(consumergroup.Description, error)) {
	c.withShareGroup(name, false, func(core *Core, _ int64, g *group) {
		d := g.consumer.Describe()
		core.queueReply(func() { reply(d, nil) })
	}, func(err error) { reply(consumergroup.Description{}, err) })
}

// ResetShareOffsets sets start offsets of a share group without members, and creates it if needed.
func (c *Coordinator) ResetShareOffsets(name string, topics []sharestate.StartOffsets, reply func(error)) {
	c.withShareGroup(name, true, func(core *Core, nowMs int64, g *group) { core.resetShareOffsets(nowMs, g, topics, reply) }, reply)
}

// DeleteShareOffsets deletes the state of topics in a share group without members. It replies with
// those that had one.
func (c *Coordinator) DeleteShareOffsets(name string, topics [][16]byte, reply func(deleted [][16]byte, err error)) {
	c.withShareGroup(name, false, func(core *Core, nowMs int64, g *group) {
		core.deleteShareOffsets(nowMs, g, func(id [16]byte) bool { return slices.Contains(topics, id) }, func(_ int64, deleted [][16]byte, err error) {
			core.queueReply(func() { reply(deleted, err) })
		})
	}, func(err error) { reply(nil, err) })
}
