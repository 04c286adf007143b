package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/broker/tiering/tier"
	"barnabas/broker/unreferenced"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/remotesegment"
)

// The Manager is the unreferenced.Source of remote data. An item is the objects of one partition.

// leftover is what the store has of a partition that nothing refers to.
type leftover struct {
	extension.UnreferencedItem
	live     bool                   // the topic exists
	listed   []remotesegment.Listed // of a live topic, only those that the metadata does not name
	segments []tier.Segment         // what the metadata names
}

// Unreferenced implements unreferenced.Source. Without permission to list the store, it still finds
// the partitions that the metadata names.
func (m *Manager) Unreferenced(ctx context.Context) (items []extension.UnreferencedItem, err error) {
	if _, err := m.readAll(ctx); err != nil {
		return nil, err
	}
	if err := m.checkStore(ctx, false); err != nil {
		return nil, err
	}
	all := map[tier.Partition]bool{}
	m.eachPartition(func(p tier.Partition, s *tier.Segments) {
		if s.Len() > 0 {
			all[p] = true
		}
	})
	listed, unlisted := m.cfg.Storage.Partitions(ctx)
	for _, p := range listed {
		all[listedPartition(p)] = true
	}
	for p := range all {
		l, err := m.leftoverOf(ctx, p)
		if err != nil {
			return items, err
		}
		if l != nil {
			items = append(items, l.UnreferencedItem)
		}
	}
	return items, unlisted
}

// leftoverOf returns nil if the partition has no unreferenced objects.
func (m *Manager) leftoverOf(ctx context.Context, p tier.Partition) (*leftover, error) {
	listed, err := m.cfg.Storage.List(ctx, storedPartition(p))
	denied := errors.Is(err, remotesegment.ErrDenied)
	if err != nil && !denied {
		return nil, err
	}
	// An upload is recorded before its first object, and a topic is created before that. So both are
	// read after the listing.
	znode, err := m.lookupKeptToo(ctx, p)
	if err != nil {
		return nil, err
	}
	l := &leftover{live: znode.has(p), listed: listed}
	l.Name, l.Topic, l.TopicID, l.Partition = storedPartition(p).Name(), p.Topic, p.TopicID.String(), p.Index
	var deletedAt int64
	var marked bool
	if err := m.viewIfTiered(ctx, p, func(s *tier.Segments) {
		deletedAt, marked = s.DeletionRequested()
		if l.segments = slices.Collect(s.All()); l.live {
			l.listed = unnamed(listed, s)
		}
	}); err != nil {
		return nil, err
	}
	for _, one := range l.listed {
		l.Bytes += one.Bytes
	}
	if denied {
		l.Bytes = sizeOf(l.segments)
	}
	switch {
	case len(l.listed) == 0 && (l.live || len(l.segments) == 0):
		return nil, nil
	case l.live:
		l.InDoubt, l.Reason = true, fmt.Sprintf("the topic exists, but %s does not name %d of its segments", tier.MetadataTopic, len(l.listed))
	case marked:
		l.Reason = "the topic was deleted at " + time.UnixMilli(deletedAt).UTC().Format(time.RFC3339)
	case len(l.segments) == 0:
		l.InDoubt, l.Reason = true, "neither a topic nor "+tier.MetadataTopic+" has this topic id; it may be another cluster's"
	case znode.Partitions > 0:
		l.InDoubt, l.Reason = true, "the topic now has the id "+znode.ID.String()+", and no deletion is recorded"
	default:
		l.Reason = "the topic does not exist, and no deletion is recorded"
	}
	return l, nil
}

// DeleteUnreferenced implements unreferenced.Source.
func (m *Manager) DeleteUnreferenced(ctx context.Context, name string, approve func(extension.UnreferencedItem) error) error {
	parsed, ok := remotesegment.ParsePartition(name)
	if !ok {
		return unreferenced.ErrNoItem
	}
	p := listedPartition(parsed)
	l, err := m.leftoverOf(ctx, p)
	if err != nil {
		return err
	} else if l == nil {
		return unreferenced.ErrNoItem
	}
	if err := errors.Join(approve(l.UnreferencedItem), m.checkStore(ctx, false)); err != nil {
		return err
	}
	m.cfg.Log.WithField("partition", p.String()).Warnf("Deleting the unreferenced objects in %s (%d bytes) on request: %s", name, l.Bytes, l.Reason)
	if l.live {
		return m.deleteListed(ctx, l.listed)
	}
	defer m.forget(p) // The operator gets the error, and the sweep completes a marked partition.
	if err = m.mark(ctx, p, time.Now().UnixMilli()); err == nil {
		_, err = m.deletePartition(ctx, p, l.segments)
	}
	return err
}
