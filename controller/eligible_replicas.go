package controller

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/lists"
	"barnabas/internal/protocol/elr"
	"barnabas/zkstate"
)

// This file keeps the commit limits on which eligible leader replicas rest (KIP-966, package elr). A
// leader stores its limit by AlterPartition. The limit stays in the state znode while that broker
// leads or none does, and each LeaderAndIsr request repeats it. The replicas of a leaderless partition
// report whether they have all records below it, and package logcheck elects one that has.

// proposedLimit returns the limit in an AlterPartition request. One for an earlier controller is late:
// Kafka's controller may have confirmed its removal since, without raising the partition epoch.
func (c *cluster) proposedLimit(tags *kmsg.Tags, brokerEpoch int64) *elr.Limit {
	limit := elr.InTags(tags)
	if limit == nil || limit.Controller != c.epoch {
		return nil
	}
	limit.BrokerEpoch = brokerEpoch
	return limit
}

// mayIgnoreLimit reports whether the leader in a state that a new controller has found may commit
// beyond its limit. A controller in between may have been Kafka's, which hides limits from leaders. And
// a leader that goes on after a restart may be Kafka now, unless it is self.
func (c *cluster) mayIgnoreLimit(l leadership, self int32) bool {
	if l.limit == nil || l.leader == noLeader {
		return false
	}
	b := c.brokers[l.leader]
	restarted := b != nil && b.epoch != l.limit.BrokerEpoch
	return l.controllerEpoch < c.epoch-1 || restarted && l.leader != self
}

// decodeState decodes the partition's state znode. Once the state is loaded, a limit counts only if
// this controller has accepted it and no other writer has changed the znode since.
func (p *partition) decodeState(r zkstate.Result) (leadership, error) {
	l, err := decodeState(r)
	if known := p.leadership; known != nil && (known.limit == nil || known.version != l.version) {
		l.limit = nil
	}
	return l, err
}

// shownLimit returns the limit for UpdateMetadata, without the replicas that are no longer eligible.
func (p *partition) shownLimit() *elr.Limit {
	if p.leadership == nil || p.leadership.limit == nil {
		return nil
	}
	shown := *p.leadership.limit
	shown.Replicas = lists.Filter(p.assignment.replicas, func(id int32) bool {
		return slices.Contains(shown.Replicas, id) && !p.check.IsIneligible(id)
	})
	return &shown
}
