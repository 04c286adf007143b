package scrub

import (
	"cmp"
	"context"
	"slices"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
)

// Remote is the remote segments of the broker's tiered replicas. Tiered storage checks them in the
// background itself, so only requested scrubs read them here.
type Remote interface {
	Scrub(ctx context.Context, tp topicref.TopicPartition, pace func(bytes int) error) error
	ScrubBytes(extension.Scope) int64
	Damage(extension.Scope) []extension.DamagedRange
	DamageFound() int64
	Skip(extension.Skip) (found bool, err error)
	// CheckNoCopy fails if the store may have offsets of a local range that is about to be skipped.
	CheckNoCopy(context.Context, extension.Skip) error
}

// IncludeRemote adds remote segments to requested scrubs, the status and skips. It must be called before
// any other method. remote may be nil.
func (s *Scrubber) IncludeRemote(remote Remote) { s.remote = remote }

func (r *reader) scrubRemote(l Log) error {
	if r.s.remote == nil {
		return nil
	}
	return r.s.remote.Scrub(r.ctx, l.TP(), func(bytes int) error {
		r.s.mu.Lock()
		r.onRead(int64(bytes))
		r.s.mu.Unlock()
		return r.wait(int64(bytes))
	})
}

func (s *Scrubber) addRemoteDamage(status *extension.StorageStatus, scope extension.Scope) {
	if s.remote == nil {
		return
	}
	ranges := s.remote.Damage(scope)
	slices.SortFunc(ranges, func(a, b extension.DamagedRange) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From))
	})
	status.Unrepaired += len(ranges)
	status.Ranges = append(status.Ranges, ranges[:min(len(ranges), extension.MaxRanges-len(status.Ranges))]...)
}
