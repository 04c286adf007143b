package remoterecovery

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/remotesegment"
)

func TestAnEmptyStoreIsRefusedIfRecordsAreOnlyRemote(t *testing.T) {
	store := &url.URL{Path: "/mnt/tier"}
	local := tieredPartition{Partition: tier.Partition{Topic: "t"}, start: 5, localStart: 5}
	remote := tieredPartition{Partition: tier.Partition{Topic: "t", Index: 1}, start: 5, localStart: 9}
	assert.NoError(t, checkNotEmpty(store, []tieredPartition{local}))
	assert.ErrorContains(t, checkNotEmpty(store, []tieredPartition{local, remote}), "offsets 5 to 8 of t-1 are only remote")
	local.listed = make([]remotesegment.Listed, 1)
	assert.NoError(t, checkNotEmpty(store, []tieredPartition{local, remote}))
}
