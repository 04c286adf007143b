package tiering

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/tiering/tier"
	"barnabas/broker/unreferenced"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/remotesegment"
)

// upload stores a segment of orders as an earlier release did. With recorded, the metadata names it.
func (f *fixture) upload(t *testing.T, id byte, recorded bool) {
	s := tier.Segment{ID: tier.ID{id}, End: 10, State: tier.CopyFinished}
	_, err := f.cfg.Storage.Write(t.Context(), remotesegment.Upload{Segment: stored(orders, s), Records: strings.NewReader("x"), Size: 1})
	require.NoError(t, err)
	if recorded {
		f.appendValue(t, started(id))
		f.appendValue(t, tier.Record{Kind: tier.UpdateSegment, Partition: orders, Segment: s}.Encode())
	}
}

func (f *fixture) objects() int {
	files, _ := filepath.Glob(filepath.Join(f.root, "orders-*", "*", "*"))
	return len(files)
}

func TestOnlyARecordedRequestDeletesTheObjectsOfATopic(t *testing.T) {
	f := newFixture(t)
	f.upload(t, 1, true)
	sweep := f.newTopicSweep()
	f.topics[orders.Topic] = orders.TopicID
	for range 3 {
		require.NoError(t, sweep.run(t.Context()))
	}
	assert.Zero(t, f.Status(extension.Scope{}).Unreferenced, "a deletion that waits for a broker")
	for _, line := range f.logged.AllEntries() {
		assert.NotContains(t, line.Message, "barnabas recover")
	}
	delete(f.topics, orders.Topic)
	require.NoError(t, sweep.run(t.Context()))
	assert.Equal(t, 3, f.objects(), "a missing znode")
	f.topics[orders.Topic] = tier.ID{8}
	require.NoError(t, sweep.run(t.Context()))
	assert.Equal(t, 3, f.objects(), "another topic id")
	assert.EqualValues(t, 3, f.Status(extension.Scope{}).Unreferenced)

	for range 2 {
		require.NoError(t, f.RecordDeletion(t.Context(), orders.Topic, Topic{orders.TopicID, 1}, 1234))
	}
	assert.Len(t, f.batches, 3, "one mark is enough")
	require.NoError(t, f.view(orders, func(s *tier.Segments) {
		at, _ := s.DeletionRequested()
		assert.EqualValues(t, 1234, at)
	}))
	f.topics[orders.Topic] = orders.TopicID
	require.NoError(t, sweep.run(t.Context()))
	assert.Equal(t, 3, f.objects(), "ZooKeeper still has the topic")
	delete(f.topics, orders.Topic)
	require.NoError(t, sweep.run(t.Context()))
	assert.Zero(t, f.objects())
	assert.Empty(t, f.segments(t))
	assert.Zero(t, f.Status(extension.Scope{}).Unreferenced)
}

func TestTheStoreIsRecognizedByTheClusterIDOrByASegment(t *testing.T) {
	for name, c := range map[string]struct {
		before, after    string
		recorded, stored bool
		wrong            bool
	}{
		"a new store":                   {after: "ours\n"},
		"a store of 1.0.0 or Kafka":     {recorded: true, stored: true, after: "ours\n"},
		"one that two clusters share":   {before: "theirs\n", recorded: true, stored: true, after: "theirs\nours\n"},
		"one that has lost its objects": {before: "ours", recorded: true, after: "ours"},
		"an empty mount point":          {recorded: true, wrong: true},
		"another cluster's":             {before: "theirs\n", after: "theirs\n", wrong: true},
	} {
		f := newFixture(t)
		if c.recorded {
			f.upload(t, 1, true)
		}
		if !c.stored {
			require.NoError(t, f.cfg.Storage.Delete(t.Context(), stored(orders, tier.Segment{ID: tier.ID{1}})))
		}
		owners := filepath.Join(f.root, remotesegment.OwnersObject)
		if c.before != "" {
			require.NoError(t, os.WriteFile(owners, []byte(c.before), 0o644))
		}
		assert.Equal(t, c.wrong, f.checkStore(t.Context(), true) != nil, name)
		assert.Equal(t, c.wrong, f.Status(extension.Scope{}).WrongStore != "", name)
		text, _ := os.ReadFile(owners)
		assert.Equal(t, c.after, string(text), name)
		if c.wrong {
			assert.ErrorIs(t, f.delete(t.Context(), orders, tier.Deletion(tier.Segment{ID: tier.ID{1}})), errWrongStore, name)
		}
	}
}

func TestUnreferencedObjectsAreListedAndDeleted(t *testing.T) {
	f := newFixture(t)
	f.topics[orders.Topic] = orders.TopicID
	f.upload(t, 1, true)
	f.upload(t, 2, false)
	name, approve := storedPartition(orders).Name(), func(extension.UnreferencedItem) error { return nil }
	for _, inDoubt := range []bool{true, false} {
		items, err := f.Unreferenced(t.Context())
		require.NoError(t, err)
		require.Len(t, items, 1)
		assert.Equal(t, name, items[0].Name)
		assert.Equal(t, inDoubt, items[0].InDoubt, items[0].Reason)
		assert.Positive(t, items[0].Bytes)

		before := f.objects()
		assert.Error(t, f.DeleteUnreferenced(t.Context(), name, func(extension.UnreferencedItem) error { return assert.AnError }))
		assert.Equal(t, before, f.objects())
		require.NoError(t, f.DeleteUnreferenced(t.Context(), name, approve))
		assert.Equal(t, before-3, f.objects())
		assert.ErrorIs(t, f.DeleteUnreferenced(t.Context(), name, approve), unreferenced.ErrNoItem)
		delete(f.topics, orders.Topic)
	}
	assert.ErrorIs(t, f.DeleteUnreferenced(t.Context(), "../"+name, approve), unreferenced.ErrNoItem)
}
