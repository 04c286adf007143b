package group

import (
	"slices"

	"barnabas/internal/protocol/sharestate"
)

// CopyShareOffsets is ResetShareOffsets for a mirror, whose late request must not undo what members
// have done. It fails with UNSTABLE_OFFSET_COMMIT unless all start offsets are as expected. A change
// to None deletes the state, and with its last state the group, so that a drill leaves nothing.
func (c *Coordinator) CopyShareOffsets(name string, changes []sharestate.StartChange, reply func(error)) {
	c.withShareGroup(name, true, func(core *Core, nowMs int64, g *group) { core.copyShareOffsets(nowMs, g, changes, reply) }, reply)
}

func (c *Core) copyShareOffsets(nowMs int64, g *group, changes []sharestate.StartChange, reply func(error)) {
	k, names, set, deleted := g.consumer, map[[16]byte]string{}, map[[16]byte][]int32{}, map[[16]byte][]int32{}
	var ops []sharestate.Operation
	var expected []int64
	for _, ch := range changes {
		action, list := sharestate.Reset, set
		if ch.To == sharestate.None {
			action, list = sharestate.Delete, deleted
		}
		names[ch.TopicID], list[ch.TopicID] = ch.Topic, append(list[ch.TopicID], ch.Partition)
		key := sharestate.Key{Group: g.name, TopicID: ch.TopicID, Partition: ch.Partition}
		ops, expected = append(ops, sharestate.Operation{Action: action, Key: key, State: sharestate.State{Start: ch.To}}), append(expected, ch.From)
	}
	c.changeState(nowMs, g, stateChange{
		expected: expected,
		begin: func() []sharestate.Operation {
			//purecore:anyorder each topic for itself
			for id, name := range names {
				k.SetInitialized(id, name, slices.Concat(set[id], deleted[id]), false)
			}
			return ops
		},
		end: func() {
			for _, t := range k.SharedTopics() {
				if k.SetInitialized(t.ID, t.Name, set[t.ID], true); len(deleted[t.ID]) == len(t.Partitions()) {
					k.ForgetTopic(t.ID)
				}
			}
		},
		done: func(nowMs int64, err error) {
			if err == nil && len(deleted) > 0 && len(k.SharedTopics()) == 0 {
				c.appendUnawaited(c.removeOffsets(g, nowMs, nil, true))
				k.fail(nil, errShareGroupBusy)
			}
			c.queueReply(func() { reply(err) })
		},
	})
}
