package tiering

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/commitlog"
	"barnabas/internal/engine/tiering/remotesegment"
	"barnabas/internal/engine/tiering/tier"
)

// The sweeps run after these multiples of the task interval: by default two minutes and an hour.
const (
	deletedTopicRounds = 4
	orphanRounds       = 120
)

// sweepOrphans deletes the objects of the partition that a crash or a delayed request left behind.
func (t *task) sweepOrphans(ctx context.Context) error {
	storage := t.m.cfg.Storage
	note := func(err error) error { return t.m.storeHealth.note(ctx, operation{t.id, listing}, err) }
	start := t.log.StartOffset()
	listed, err := t.m.listIfAllowed(ctx, t.id)
	if note(err) != nil {
		return err
	}
	// An upload is recorded before its first object, so the metadata now has all that was listed.
	if err := t.m.catchUp(ctx, t.id); err != nil {
		return err
	}
	err = t.m.view(t.id, func(s *tier.Segments) {
		listed = slices.DeleteFunc(listed, func(l remotesegment.Listed) bool {
			_, live := s.Get(l.Segment.ID)
			return live
		})
	})
	if err == nil && len(listed) > 0 {
		err = t.log.CheckpointStartOffset()
	}
	if err != nil {
		return err
	}
	var objects, bytes int64
	for _, l := range listed {
		end, orphan := int64(0), false
		if l.Segment.StartOffset < start {
			if r, err := storage.Open(ctx, l.Segment); err == nil {
				end = r.EndOffset() + 1
			}
		}
		if err := t.m.view(t.id, func(s *tier.Segments) { orphan = s.Orphan(l.Segment.ID, end, start) }); err != nil {
			return err
		}
		if !orphan {
			objects, bytes = objects+int64(l.Objects), bytes+l.Bytes
		} else if err := storage.Delete(ctx, l.Segment); err != nil {
			return note(err)
		} else {
			t.logger.Infof("Deleted the orphaned objects of remote log segment %s", tier.ID(l.Segment.ID))
		}
	}
	t.update(func() {
		if objects > t.mu.unreferenced {
			t.logger.Warnf("Remote storage has %d objects (%d bytes) that %s does not name; they are kept, since metadata may have been lost",
				objects, bytes, tier.MetadataTopic)
		}
		t.mu.unreferenced, t.mu.unreferencedBytes = objects, bytes
	})
	return nil
}

// sweepDeletedTopics deletes the remote segments of deleted topics, for the partitions of the
// metadata topic that this broker leads.
func (m *Manager) sweepDeletedTopics(ctx context.Context) {
	// A partition is done after a few sweeps in a row that found nothing, since its last leader may
	// still have been uploading.
	const enough = 3
	emptySweeps, warned := map[tier.Partition]int{}, map[tier.Partition]bool{}
	var failedBefore map[tier.Partition]bool
	m.repeat(ctx, deletedTopicRounds*m.cfg.Interval, nil, func(ctx context.Context) error {
		shards, failed := m.openTopic(ctx, false)
		failedNow := map[tier.Partition]bool{}
		hosts := sync.OnceValues(func() (logHosts, error) { return m.listLogs(ctx) })
		for _, s := range shards {
			if leader, err := m.leaderOf(s); err != nil || leader.Leader != m.cfg.BrokerID {
				continue
			}
			if err := m.read(ctx, s); err != nil {
				failed, failedNow[s.name()] = err, true
				continue
			}
			for p, segments := range m.vanished(s) {
				if len(segments) == 0 && emptySweeps[p] >= enough {
					continue
				}
				if found, err := m.deletePartition(ctx, p, segments, hosts); errors.Is(err, errInDoubt) {
					if !warned[p] {
						m.cfg.Log.WithField("partition", p.String()).Warnf("The remote segments of topic id %s are kept, since %v", p.TopicID, err)
					}
					warned[p] = true
				} else if err != nil {
					failed, failedNow[p] = err, true
				} else if found {
					emptySweeps[p] = 0
				} else {
					emptySweeps[p]++
				}
			}
		}
		for p := range failedBefore {
			if !failedNow[p] { // It has succeeded, or is now the work of another broker.
				m.forget(p)
			}
		}
		failedBefore = failedNow
		return failed
	})
}

// vanished returns the segments of the partitions whose topic id is not in the cluster's metadata.
func (m *Manager) vanished(s *shard) map[tier.Partition][]tier.Segment {
	cluster, gone := m.cfg.Cluster.Load(), map[tier.Partition][]tier.Segment{}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for p, segments := range s.partitions {
		if t := cluster.Topic(p.Topic); t == nil || tier.ID(t.ID) != p.TopicID {
			gone[p] = slices.Collect(segments.All())
		}
	}
	return gone
}

// errInDoubt means that ZooKeeper lacks a topic id, but not because the topic was deleted.
var errInDoubt = errors.New("ZooKeeper may have been restored from a backup or changed by hand")

// isDeleted tells whether a partition's topic was deleted. The controller removes a topic's znode
// after all its replicas, so a log that remains contradicts a missing znode.
func (m *Manager) isDeleted(ctx context.Context, p tier.Partition, segments []tier.Segment, hosts func() (logHosts, error)) (bool, error) {
	znode, err := m.cfg.LookupTopic(ctx, p.Topic)
	if err != nil || znode.Partitions > 0 && (znode.ID == p.TopicID || znode.ID == tier.ID{}) {
		return false, err
	}
	if znode.Partitions == 0 {
		all, err := hosts()
		if broker, found := all[commitlog.TopicPartition{Topic: p.Topic, Partition: p.Index}]; found {
			return false, fmt.Errorf("%w: it lacks the topic, but broker %d still has the partition's log", errInDoubt, broker)
		}
		return err == nil, err
	}
	// An old tool can remove a topic's id from its znode, and the controller then assigns another. The
	// znode of a topic that was created anew is younger than the old topic's segments.
	oldest := int64(math.MaxInt64)
	for _, s := range segments {
		if s.State == tier.CopyFinished {
			oldest = min(oldest, s.Time)
		}
	}
	if oldest > znode.Created && oldest < math.MaxInt64 {
		return false, fmt.Errorf("%w: the topic has id %s there, but is older than these segments", errInDoubt, znode.ID)
	}
	for _, t := range m.tasks() {
		if t.id.TopicID == p.TopicID {
			return false, nil
		}
	}
	return true, nil
}

// logHosts has, for each partition with a log, one of the brokers that have it.
type logHosts map[commitlog.TopicPartition]int32

// listLogs asks the live brokers for their logs. A broker that denies the request reports none.
func (m *Manager) listLogs(ctx context.Context) (logHosts, error) {
	hosts := logHosts{}
	for broker := range m.cfg.Cluster.Load().Brokers {
		resp, err := m.cfg.Write(ctx, broker, kmsg.NewPtrDescribeLogDirsRequest(), 2)
		if err != nil {
			return nil, err
		}
		for _, dir := range resp.(*kmsg.DescribeLogDirsResponse).Dirs {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					hosts[commitlog.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = broker
				}
			}
		}
	}
	return hosts, nil
}

// deletePartition deletes all objects of a partition if its topic is deleted. It returns false if
// the topic is deleted and nothing was left.
func (m *Manager) deletePartition(
	ctx context.Context, p tier.Partition, segments []tier.Segment, hosts func() (logHosts, error),
) (found bool, err error) {
	if deleted, err := m.isDeleted(ctx, p, segments, hosts); !deleted {
		return true, err
	}
	for _, s := range segments {
		if err := m.delete(ctx, p, tier.Deletion(s)); err != nil && !errors.Is(err, errNotAllowed) {
			return true, err
		}
	}
	listed, err := m.listIfAllowed(ctx, p)
	for _, l := range listed {
		if err == nil {
			err = m.cfg.Storage.Delete(ctx, l.Segment)
		}
	}
	return len(segments)+len(listed) > 0, m.storeHealth.note(ctx, operation{p, listing}, err)
}
