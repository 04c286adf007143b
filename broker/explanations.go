package broker

import (
	"context"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/commitlog"
)

// This file has what a broker computes only when a tool or a scrape asks for it.

// explainCleanup says why the oldest data of the replicas in scope is still there.
func (b *Broker) explainCleanup(scope extension.Scope, q extension.CleanupQuery) []cleanup.Wait {
	return b.logs.ExplainCleanup(commitlog.CleanupQuery{
		Selects: scope.Has, OnlyOverdue: q.OnlyOverdue, UploadInterval: b.values.Millis("remote.log.manager.task.interval.ms"),
	})
}

// placements describes the coordinators' topics that exist, with all misplaced names.
func (b *Broker) placements(ctx context.Context) (list []extension.Placement, err error) {
	type finder func(ctx context.Context, partitions int32) ([]coordinator.Stored, error)
	add := func(topic string, inUse int32, misplaced finder) {
		t := b.cluster.Load().Topic(topic)
		// Metadata may list only a part of a topic for a moment, and a topic never loses partitions.
		if err != nil || t == nil || int32(len(t.Partitions)) < inUse {
			return
		}
		p := extension.Placement{Topic: topic, Partitions: int32(len(t.Partitions)), InUse: inUse}
		var stored []coordinator.Stored
		if misplaced != nil {
			stored, err = misplaced(ctx, p.Partitions)
		}
		for _, s := range stored {
			p.Names = append(p.Names, extension.Misplaced(s))
		}
		p.Misplaced = len(stored)
		list = append(list, p)
	}
	add(topicref.Offsets, b.groups.PartitionsInUse(), b.groups.Misplaced)
	add(topicref.Transactions, b.transactions.PartitionsInUse(), b.transactions.Misplaced)
	if b.shares.service != nil {
		add(topicref.ShareState, b.shares.service.StatePartitionsInUse(), nil)
	}
	return list, err
}
