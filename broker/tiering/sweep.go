package tiering

import (
	"context"
	"errors"
	"slices"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/base/phrase"
	"barnabas/internal/storage/remotesegment"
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
	err = t.m.view(t.id, func(s *tier.Segments) { listed = unnamed(listed, s) })
	if err == nil && len(listed) > 0 {
		err = errors.Join(t.log.CheckpointStartOffset(), t.m.checkStore(ctx, false))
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
			t.logger.Warnf("Remote storage has %s (%d bytes) that %s does not name; they are kept, since metadata may have been lost",
				phrase.Count(objects, "object"), bytes, tier.MetadataTopic)
		}
		t.mu.unreferenced, t.mu.unreferencedBytes = objects, bytes
	})
	return nil
}

// unnamed filters a listing down to the segments without live metadata.
func unnamed(listed []remotesegment.Listed, s *tier.Segments) []remotesegment.Listed {
	return slices.DeleteFunc(listed, func(l remotesegment.Listed) bool {
		_, live := s.Get(l.Segment.ID)
		return live
	})
}
