package group

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/coordinator"
	"barnabas/broker/group/consumergroup"
	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/refusal"
)

// consumerProtocolGroup holds the members of a group that uses the consumer protocol (KIP-848), or
// of a share group. The enclosing group struct stays in state Empty and holds the offsets.
//
// One write is in flight at a time, and events wait for it. So each write builds on committed
// state, and a failed write is undone by returning to that state.
type consumerProtocolGroup struct {
	*consumergroup.Group
	env *consumergroup.Environment
	shareWork
	writing bool
	waiting []consumerEvent
	timer   *timer
	ticking bool   // a timer event is already queued in waiting
	refusal string // the last logged reason why the group may not write
	// batchBytes is the size limit of the group's next write. It is lowered while writes exceed the
	// topic's max.message.bytes.
	batchBytes int
}

// consumerEvent is a queued change to a consumer group. run applies the change, and done is called
// when the change is committed or has failed.
type consumerEvent struct {
	run  func(nowMs int64)
	done func(err error)
}

// tickRetryMs is the backoff before retrying a failed write that removes expired members.
const tickRetryMs = 1000

func (k *consumerProtocolGroup) inUse() bool { return k != nil && (k.Size() > 0 || k.writing) }

func (c *Core) attachConsumerGroup(g *group, members *consumergroup.Group) {
	k := &consumerProtocolGroup{Group: members, env: c.cfg.Consumer, batchBytes: batchBytes}
	if members.Protocol() == shareProtocolType {
		k.env = c.cfg.Share
	}
	k.timer = newTimer(func(nowMs int64) {
		k.ticking = true
		c.submit(nowMs, g, consumerEvent{
			run:  func(nowMs int64) { k.Tick(nowMs, k.env.Metadata(), k.batchBytes) },
			done: func(error) { k.ticking = false },
		})
	})
	k.Overwrite(g.leftoverConsumerKeys)
	g.consumer, g.leftoverConsumerKeys = k, nil
}

func (c *Core) consumerHeartbeat(nowMs int64, req *consumergroup.Request, reply func(consumergroup.Response)) {
	g, env := c.groupToChange(req.Group), c.cfg.Consumer
	var resp consumergroup.Response
	done := func(err error) {
		if err != nil {
			resp = consumergroup.Response{Err: err}
		}
		c.queueReply(func() { reply(resp) })
	}
	if req.Epoch == consumergroup.JoinEpoch {
		if err := env.MayWrite(); err != nil && (g == nil || g.consumer == nil) {
			c.logf("Consumer group %q: refused member %q: %v", req.Group, req.MemberID, err)
			done(err)
			return
		}
		if g == nil {
			g = c.addGroup(req.Group, nowMs)
		}
		if g.consumer == nil && c.trimLeftoverRecords(g) {
			done(refusal.New(kerr.CoordinatorLoadInProgress, "the records of the previous members of group %s are being removed", g.name))
			return
		}
		if g.consumer == nil && g.state == Empty {
			c.attachConsumerGroup(g, consumergroup.New(g.name, &env.Config))
		}
		if g.consumer == nil {
			if err := c.upgrade(nowMs, g, req); err != nil {
				done(err)
				return
			}
		}
	}
	switch {
	case g == nil:
		done(refusal.New(kerr.GroupIDNotFound, "consumer group %s does not exist", req.Group))
	case g.isShare():
		done(refusal.New(kerr.GroupIDNotFound, "group %s is a share group", req.Group))
	case g.consumer == nil:
		done(refusal.New(kerr.GroupIDNotFound, "group %s uses the classic protocol", req.Group))
	default:
		k := g.consumer
		c.submit(nowMs, g, consumerEvent{run: func(nowMs int64) { resp = k.Heartbeat(nowMs, req, env.Metadata()) }, done: done})
	}
}

func (c *Core) submit(nowMs int64, g *group, e consumerEvent) {
	c.activate(g)
	g.consumer.waiting = append(g.consumer.waiting, e)
	c.runWaiting(nowMs, g, 0)
}

// runWaiting runs a consumer group's queued events and starts the write of their changes. It then
// sets the group's timer, to no earlier than notBeforeMs.
func (c *Core) runWaiting(nowMs int64, g *group, notBeforeMs int64) {
	k := g.consumer
	for !k.writing && len(k.waiting) > 0 {
		// Run events while the batch has room. If the keys left over from failed writes already
		// fill it, run none, since each event would only add more keys.
		n := 0
		for ; n < len(k.waiting) && k.HasRoom(k.batchBytes); n++ {
			k.waiting[n].run(nowMs)
		}
		events, smaller := k.waiting[:n:n], k.BytesBeforeLastStep()
		k.waiting = k.waiting[n:]
		changes := k.Changes()
		if len(changes) == 0 {
			finish(events, nil)
		} else if err := k.env.MayWrite(); err != nil {
			if k.refusal != err.Error() {
				k.refusal = err.Error()
				c.logf("%s cannot change: %v", k, err)
			}
			k.Rollback(nowMs, nil)
			k.fail(events, refusal.New(kerr.CoordinatorNotAvailable, "%v", err))
			notBeforeMs = nowMs + tickRetryMs
		} else {
			k.refusal = ""
			c.writeConsumer(g, changes, events, smaller)
		}
	}
	atMs, ok := k.Next()
	if !k.writing && atMs > nowMs {
		k.batchBytes = batchBytes
	}
	switch {
	case !k.writing && !k.Stored() && g.isShare():
		c.discard(g, nowMs)
	case !k.writing && !k.Stored():
		c.timers.cancel(k.timer)
		g.consumer = nil // the group's first member was refused
	case !k.writing && k.env.Downgrade && k.Downgradable() && g.generation == 0:
		c.downgrade(nowMs, g)
	case ok && !k.ticking:
		c.timers.set(k.timer, max(atMs, notBeforeMs))
	}
}

func finish(events []consumerEvent, err error) {
	for _, e := range events {
		e.done(err)
	}
}

// fail completes the events of a failed write with err. If the write had no events, all waiting
// events fail instead.
func (k *consumerProtocolGroup) fail(events []consumerEvent, err error) {
	if len(events) == 0 {
		events, k.waiting = k.waiting, nil
	}
	finish(events, err)
}

// writeConsumer appends the changes that events made to a consumer group. smaller is the size in
// bytes of the changes without the last step, or 0 if the write cannot be split.
func (c *Core) writeConsumer(g *group, changes []consumergroup.Change, events []consumerEvent, smaller int) {
	k := g.consumer
	var records []coordinator.KeyValue
	if g.generation > 0 {
		records = append(records, coordinator.KeyValue{Key: groupKey(g.name)})
	}
	for _, change := range changes {
		records = append(records, coordinator.KeyValue{Key: k.EncodeKey(change.Key), Value: change.Value})
	}
	k.writing = true
	c.out.Appends = append(c.out.Appends, &coordinator.Append{Name: g.name, Records: records, Alone: true, Done: func(nowMs, _ int64, err error) {
		k.writing = false
		tooLarge := isTooLarge(err)
		switch {
		case g.state == Dead:
			finish(append(slices.Clone(events), k.waiting...), kerr.NotCoordinator)
		case err == nil:
			k.Commit(changes)
			g.generation, g.stateMs = 0, c.cfg.Clock.Stamp(nowMs)
			g.setProtocolType(k.Protocol())
			c.out.Remarks = append(c.out.Remarks, k.Remarks()...)
			g.noteMembership(nowMs)
			g.recorded().Assigned()
			finish(events, nil)
			c.runWaiting(nowMs, g, 0)
		case tooLarge && smaller > 0:
			k.Rollback(nowMs, nil)
			k.batchBytes, k.waiting = smaller/2, slices.Concat(events, k.waiting)
			c.runWaiting(nowMs, g, 0)
		default:
			g.noteWrite(nowMs, err)
			if tooLarge {
				changes = nil // a rejected batch is certainly not in the log
			}
			k.Rollback(nowMs, changes)
			k.fail(events, retriableStoreError(err))
			// The records of the upgrade are too large for a batch, so return to a classic group.
			if tooLarge && g.generation > 0 && k.Downgradable() {
				finish(k.waiting, kerr.CoordinatorNotAvailable)
				c.downgrade(nowMs, g)
				return
			}
			c.runWaiting(nowMs, g, nowMs+tickRetryMs)
		}
	}})
}

const consumerProtocolType = "consumer"

// toClassic replaces a consumer group by an empty classic group. It writes the classic group's
// record, so that offset retention counts from now and not from each offset's commit time.
func (c *Core) toClassic(nowMs int64, g *group, members *consumergroup.Group) {
	if g.consumer != nil {
		c.timers.cancel(g.consumer.timer)
	}
	g.consumer, g.generation, g.protocolType, g.stateMs = nil, max(g.generation, 1), &sharedConsumerType, c.cfg.Clock.Stamp(nowMs)
	g.leftoverConsumerKeys = members.Tombstones()
	classic := coordinator.KeyValue{Key: groupKey(g.name), Value: c.cfg.Format.groupValue(g, nil)}
	c.replaceByClassic(g, classic)
}

// loadedConsumer holds the latest records of one consumer group while the log is loaded.
type loadedConsumer struct {
	records    map[consumergroup.Key][]byte
	lastMs     int64
	superseded bool // the log has a later record of a classic group with this name
}

// loadConsumers restores consumer groups, or removes their records if the protocol is disabled.
func (c *Core) loadConsumers(nowMs int64, loaded map[string]*loadedConsumer) {
	for _, name := range slices.Sorted(maps.Keys(loaded)) {
		from, cfg := loaded[name], &consumergroup.Config{}
		if c.cfg.Consumer != nil {
			cfg = &c.cfg.Consumer.Config
		}
		members, err := consumergroup.Restore(nowMs, name, cfg, from.records)
		if err != nil {
			c.logf("Consumer group %q: skipped an unreadable %v", name, err)
		}
		g := c.groupToChange(name)
		if from.superseded {
			if g != nil {
				g.leftoverConsumerKeys = members.Tombstones()
			}
			c.appendUnawaited(tombstones(name, members.Tombstones()))
			continue
		}
		if g == nil {
			g = c.addGroup(name, nowMs)
		}
		if c.cfg.Consumer == nil {
			c.logf("Consumer group %q becomes an empty classic group with the same offsets, because "+
				"group.coordinator.rebalance.protocols does not include consumer", name)
			c.toClassic(nowMs, g, members)
			continue
		}
		g.protocolType, g.stateMs = &sharedConsumerType, from.lastMs
		c.attachConsumerGroup(g, members)
		c.runWaiting(nowMs, g, 0)
		c.deactivate(g)
		delete(loaded, name) // so that the map of its records can be collected during the load
	}
}

// mayCommitAsConsumer checks a commit to a consumer group. As in classic groups, a transaction may
// commit without naming a member.
func (c *Core) mayCommitAsConsumer(k *consumerProtocolGroup, req *CommitRequest) error {
	if k.env.Share {
		return kerr.GroupIDNotFound
	}
	anonymous := req.Producer != nil && req.MemberID == "" && req.InstanceID == nil
	if req.Generation < 0 && (k.Size() == 0 || anonymous) {
		return nil
	}
	md := c.cfg.Consumer.Metadata()
	_, classic := k.Has(req.MemberID)
	for i := range req.Offsets {
		id, _ := md.Topic(req.Offsets[i].Topic)
		switch err := k.CheckCommit(req.MemberID, req.Generation, consumergroup.Partition{Topic: id, Index: req.Offsets[i].Partition}); {
		case isAny(err, kerr.UnknownMemberID):
			return err
		case req.BeforeV9 && !classic:
			return kerr.UnsupportedVersion
		case err != nil && (classic || req.Producer != nil):
			return kerr.IllegalGeneration // classic clients do not know STALE_MEMBER_EPOCH
		case err != nil:
			return err
		}
	}
	return nil
}

func (k *consumerProtocolGroup) state() State { return State(slices.Index(stateNames[:], k.State())) }

// describeAsClassic shows a consumer group to clients that know only DescribeGroups. Kafka reports
// such a group as dead, which would make older tools treat it as unused.
func (c *Core) describeAsClassic(g *group) Description {
	from, md := g.consumer.Describe(), c.cfg.Consumer.Metadata()
	d := Description{Group: g.name, State: Stable.String(), ProtocolType: consumerProtocolType, Protocol: from.Assignor}
	switch g.consumer.state() {
	case Empty:
		d.State, d.Protocol = Empty.String(), ""
	case Assigning:
		d.State = PreparingRebalance.String()
	case Reconciling:
		d.State = CompletingRebalance.String()
	}
	for _, m := range from.Members {
		subscription := kmsg.ConsumerMemberMetadata{Topics: slices.Clip(m.Topics)}
		named := lists.Set(m.Topics)
		for id := range consumergroup.ByTopic(m.Assigned) {
			if name := md.Name(id); name != "" && !named[name] {
				// the member subscribes to this topic by its regular expression
				subscription.Topics = append(subscription.Topics, name)
			}
		}
		d.Members = append(d.Members, DescribedMember{
			MemberID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost,
			Metadata: subscription.AppendTo(nil), Assignment: consumergroup.ClassicAssignment(m.Assigned, md),
		})
	}
	return d
}
