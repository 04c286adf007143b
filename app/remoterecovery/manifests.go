// Package remoterecovery is the part of `barnabas recover` that works with remote segments. It rebuilds
// __remote_log_metadata from their manifests, and attaches them to a partition that has lost all its
// replicas. It never changes the store.
package remoterecovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/remotesegment"
)

// Tiering implements recovery.Tiering.
type Tiering struct{}

// downloads is how many manifests are read at a time.
const downloads = 16

func stored(p tier.Partition) remotesegment.Partition {
	return remotesegment.Partition{Topic: p.Topic, TopicID: p.TopicID, Partition: p.Index}
}

// readManifests returns the whole segments among listed, by offset, and why the others are unusable.
// Any other failure is an error: a store that does not respond says nothing about its objects.
func readManifests(
	ctx context.Context, store *remotesegment.Storage, listed []remotesegment.Listed, read func(),
) (segments []tier.Segment, unusable []string, _ error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var next atomic.Int64
	var mu sync.Mutex
	var workers sync.WaitGroup
	for range min(downloads, len(listed)) {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(listed)) && ctx.Err() == nil; i = next.Add(1) - 1 {
				s, err := describe(ctx, store, listed[i])
				mu.Lock()
				switch {
				case err == nil:
					segments = append(segments, s)
				case errors.Is(err, remotesegment.ErrNotFound), errors.Is(err, remotesegment.ErrCorrupt), errors.Is(err, remotesegment.ErrArchived):
					unusable = append(unusable, err.Error())
				default:
					cancel(err)
				}
				mu.Unlock()
				read()
			}
		})
	}
	workers.Wait()
	slices.Sort(unusable)
	// Of two segments with one start, Kafka finds the one that finished last, so the longer comes last.
	slices.SortFunc(segments, func(a, b tier.Segment) int {
		return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End), slices.Compare(a.ID[:], b.ID[:]))
	})
	return segments, unusable, context.Cause(ctx)
}

func describe(ctx context.Context, store *remotesegment.Storage, l remotesegment.Listed) (tier.Segment, error) {
	u, err := store.Describe(ctx, l)
	if err != nil {
		return tier.Segment{}, err
	}
	s := tier.Segment{ID: l.Segment.ID, Start: l.Segment.StartOffset, End: u.EndOffset + 1, MaxTimestamp: u.MaxTimestamp,
		Time: u.EventTimestamp, Size: int32(u.Size), Broker: u.BrokerID}
	for epoch, start := range u.Epochs {
		s.Epochs = append(s.Epochs, tier.Epoch{Epoch: epoch, Start: start})
	}
	// Decoding sorts the epochs, and refuses what a broker would refuse.
	r, err := tier.Decode(tier.Record{Kind: tier.AddSegment, Segment: s}.Encode())
	if err != nil {
		return s, fmt.Errorf("%w: %v", remotesegment.ErrCorrupt, err)
	}
	return r.Segment, nil
}
