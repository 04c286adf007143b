package api

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/broker/coordinator"
	"barnabas/broker/group"
	"barnabas/broker/metadata"
	"barnabas/internal/storage/record"
)

// fakeTopic is a coordinator's topic that starts empty and accepts every append.
type fakeTopic struct{ next atomic.Int64 }

func (p *fakeTopic) Append(_ int32, batch []byte, _ coordinator.Terms, done func(int64, error)) {
	n := int64(record.Batch(batch).Count())
	done(p.next.Add(n)-n, nil)
}

func (*fakeTopic) Began(int32)                         {}
func (*fakeTopic) Ended(int32)                         {}
func (*fakeTopic) Leads(int32) bool                    { return true }
func (*fakeTopic) Confirm(context.Context, int32) bool { return true }
func (*fakeTopic) Replaced(int32) bool                 { return false }

func (p *fakeTopic) Read(context.Context, int32, func(record.Entry)) error { return nil }

// fakeLegacy is an in-memory fake of the offsets that old clients store in ZooKeeper under
// /consumers.
type fakeLegacy struct{ offsets sync.Map }

// legacyKey copies no name, since the test of the API table bounds a request's allocations.
type legacyKey struct {
	group, topic string
	partition    int32
}

func (p *fakeLegacy) Commit(_ context.Context, name, topic string, partition int32, offset int64) error {
	p.offsets.Store(legacyKey{name, topic, partition}, offset)
	return nil
}

func (p *fakeLegacy) Fetch(_ context.Context, name, topic string, partition int32) (int64, bool, error) {
	offset, found := p.offsets.Load(legacyKey{name, topic, partition})
	if !found {
		return 0, false, nil
	}
	return offset.(int64), true, nil
}

// newGroups returns a group coordinator that leads all 50 partitions of the offsets topic, and so
// coordinates every group.
func newGroups(t testing.TB, cache *metadata.Cache) *group.Coordinator {
	groups := group.New(group.Config{
		Core:                group.CoreConfig{InitialRebalanceDelayMs: 100, MaxSize: 1000, OffsetMetadataMaxBytes: 4096, OffsetsRetentionMs: 1e9, Format: group.FormatSince23},
		MinSessionTimeoutMs: 6000, MaxSessionTimeoutMs: 1_800_000, ExpiryCheck: time.Hour,
		Partitions: func() (int32, bool) {
			if topic := cache.Load().Topic(offsetsTopic); topic != nil {
				return int32(len(topic.Partitions)), true
			}
			return 50, false
		},
		Now: time.Now, Log: discardLogger(),
	}, &fakeTopic{})
	for p := range int32(50) {
		groups.Lead(p, 0)
	}
	t.Cleanup(groups.Close)
	require.Eventually(t, func() bool {
		loaded := make(chan error, 1)
		groups.List(func(_ []group.Listed, err error) { loaded <- err })
		return <-loaded == nil
	}, time.Minute, time.Millisecond)
	return groups
}
