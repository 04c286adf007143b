package tiering

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/remotesegment"
)

func TestRecordsOfTheMetadataTopicThatWereTieredAreReadFromTheStore(t *testing.T) {
	for _, start := range []int64{0, 3} { // before and after remote.storage.enable is turned off
		f := newFixture(t)
		for id := range byte(5) {
			f.appendValue(t, started(id+1))
		}
		for i, offsets := range [][2]int64{{1, 4}, {0, 2}} {
			records := slices.Concat(f.batches[offsets[0]:offsets[1]]...)
			_, err := f.cfg.Storage.Write(t.Context(), remotesegment.Upload{Records: bytes.NewReader(records), Size: int64(len(records)),
				Segment: stored(tier.Partition{Topic: tier.MetadataTopic, TopicID: tier.ID{1}}, tier.Segment{ID: tier.ID{byte(i)}, Start: offsets[0]})})
			require.NoError(t, err)
		}
		f.start, f.local = start, 3
		if start == 0 {
			require.ErrorIs(t, f.catchUp(t.Context(), orders), errDiverged)
			require.ErrorIs(t, f.view(orders, nil), errUnknown)
		}
		assert.Equal(t, []byte{1, 2, 3, 4, 5}, f.segments(t))
	}
}
