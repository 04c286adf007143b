package simulation

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

// isrChanges carries out a broker's ISR changes as the product does. With AlterPartition, one
// request is in flight, batches all pending changes, and is retried until it gets a response.
// Without it, the leader writes the state znode, and reads it back if the response is lost.
type isrChanges struct {
	b       *broker
	waiting map[topicref.TopicPartition]isrItem
	busy    bool
	attempt int
}

type isrItem struct {
	partition.ISRChange
	done   func(partition.ISRChanged, error)
	resent bool
}

var noState = partition.ISRChanged{PartitionEpoch: partition.None}

// ChangeISR implements partition.ISRChanger.
func (c *isrChanges) ChangeISR(req partition.ISRChange, done func(partition.ISRChanged, error)) {
	c.b.checkLimitPause(req)
	if skip := c.skipsLimitRemoval(req); skip || c.b.n.s.hasPlantedBug("ISR changes are done when they are asked for") {
		now := partition.ISRChanged{LeaderID: req.LeaderID, LeaderEpoch: req.LeaderEpoch, PartitionEpoch: req.PartitionEpoch}
		for _, m := range req.ISR {
			now.ISR = append(now.ISR, m.ID)
		}
		if done(now, nil); skip {
			return
		}
		done = func(partition.ISRChanged, error) {}
	}
	if !c.b.n.s.alterPartition {
		c.writeStateZnode(isrItem{ISRChange: req, done: done})
		return
	}
	earlier, twice := c.waiting[req.TP]
	c.waiting[req.TP] = isrItem{ISRChange: req, done: done}
	if twice {
		earlier.done(noState, partition.ErrSuperseded)
	}
	c.send()
}

func (c *isrChanges) send() {
	if c.busy || len(c.waiting) == 0 {
		return
	}
	n := c.b.n
	c.busy = true
	c.attempt++
	mine := c.attempt
	if c.b.controllerID < 1 {
		n.later(50*time.Millisecond, func() { c.busy = false; c.send() })
		return
	}
	items := make([]isrItem, 0, len(c.waiting))
	for _, i := range c.waiting {
		items = append(items, i)
	}
	clear(c.waiting)
	slices.SortFunc(items, func(a, b isrItem) int {
		return cmp.Or(cmp.Compare(a.TP.Topic, b.TP.Topic), cmp.Compare(a.TP.Partition, b.TP.Partition))
	})
	req := c.request(items)
	failed := func() {
		if n.s.hasPlantedBug("a lost answer is an answer") {
			c.busy = false
			c.send()
			return
		}
		for _, i := range items {
			if _, newer := c.waiting[i.TP]; newer {
				i.done(noState, partition.ErrSuperseded)
			} else {
				i.resent = true
				c.waiting[i.TP] = i
			}
		}
		n.later(50*time.Millisecond, func() { c.busy = false; c.send() })
	}
	deliveries, refused := 0, false
	call(n, n.s.nodes[c.b.controllerID-1], controlTimeout, func(target *node, respond func(kmsg.Response)) {
		// A repeated message stands for a retry. A leader knows of its retries, and sends none after
		// a rejection. Attempts that timed out may arrive at any time.
		if refused {
			return
		}
		deliveries++
		target.handleRequest(encodeAndDecode(req), respond)
	}, func(resp kmsg.Response) {
		if c.attempt != mine {
			return
		}
		r, ok := resp.(*kmsg.AlterPartitionResponse)
		if !ok || r.ErrorCode != 0 {
			failed()
			return
		}
		c.busy, refused = false, hasIneligibleReplicaError(r)
		c.onResponse(items, r, deliveries > 1)
		c.send()
		c.b.afterStep()
	})
}

func hasIneligibleReplicaError(r *kmsg.AlterPartitionResponse) bool {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			// Before version 2, an ineligible replica is reported as OPERATION_NOT_ATTEMPTED.
			if p.ErrorCode == kerr.IneligibleReplica.Code || p.ErrorCode == kerr.OperationNotAttempted.Code {
				return true
			}
		}
	}
	return false
}

func (c *isrChanges) request(items []isrItem) *kmsg.AlterPartitionRequest {
	req := kmsg.NewPtrAlterPartitionRequest()
	req.Version = c.b.n.s.alterPartitionVersion
	req.BrokerID, req.BrokerEpoch = c.b.n.id, c.b.epoch
	for _, i := range items {
		if i.TopicID.IsZero() {
			req.Version = min(req.Version, 1)
		}
		p := kmsg.NewAlterPartitionRequestTopicPartition()
		p.Partition, p.LeaderEpoch, p.PartitionEpoch = i.TP.Partition, i.LeaderEpoch, i.PartitionEpoch
		p.UnknownTags = i.Limit.Tags()
		if i.Recovering {
			p.LeaderRecoveryState = 1
		}
		for _, m := range i.ISR {
			p.NewISR = append(p.NewISR, m.ID)
			p.NewEpochISR = append(p.NewEpochISR, kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: m.ID, BrokerEpoch: m.BrokerEpoch})
		}
		req.Topics = append(req.Topics, kmsg.AlterPartitionRequestTopic{Topic: i.TP.Topic, TopicID: i.TopicID,
			Partitions: []kmsg.AlterPartitionRequestTopicPartition{p}})
	}
	return req
}

func (c *isrChanges) onResponse(items []isrItem, resp *kmsg.AlterPartitionResponse, repeated bool) {
	for _, i := range items {
		found := false
		for _, t := range resp.Topics {
			if t.Topic != i.TP.Topic && (i.TopicID.IsZero() || t.TopidID != i.TopicID) {
				continue
			}
			for _, p := range t.Partitions {
				if p.Partition != i.TP.Partition || found {
					continue
				}
				found = true
				if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
					if (i.resent || repeated) && !c.b.n.s.hasPlantedBug("a rejection counts for earlier attempts too") {
						err = errors.Join(err, kerr.RequestTimedOut)
					}
					i.done(noState, err)
					continue
				}
				i.done(partition.ISRChanged{LeaderID: p.LeaderID, LeaderEpoch: p.LeaderEpoch, ISR: p.ISR,
					PartitionEpoch: p.PartitionEpoch, Recovering: p.LeaderRecoveryState == 1}, nil)
			}
		}
		if !found {
			i.done(noState, kerr.UnknownServerError)
		}
	}
}

// writeStateZnode changes the ISR without AlterPartition: the leader writes the state znode and
// notifies the controller.
func (c *isrChanges) writeStateZnode(i isrItem) {
	n := c.b.n
	path := zkstate.PartitionStatePath(i.TP.Topic, i.TP.Partition)
	want := zkstate.PartitionState{Leader: i.LeaderID, LeaderEpoch: i.LeaderEpoch, ControllerEpoch: i.ControllerEpoch}
	for _, m := range i.ISR {
		want.ISR = append(want.ISR, m.ID)
	}
	done := func(got partition.ISRChanged, err error) {
		i.done(got, err)
		c.b.afterStep()
	}
	written := func(version int32) {
		n.notifyISR(zkstate.EncodeISRChange([]topicref.TopicPartition{{Topic: i.TP.Topic, Partition: i.TP.Partition}}))
		done(partition.ISRChanged{LeaderID: want.Leader, LeaderEpoch: want.LeaderEpoch, ISR: want.ISR, PartitionEpoch: version}, nil)
	}
	n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.Set(path, want.Encode(), i.PartitionEpoch)}, done: func(rs []zkstate.Result, err error) {
		if err == nil && rs[0].Err != nil {
			err = rs[0].Err
		}
		switch {
		case err == nil:
			written(rs[0].Stat.Version)
			return
		case n.s.hasPlantedBug("a lost answer is an answer"):
			return
		case !errors.Is(err, zkstate.ErrBadVersion) && !errors.Is(err, zkstate.ErrConnectionLoss):
			done(noState, err)
			return
		}
		n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.Get(path)}, done: func(rs []zkstate.Result, err error) {
			if err == nil && rs[0].Err != nil {
				err = rs[0].Err
			}
			if err != nil {
				done(noState, err)
				return
			}
			state, err := zkstate.DecodePartitionState(rs[0].Data)
			switch {
			case err != nil:
				done(noState, err)
			case state.LeaderEpoch != want.LeaderEpoch || state.Leader != want.Leader:
				done(noState, kerr.FencedLeaderEpoch)
			case n.s.hasPlantedBug("the state of before is taken for the outcome") && rs[0].Stat.Version == i.PartitionEpoch:
				done(noState, kerr.OperationNotAttempted)
			case !slices.Equal(state.ISR, want.ISR):
				done(partition.ISRChanged{LeaderID: state.Leader, LeaderEpoch: state.LeaderEpoch, ISR: state.ISR,
					PartitionEpoch: rs[0].Stat.Version}, kerr.InvalidUpdateVersion)
			default:
				written(rs[0].Stat.Version)
			}
		}})
	}})
}

// notifyISR creates an ISR change notification, retrying until it succeeds.
func (n *node) notifyISR(note []byte) {
	n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.CreateSequential(zkstate.ISRChangeNotificationPath+"/isr_change_", note)},
		done: func(_ []zkstate.Result, err error) {
			if err != nil && !errors.Is(err, zkstate.ErrSessionExpired) {
				n.later(100*time.Millisecond, func() { n.notifyISR(note) })
			} else if err != nil {
				n.later(time.Second, func() { n.notifyISR(note) })
			}
		}})
}

// notifyLogDirEvent tells the controller of a directory that failed or came back.
func (n *node) notifyLogDirEvent() {
	n.zk.submit(&zkRequest{ops: []zkstate.Op{zkstate.CreateSequential(zkstate.LogDirEventNotificationPath+"/log_dir_event_", zkstate.EncodeLogDirEvent(n.id))},
		done: func(_ []zkstate.Result, err error) {
			if err != nil {
				n.later(time.Second, n.notifyLogDirEvent)
			}
		}})
}

// call sends a request to another node. onResponse is called once, unless the sender has crashed:
// with the response, or with the zero value after the timeout.
func call[R any](n, target *node, timeout time.Duration, do func(*node, func(R)), onResponse func(R)) {
	processID, over := n.processID, false
	finish := func(r R) {
		if !over && n.processID == processID {
			over = true
			onResponse(r)
		}
	}
	n.s.deliverBetweenNodes(n, target, func() {
		do(target, func(r R) { n.s.deliverBetweenNodes(target, n, func() { finish(r) }) })
	})
	n.later(timeout, func() {
		var none R
		finish(none)
	})
}
