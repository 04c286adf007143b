package warning

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"barnabas/config/textfile"
	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/input/spelling"
	"barnabas/tools/plan"
)

// ResetOffsets checks moving a group from its committed offsets to new ones.
func ResetOffsets(ctx context.Context, src Source, group string, committed, to map[plan.Partition]int64) List {
	ctx, cancel := Bounded(ctx)
	defer cancel()
	if len(committed) == 0 && len(to) > 0 {
		return withoutOffsets(ctx, src, group)
	}
	forward := slices.DeleteFunc(cluster.PartitionsOf(committed), func(p plan.Partition) bool {
		offset, moves := to[p]
		return !moves || offset <= committed[p]
	})
	// Records that retention has deleted are not skipped. A start that is unknown counts as 0.
	starts, _, _ := src.Offsets(ctx, forward, cluster.Earliest)
	var skipped int64
	var partitions []plan.Partition
	for _, p := range forward {
		if n := to[p] - max(committed[p], starts[p]); n > 0 {
			skipped, partitions = skipped+n, append(partitions, p)
		}
	}
	if skipped == 0 {
		return nil
	}
	amount := phrase.Count(skipped, "offset")
	groups, _ := src.Groups(ctx)
	if slices.ContainsFunc(groups, func(g cluster.ListedGroup) bool { return g.Name == group && g.Type == queues.Type }) {
		amount = "up to " + amount // some above the start offset may be finished
	}
	return List{skippedRecords.with(group, amount, textfile.List(partitions, ", "))}
}

func withoutOffsets(ctx context.Context, src Source, group string) List {
	groups, _ := src.Groups(ctx)
	var names []string
	for _, g := range groups {
		if g.Name == group {
			return nil
		}
		names = append(names, g.Name)
	}
	hint := ""
	if like := spelling.Closest(group, names); like != nil {
		hint = " Did you mean " + like[0] + "?"
	}
	return List{newGroup.with(group, hint)}
}

// NewGroupType says which type of group a reset creates, given the result of Cluster.TypeOfNewGroup.
func NewGroupType(group, groupType string) List {
	switch groupType {
	case queues.Type:
		return List{newShareGroup.with(group)}
	case cluster.ConsumerType:
		return List{newConsumerGroup.with(group)}
	}
	return nil
}

// Redrive warns of sending a group's dead letters back to a topic. missing is why readers may lack groups.
func Redrive(group, topic string, readers []string, missing error) Warning {
	others := textfile.List(slices.DeleteFunc(slices.Clone(readers), func(name string) bool { return name == group }), ", ")
	if others = cmp.Or(others, "none found"); missing != nil {
		others += fmt.Sprintf(" (%v)", missing)
	}
	return redriveReaders.with(topic, group, others)
}

// RedriveCompaction warns of sending dead letters back to a topic that is compacted, or may be so
// because of unknown.
func RedriveCompaction(topic string, compacted bool, unknown error) List {
	switch {
	case unknown != nil:
		return List{redrivePolicyUnknown.with(topic, unknown)}
	case compacted:
		return List{redriveCompacted.with(topic)}
	}
	return nil
}

// DeadLetterTopic warns of a dead-letter topic that will not accept a group's letters.
func DeadLetterTopic(ctx context.Context, src *cluster.Cluster, group, topic string) List {
	ctx, cancel := Bounded(ctx)
	defer cancel()
	g := &queues.Group{DeadLetterTopic: topic, Copies: true}
	if s, err := src.Topology(ctx); err == nil && len(s.Brokers) > 0 {
		src.CheckDeadLetterTopics(ctx, s.Brokers[0].ID, g)
	}
	if g.Refusal == "" {
		return nil
	}
	return List{noDeadLetters.with(group, topic, g.Refusal)}
}
