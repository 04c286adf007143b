package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group/consumergroup"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/protocol/sharestate"
)

const shareProtocolType = "share"

// initializingIntervalMs is the heartbeat interval while a member waits for its first partitions.
const initializingIntervalMs = 200

// shareWork is what a share group does on the share coordinators, one thing at a time.
type shareWork struct {
	initializing bool
	altering     bool // offsets are being reset or deleted, and no member may join
	lastFailure  string
}

// stateCall is an effect: operations for the share coordinators.
type stateCall struct {
	ops  []sharestate.Operation
	done func(nowMs int64, results []sharestate.Result)
}

func (c *Core) takeStateCalls() (calls []stateCall) {
	calls, c.stateCalls = c.stateCalls, nil
	return calls
}

// callState passes a retriable error to done unless all operations succeed.
func (c *Core) callState(g *group, ops []sharestate.Operation, done func(nowMs int64, results []sharestate.Result, err error)) {
	c.stateCalls = append(c.stateCalls, stateCall{ops, func(nowMs int64, results []sharestate.Result) {
		var err error
		if g.state == Dead {
			err = kerr.NotCoordinator
		} else if i := slices.IndexFunc(results, func(r sharestate.Result) bool { return r.Err != nil }); i >= 0 {
			err = refusal.New(kerr.CoordinatorNotAvailable, "%s is not available: %v", sharestate.Topic, results[i].Err)
		}
		done(nowMs, results, err)
	}})
}

func (g *group) isShare() bool { return g != nil && g.consumer != nil && g.consumer.env.Share }

// shareGroup finds or creates a share group. A new one is dropped unless its first event writes.
func (c *Core) shareGroup(nowMs int64, name string, create bool) (*group, error) {
	g := c.groups[name]
	switch {
	case g.isShare():
		return g, nil
	case g != nil:
		return nil, refusal.New(kerr.GroupIDNotFound, "Group %s is not a share group.", name)
	case !create:
		return nil, refusal.New(kerr.GroupIDNotFound, "Group %s not found.", name)
	}
	if err := c.cfg.Share.MayWrite(); err != nil {
		return nil, err
	}
	return c.addShareGroup(nowMs, name, consumergroup.New(name, &c.cfg.Share.Config)), nil
}

func (c *Core) addShareGroup(nowMs int64, name string, members *consumergroup.Group) *group {
	g := c.addGroup(name, nowMs)
	c.attachConsumerGroup(g, members)
	return g
}

// loadShares leaves the records of a group that it cannot serve in the log: a config that is wrong
// for a while must not cost a queue its position.
func (c *Core) loadShares(nowMs int64, loaded map[string]map[consumergroup.Key][]byte) {
	for _, name := range slices.Sorted(maps.Keys(loaded)) {
		switch {
		case c.cfg.Share == nil:
			c.logf("Share group %q is not served, because group.coordinator.rebalance.protocols does not include share", name)
		case c.groups[name] != nil:
			c.logf("Share group %q is not served, because a group of another type has taken its name", name)
		default:
			members, err := consumergroup.Restore(nowMs, name, &c.cfg.Share.Config, loaded[name])
			if err != nil {
				c.logf("Share group %q: skipped an unreadable %v", name, err)
			}
			c.runWaiting(nowMs, c.addShareGroup(nowMs, name, members), 0)
		}
	}
}

var errShareGroupBusy = refusal.New(kerr.CoordinatorLoadInProgress, "the offsets of the share group are being changed")

func (c *Core) shareHeartbeat(nowMs int64, req *consumergroup.Request, reply func(consumergroup.Response)) {
	g, err := c.shareGroup(nowMs, req.Group, req.Epoch == consumergroup.JoinEpoch)
	if err != nil {
		c.queueReply(func() { reply(consumergroup.Response{Err: err}) })
		return
	}
	k, resp := g.consumer, consumergroup.Response{Err: errShareGroupBusy}
	c.submit(nowMs, g, consumerEvent{
		run: func(nowMs int64) {
			if !k.altering {
				resp = k.Heartbeat(nowMs, req, k.env.Metadata())
			}
		},
		done: func(err error) {
			if err != nil {
				resp = consumergroup.Response{Err: err}
			} else if resp.Err == nil && c.initializeState(g) && k.lastFailure == "" {
				resp.IntervalMs = min(resp.IntervalMs, initializingIntervalMs)
			}
			c.queueReply(func() { reply(resp) })
		},
	})
}

// initializeState creates the state of new partitions, and reports whether there are any. After a
// failure, the next heartbeat tries again.
func (c *Core) initializeState(g *group) bool {
	k := g.consumer
	topics := k.Uninitialized(k.env.Metadata())
	if k.initializing || k.altering || len(topics) == 0 {
		return k.initializing
	}
	var ops []sharestate.Operation
	for _, t := range topics {
		start := int64(sharestate.None)
		if len(t.Initialized) > 0 {
			start = 0 // all records of an added partition are new to the group
		}
		for _, index := range t.Initializing {
			key := sharestate.Key{Group: g.name, TopicID: t.ID, Partition: index}
			ops = append(ops, sharestate.Operation{Action: sharestate.Create, Key: key, State: sharestate.State{Start: start}})
		}
	}
	k.initializing = true
	c.callState(g, ops, func(nowMs int64, _ []sharestate.Result, err error) {
		if err != nil {
			if k.initializing = false; k.lastFailure != err.Error() && g.state != Dead {
				k.lastFailure = err.Error()
				c.logf("%s: cannot assign new partitions yet: %v", k, err)
			}
			return
		}
		c.submit(nowMs, g, consumerEvent{
			run: func(int64) {
				for _, t := range topics {
					k.SetInitialized(t.ID, t.Name, t.Initializing, true)
				}
			},
			done: func(error) { k.initializing, k.lastFailure = false, "" },
		})
	})
	return true
}
