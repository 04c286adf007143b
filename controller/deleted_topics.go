package controller

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/undeletion"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/undelete"
)

// This file connects package undeletion to the cluster's state and the core's effects.

func (c *Core) newUndeletion() *undeletion.Machine {
	cfg := undeletion.Config{
		Enabled: c.cfg.Undelete, DeleteTopics: c.cfg.DeleteTopics, ControllerEpoch: c.cluster.epoch, TopicACLs: c.cfg.TopicACLs,
		Now:         func() time.Time { return c.now },
		Clock:       c.cfg.Clock,
		ExpireAfter: func(d time.Duration) { c.emit(SetTimer{ID: timerExpiry, After: d}) },
		Infof:       func(format string, args ...any) { c.logf(LogInfo, format, args...) },
		Warnf:       c.zk.Warnf,
		Send: func(id int32, step undelete.Control) {
			req := c.emptyStopReplica(id)
			undelete.Attach(&req.UnknownTags, step)
			c.sendAsIs(id, &req)
		},
	}
	if c.cfg.Undelete && c.cfg.IBP.topicIDs() {
		cfg.Retention = c.cfg.DeletedTopicRetention
	}
	return undeletion.New(cfg, c.cluster, &c.zk)
}

func (c *Core) handleUndeleteCommand(id uint64, req *kmsg.DeleteTopicsRequest) error {
	command, _ := undelete.Read[undelete.Command](&req.UnknownTags)
	result, begun, err := c.cluster.deleted.Command(command)
	if begun && command.Verb == undelete.Undelete && c.cluster.topics[command.Name()] == nil {
		err = c.loadAsDeleted(command.Name())
	}
	if begun && err == nil {
		err = c.advanceUndeletions()
	}
	if err == nil {
		resp := req.ResponseKind().(*kmsg.DeleteTopicsResponse)
		undelete.Attach(&resp.UnknownTags, result)
		c.respond(id, resp)
	}
	return err
}

// loadAsDeleted reads a topic whose znodes an undelete has created again.
func (c *Core) loadAsDeleted(name string) error {
	tps, err := c.readTopics([]string{name}, true)
	if err != nil || c.cluster.topics[name] == nil {
		return err
	}
	t := c.cluster.topics[name]
	t.queuedForDeletion, t.beingDeleted, t.deletionStarted = true, true, true
	for _, r := range c.cluster.replicasOf(tps) {
		t.partition(r.Partition).replicas[r.broker] = deletionSuccessful
	}
	return nil
}

func (c *Core) advanceUndeletions() error {
	ended, more, err := c.cluster.deleted.Advance()
	if err != nil {
		return err
	}
	if more {
		c.emit(SetTimer{ID: timerUndeletion, After: undeletion.Tick})
	}
	var givenUp []string
	for _, e := range ended {
		if e.Restored {
			c.cluster.removeTopic(e.Topic)
		} else if t := c.cluster.topics[e.Topic]; t != nil {
			t.deletionIneligible, givenUp = false, append(givenUp, e.Topic)
		}
	}
	if err := c.beginDeletion(givenUp); err != nil || len(givenUp) == len(ended) {
		return err
	}
	if err := c.topicsChanged(); err != nil {
		return err
	}
	return c.cluster.deleted.Expire()
}

// noteRoleOfKept is called when a broker is sent LeaderAndIsr for a topic. If the topic's deletion
// has begun, the ISR is no longer the recorded one. The request may then create an empty log in place
// of a lost one, and end the broker's doubt about it.
func (c *cluster) noteRoleOfKept(t *topic, broker int32) {
	if t.beingDeleted && c.deleted.Keeps(t.name) && !slices.Contains(t.doubted, broker) {
		t.doubted = append(t.doubted, broker)
	}
}

// The methods below implement undeletion.Cluster.

func (c *cluster) BrokerEpochs() map[int32]int64 {
	epochs := map[int32]int64{}
	for _, id := range c.registered() {
		epochs[id] = c.brokers[id].epoch
	}
	return epochs
}

func (c *cluster) TopicNames() []string { return lists.SortedKeys(c.topics) }

func (c *cluster) NameOf(id topicref.TopicID) string { return c.topicNames[id] }

func (c *cluster) Topic(name string) (view undeletion.Topic) {
	if t := c.topics[name]; t != nil {
		view = undeletion.Topic{Name: name, ID: t.id, Czxid: t.zxidsAtLastRead.czxid, Doubted: t.doubted,
			Queued: t.queuedForDeletion, Deleting: t.beingDeleted, Started: t.deletionStarted, Paused: t.deletionIneligible}
	}
	if m := c.mirrorOf(name); m != nil {
		view.Mirror = m.Topic
	}
	return view
}

func (c *cluster) Partitions(name string) map[int32]undelete.Partition {
	all := map[int32]undelete.Partition{}
	for _, tp := range c.partitionsOf(name) {
		p := c.partition(tp)
		view := undelete.Partition{Replicas: p.assignment.replicas, LeaderEpoch: noEpoch}
		if l := p.leadership; l != nil {
			view.LeaderEpoch, view.ISR = l.leaderEpoch, slices.Clone(l.isr)
		}
		all[tp.Partition] = view
	}
	return all
}

func (c *cluster) MarkRestored(name string, broker int32) {
	for _, p := range c.topics[name].partitionsInOrder() {
		if slices.Contains(p.assignment.replicas, broker) {
			p.replicas[broker] = offlineReplica
		}
	}
}

func (c *cluster) ForgetStates(name string) {
	for _, p := range c.topics[name].partitionsInOrder() {
		p.leadership = nil
	}
}
