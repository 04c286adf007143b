package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/sharestate"
)

// stateChange resets or deletes delivery state of an empty share group.
type stateChange struct {
	// begin marks the partitions as initializing, and returns the operations. If the change is
	// interrupted, the next member's join creates the states that are missing.
	begin func() []sharestate.Operation
	// expected may have the start offset that each operation must find.
	expected []int64
	end      func()
	done     func(nowMs int64, err error)
}

func (c *Core) changeState(nowMs int64, g *group, change stateChange) {
	k := g.consumer
	var ops []sharestate.Operation
	var refused error
	began := false
	finish := func(nowMs int64, err error) {
		k.altering = k.altering && !began
		change.done(nowMs, err)
	}
	c.submit(nowMs, g, consumerEvent{
		run: func(int64) {
			switch {
			case k.Size() > 0:
				refused = kerr.NonEmptyGroup
			case k.initializing || k.altering && !began:
				refused = errShareGroupBusy
			default:
				k.altering, began, ops = true, true, change.begin()
			}
		},
		done: func(err error) {
			if err = cmp.Or(err, refused); err != nil || len(ops) == 0 && !k.Stored() {
				finish(nowMs, err)
				return
			}
			c.replaceStates(g, ops, change.expected, func(nowMs int64, err error) {
				if err != nil {
					finish(nowMs, err)
					return
				}
				c.submit(nowMs, g, consumerEvent{run: func(int64) { change.end() }, done: func(err error) { finish(nowMs, err) }})
			})
		},
	})
}

// replaceStates reads the states, and runs the operations on just those. An operation that arrives
// late then cannot undo what members have done since.
func (c *Core) replaceStates(g *group, ops []sharestate.Operation, expected []int64, done func(nowMs int64, err error)) {
	reads := make([]sharestate.Operation, len(ops))
	for i := range ops {
		reads[i] = sharestate.Operation{Action: sharestate.Read, Key: ops[i].Key}
	}
	c.callState(g, reads, func(nowMs int64, results []sharestate.Result, err error) {
		if err != nil {
			done(nowMs, err)
			return
		}
		for i, r := range results {
			was := cmp.Or(r.State, &sharestate.State{Start: sharestate.None})
			if expected != nil && was.Start != expected[i] {
				done(nowMs, kerr.UnstableOffsetCommit)
				return
			}
			ops[i].State.StateEpoch, ops[i].State.CreateMs = was.StateEpoch+1, was.CreateMs
		}
		c.callState(g, ops, func(nowMs int64, _ []sharestate.Result, err error) { done(nowMs, err) })
	})
}

func (c *Core) resetShareOffsets(nowMs int64, g *group, topics []sharestate.StartOffsets, reply func(error)) {
	mark := func(initialized bool) {
		for _, t := range topics {
			g.consumer.SetInitialized(t.TopicID, t.Topic, slices.Sorted(maps.Keys(t.Offsets)), initialized)
		}
	}
	c.changeState(nowMs, g, stateChange{
		begin: func() (ops []sharestate.Operation) {
			mark(false)
			for _, t := range topics {
				for _, index := range slices.Sorted(maps.Keys(t.Offsets)) {
					key := sharestate.Key{Group: g.name, TopicID: t.TopicID, Partition: index}
					// Without a leader epoch, the shell asks the partition's leader for the log's.
					state := sharestate.State{Start: t.Offsets[index], LeaderEpoch: sharestate.None, LogEpoch: sharestate.None}
					ops = append(ops, sharestate.Operation{Action: sharestate.Reset, Key: key, State: state})
				}
			}
			return ops
		},
		end:  func() { mark(true) },
		done: func(_ int64, err error) { c.queueReply(func() { reply(err) }) },
	})
}

// deleteShareOffsets deletes the state of the topics that match, and passes their ids to done.
func (c *Core) deleteShareOffsets(nowMs int64, g *group, matches func(id [16]byte) bool, done func(nowMs int64, deleted [][16]byte, err error)) {
	k := g.consumer
	var deleted [][16]byte
	c.changeState(nowMs, g, stateChange{
		begin: func() (ops []sharestate.Operation) {
			for _, t := range k.SharedTopics() {
				if !matches(t.ID) {
					continue
				}
				deleted = append(deleted, t.ID)
				k.SetInitialized(t.ID, t.Name, t.Initialized, false)
				for _, index := range t.Partitions() {
					ops = append(ops, sharestate.Operation{Action: sharestate.Delete, Key: sharestate.Key{Group: g.name, TopicID: t.ID, Partition: index}})
				}
			}
			return ops
		},
		end: func() {
			for _, id := range deleted {
				k.ForgetTopic(id)
			}
		},
		done: func(nowMs int64, err error) { done(nowMs, deleted, err) },
	})
}

func (c *Core) deleteShareGroup(nowMs int64, g *group, reply func(error)) {
	c.deleteShareOffsets(nowMs, g, func([16]byte) bool { return true }, func(nowMs int64, _ [][16]byte, err error) {
		if err != nil {
			c.queueReply(func() { reply(err) })
			return
		}
		c.deleteWhole(nowMs, g, reply)
		g.consumer.fail(nil, errShareGroupBusy)
	})
}
