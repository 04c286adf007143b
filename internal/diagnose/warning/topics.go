package warning

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/base/topicref"
	"barnabas/textfile"
)

// internalTopics says what the brokers assign to the partitions of their own topics, and what happens
// when they do not find its records.
var internalTopics = map[string]struct{ keys, loss string }{
	cluster.GroupOffsetsTopic:   {"Groups", "groups lose their committed offsets"},
	"__transaction_state":       {"Transactional ids", "transactional ids lose their state, and open transactions hang"},
	topicref.ShareState:         {"Share partitions", "share groups lose their start offsets and acknowledgements"},
	cluster.RemoteMetadataTopic: {"Tiered partitions", "the remote records of tiered topics become unreadable"},
}

// CreateTopic checks a new topic. controller returns the broker that has the default replication
// factor, or -1.
func CreateTopic(ctx context.Context, src Source, spec cluster.TopicSpec, controller func(context.Context) int32) List {
	ctx, cancel := Bounded(ctx)
	defer cancel()
	c := topicChange{cluster.Topic{ReplicationFactor: int(spec.ReplicationFactor)}, valuesOf(spec.Settings)}
	if c.ReplicationFactor < 1 && c.sets(minISR) {
		if id := controller(ctx); id >= 0 {
			configs, _ := src.BrokerConfig(ctx, id)
			if value := find(configs, "default.replication.factor").Value; value != nil {
				c.ReplicationFactor, _ = strconv.Atoi(*value)
			}
		}
	}
	// The other configs take nothing away from a topic that has no records or clients yet.
	c.Settings = maps.Clone(c.to)
	maps.DeleteFunc(c.Settings, func(name, _ string) bool { return name == minISR || name == retentionMs || name == retentionBytes })
	list := c.warnings()
	if ms, deletes := c.newRetention(retentionMs); deletes && ms < time.Hour.Milliseconds() {
		list = append(list, shortRetention.with(cluster.FormatDuration(time.Duration(ms)*time.Millisecond)))
	}
	if spec.ReplicationFactor == 1 {
		list = append(list, unreplicated.with())
	}
	return list
}

// AddPartitions checks adding partitions to a topic.
func AddPartitions(topic string) List {
	if internal, is := internalTopics[topic]; is {
		return List{internalGrowth.with(internal.keys, topic, internal.loss)}
	}
	return List{keysMove.with()}
}

// DeleteTopic checks the deletion of a topic.
func DeleteTopic(topic string) List {
	if internal, is := internalTopics[topic]; is {
		return List{internalDeletion.with(topic, internal.loss)}
	}
	return nil
}

// DeleteRecords checks the deletion of records of one topic.
func DeleteRecords(ctx context.Context, src Source, topic string, deletions []cluster.RecordDeletion) List {
	list := DeleteTopic(topic)
	texts := src.DeletionWarnings(ctx, deletions)
	if ctx.Err() != nil {
		texts = []string{"Whether the groups have consumed these records is unknown: the brokers did not respond in time."}
	}
	for _, text := range texts {
		list = append(list, unconsumedRecords.with(text))
	}
	return list
}

// Replicas checks a reassignment. topics has the min.insync.replicas that are known.
func Replicas(w *cluster.World, to plan.Assignment, topics []cluster.Topic) (list List) {
	least, rackOf := map[string]int{}, map[int32]string{}
	for _, t := range topics {
		least[t.Name] = t.MinISR
	}
	for _, b := range w.Brokers {
		rackOf[b.ID] = b.Rack
	}
	// The rack of a broker that is down is unknown, so the count has two bounds.
	racks := func(replicas []int32) (atLeast, atMost int) {
		known := map[string]bool{}
		for _, id := range replicas {
			if rackOf[id] == "" {
				atMost++
			} else {
				known[rackOf[id]] = true
			}
		}
		return len(known), len(known) + atMost
	}
	hits := map[rule][]plan.Partition{}
	for _, p := range w.Partitions {
		n := len(to[p.Partition])
		if n == 0 || slices.Equal(p.Replicas, to[p.Partition]) {
			continue
		}
		add := func(applies bool, r rule) {
			if applies {
				hits[r] = append(hits[r], p.Partition)
			}
		}
		fewer := n < len(p.Replicas)
		before, _ := racks(p.Replicas)
		_, after := racks(to[p.Partition])
		add(fewer && n < least[p.Topic], belowMinISR)
		add(fewer && n > 1 && n == least[p.Topic], atMinISR)
		add(fewer && n == 1, oneReplica)
		add(fewer && n > 1, fewerReplicas)
		add(after < before && n > 1, fewerRacks)
	}
	for _, r := range []rule{belowMinISR, atMinISR, oneReplica, fewerReplicas, fewerRacks} {
		if len(hits[r]) > 0 {
			list = append(list, r.with(textfile.List(hits[r], ", ")))
		}
	}
	return list
}
