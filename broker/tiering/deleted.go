package tiering

import (
	"context"
	"errors"
	"slices"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/remotesegment"
)

// RecordDeletion writes the records that let the objects of a topic be deleted. at is when the
// deletion was requested, in milliseconds.
func (m *Manager) RecordDeletion(ctx context.Context, name string, topic Topic, at int64) error {
	for i := range topic.Partitions {
		// Every broker with a replica does this. They start at different partitions, so few are written twice.
		p := tier.Partition{Topic: name, TopicID: topic.ID, Index: int32((int64(i) + 31*int64(m.cfg.BrokerID)) % int64(topic.Partitions))}
		if err := m.mark(ctx, p, at); err != nil {
			return err
		}
	}
	return nil
}

func (m *Manager) mark(ctx context.Context, p tier.Partition, at int64) error {
	unmarked := false
	err := m.viewIfTiered(ctx, p, func(s *tier.Segments) {
		_, marked := s.DeletionRequested()
		unmarked = !marked
	})
	if err != nil || !unmarked {
		return err
	}
	return m.write(ctx, tier.DeletionMark(p, m.cfg.BrokerID, at), tier.RecordDeleteStarted)
}

// topicSweep deletes the remote segments of deleted topics, for the partitions of the metadata topic
// that this broker leads.
type topicSweep struct {
	*Manager
	// A partition is done after a few sweeps in a row that found nothing, since its last leader may
	// still have been uploading.
	emptySweeps map[tier.Partition]int
	unmarked    map[tier.Partition]int // sweeps that found neither the topic nor a request to delete it
	failed      map[tier.Partition]bool
}

const enoughSweeps = 3

func (m *Manager) newTopicSweep() *topicSweep {
	return &topicSweep{Manager: m, emptySweeps: map[tier.Partition]int{}}
}

func (w *topicSweep) run(ctx context.Context) error {
	shards, err := w.openTopic(ctx, false)
	failed, unmarked := map[tier.Partition]bool{}, map[tier.Partition]int{}
	var kept keptObjects
	for _, s := range shards {
		if leader, err := w.leaderOf(s); err != nil || leader.Leader != w.cfg.BrokerID {
			continue
		}
		if unread := w.read(ctx, s); unread != nil {
			err, failed[s.name()] = unread, true
			continue
		}
		for p, v := range w.vanished(s) {
			if len(v.segments) == 0 && (!v.marked || w.emptySweeps[p] >= enoughSweeps) {
				continue
			}
			// A topic leaves the cluster's metadata when its deletion starts, and ZooKeeper when it ends.
			znode, failure := w.lookupKeptToo(ctx, p)
			switch {
			case failure == nil && znode.has(p):
			case failure == nil && v.marked:
				failure = w.delete(ctx, p, v.segments)
			case failure == nil || w.unmarked[p] > 0 && !v.marked:
				unmarked[p] = w.unmarked[p] + 1
				w.keep(p, v.segments, unmarked[p], &kept)
			}
			if failure != nil {
				err, failed[p] = failure, true
			}
		}
	}
	for p := range w.failed {
		if !failed[p] { // It has succeeded, or is now the work of another broker.
			w.forget(p)
		}
	}
	w.failed, w.unmarked = failed, unmarked
	w.kept.Store(&kept)
	return err
}

// keptObjects counts the objects of topic ids that are gone without a recorded deletion.
type keptObjects struct{ objects, bytes int64 }

// keep reports a partition from its second sweep on: the znode of a deleted topic may go before the
// mark is written.
func (w *topicSweep) keep(p tier.Partition, segments []tier.Segment, sweeps int, kept *keptObjects) {
	if sweeps < 2 {
		return
	}
	kept.objects, kept.bytes = kept.objects+3*int64(len(segments)), kept.bytes+sizeOf(segments)
	if sweeps == 2 {
		w.cfg.Log.WithField("partition", p.String()).Warnf("The cluster has no topic with id %s, and no deletion of it is recorded, so its %d remote "+
			"segments are kept. If ZooKeeper's data was lost or restored, run 'barnabas recover'; otherwise see 'barnabas unreferenced list'", p.TopicID, len(segments))
	}
}

func sizeOf(segments []tier.Segment) (bytes int64) {
	for _, s := range segments {
		bytes += int64(s.Size)
	}
	return bytes
}

// delete deletes the objects of a marked partition whose topic ZooKeeper no longer has.
func (w *topicSweep) delete(ctx context.Context, p tier.Partition, segments []tier.Segment) error {
	found, err := w.deletePartition(ctx, p, segments)
	if w.emptySweeps[p]++; found || err != nil {
		w.emptySweeps[p] = 0
	}
	return err
}

// lookupKeptToo is LookupTopic, for which a topic that can be undeleted still exists. A topic moves
// between the two states in both directions, so one of them is looked at twice.
func (m *Manager) lookupKeptToo(ctx context.Context, p tier.Partition) (Topic, error) {
	znode, err := m.cfg.LookupTopic(ctx, p.Topic)
	if err != nil || znode.has(p) || m.cfg.Kept == nil {
		return znode, err
	}
	if kept, err := m.cfg.Kept(ctx, p.TopicID); kept || err != nil {
		return Topic{ID: p.TopicID, Partitions: p.Index + 1}, err
	}
	return m.cfg.LookupTopic(ctx, p.Topic)
}

// has tells whether a partition belongs to the topic, or may: an old tool can remove the znode's id.
func (t Topic) has(p tier.Partition) bool {
	return t.Partitions > 0 && (t.ID == p.TopicID || t.ID == tier.ID{})
}

type vanishedPartition struct {
	segments []tier.Segment
	marked   bool
}

// vanished returns the partitions whose topic id is not in the cluster's metadata.
func (m *Manager) vanished(s *shard) map[tier.Partition]vanishedPartition {
	cluster, gone := m.cfg.Cluster.Load(), map[tier.Partition]vanishedPartition{}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for p, segments := range s.partitions {
		if t := cluster.Topic(p.Topic); t == nil || t.ID != p.TopicID {
			_, marked := segments.DeletionRequested()
			gone[p] = vanishedPartition{slices.Collect(segments.All()), marked}
		}
	}
	return gone
}

// deletePartition deletes all objects of a marked partition. It returns false if none was left.
func (m *Manager) deletePartition(ctx context.Context, p tier.Partition, segments []tier.Segment) (found bool, err error) {
	for _, s := range segments {
		if err := m.delete(ctx, p, tier.Deletion(s)); err != nil && !errors.Is(err, errNotAllowed) {
			return true, err
		}
	}
	listed, err := m.listIfAllowed(ctx, p)
	if err == nil {
		err = m.deleteListed(ctx, listed)
	}
	return len(segments)+len(listed) > 0, m.storeHealth.note(ctx, operation{p, listing}, err)
}

func (m *Manager) deleteListed(ctx context.Context, listed []remotesegment.Listed) (err error) {
	if len(listed) > 0 {
		err = m.checkStore(ctx, false)
	}
	for i := 0; i < len(listed) && err == nil; i++ {
		err = m.cfg.Storage.Delete(ctx, listed[i].Segment)
	}
	return err
}
