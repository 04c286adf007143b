package tiering

import (
	"context"
	"errors"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/remotesegment"
)

// emptyUntiered deletes the remote segments of the partitions that this broker leads and whose
// topics have turned off tiered storage with remote.log.delete.on.disable=true.
func (m *Manager) emptyUntiered(ctx context.Context) {
	var emptyRounds map[tier.Partition]int
	m.repeat(ctx, m.cfg.Interval, nil, func(ctx context.Context) (failed error) {
		before := emptyRounds
		emptyRounds = map[tier.Partition]int{}
		for _, replica := range m.cfg.Replicas() {
			log := replica.Log()
			if log == nil || !log.Config().RemoteDropped || topicref.OfBrokers(log.TP().Topic) || !replica.Status().IsLeader {
				continue
			}
			// A delayed request may still store an object, so the store is listed for a while.
			p, found := partitionOf(log), false
			err := log.DropRemote()
			if err == nil {
				found, err = m.empty(ctx, p, before[p] < deletedTopicRounds)
			}
			if emptyRounds[p] = 0; err == nil && !found {
				emptyRounds[p] = before[p] + 1
			}
			failed = errors.Join(failed, err)
		}
		for p := range before {
			if n, leads := emptyRounds[p]; !leads || n == 1 {
				m.forget(p)
			}
		}
		return failed
	})
}

// empty deletes a partition's remote segments as long as its topic asks for that. With list, it also
// deletes the objects of segments that are recorded as deleted. It reports whether it found any.
func (m *Manager) empty(ctx context.Context, p tier.Partition, list bool) (found bool, err error) {
	var jobs []tier.Job
	if err := m.viewIfTiered(ctx, p, func(s *tier.Segments) { jobs = s.DeleteAll() }); err != nil {
		return false, err
	}
	for _, job := range jobs {
		if asked, err := m.cfg.AsksToDelete(ctx, p); err != nil || !asked {
			return true, err
		}
		if err := m.delete(ctx, p, job); err != nil && !errors.Is(err, errNotAllowed) {
			return true, err
		}
	}
	if !list || m.shardOf(p) == nil {
		return len(jobs) > 0, nil
	}
	listed, err := m.listIfAllowed(ctx, p)
	for _, l := range listed {
		orphan := false
		if err == nil {
			err = m.view(p, func(s *tier.Segments) { orphan = s.Deleted(l.Segment.ID) })
		}
		if orphan {
			found, err = true, m.deleteListed(ctx, []remotesegment.Listed{l})
		}
	}
	return found || len(jobs) > 0, m.storeHealth.note(ctx, operation{p, listing}, err)
}

// viewIfTiered catches up and calls view. Without a metadata topic it does nothing, and creates none.
func (m *Manager) viewIfTiered(ctx context.Context, p tier.Partition, f func(*tier.Segments)) error {
	if m.shardOf(p) == nil {
		if znode, err := m.cfg.LookupTopic(ctx, tier.MetadataTopic); err != nil || znode.Partitions == 0 {
			return err
		}
	}
	if err := m.catchUp(ctx, p); err != nil {
		return err
	}
	return m.view(p, f)
}

// RemoteSegments counts the segments of a topic whose deletion has not finished.
func (m *Manager) RemoteSegments(ctx context.Context, topic string) (n int, err error) {
	znode, err := m.cfg.LookupTopic(ctx, topic)
	for i := int32(0); i < znode.Partitions && err == nil; i++ {
		err = m.viewIfTiered(ctx, tier.Partition{Topic: topic, TopicID: znode.ID, Index: i}, func(s *tier.Segments) { n += s.Len() })
	}
	return n, err
}
