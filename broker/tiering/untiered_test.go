package tiering

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/tiering/tier"
)

func TestEachDeletionOfAnUntieredTopicNeedsTheRequestInZooKeeper(t *testing.T) {
	f := newFixture(t)
	for id := range byte(3) {
		f.appendValue(t, started(id+1))
	}
	requests := 1
	f.cfg.AsksToDelete = func(context.Context, tier.Partition) (bool, error) {
		requests--
		return requests >= 0, nil
	}
	_, err := f.empty(t.Context(), orders, true)
	require.NoError(t, err)
	assert.Equal(t, []byte{2, 3}, f.segments(t))
}
