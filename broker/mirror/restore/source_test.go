package restore

import (
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

func TestAPointIsASourceUnderItsNewNames(t *testing.T) {
	point := &backupstore.Point{
		Topics: []backupstore.Topic{
			{Name: "hidden", ID: "1", Partitions: []backupstore.Partition{{End: 1}}},
			{Name: "orders", ID: "2", Replicas: 3, Epoch: 7, Partitions: []backupstore.Partition{{Start: 2, End: 5}}},
		},
		Groups: []mirrorstate.GroupOffsets{
			{Group: "billing", Offsets: []mirrorstate.Offset{{Topic: "hidden", Offset: 1}, {Topic: "orders", Offset: 4}}},
			{Group: "excluded", Offsets: []mirrorstate.Offset{{Topic: "orders", Offset: 4}}},
			{Group: "workers", Share: &mirrorstate.Share{Configs: map[string]string{"a": "b"}}},
		},
	}
	s := NewSource(point, mirrorstate.Backup{Renames: map[string]string{"orders": "hidden"}})

	metadata, _ := s.Metadata(false)
	assert.Equal(t, map[string]mirror.SourceTopic{"hidden": {ID: "2", Partitions: 1, Replicas: 3, Epoch: 7}}, metadata.Topics)
	both := map[string]int{"hidden": 1, "orders": 1}
	starts, _ := s.Starts(both)
	assert.Equal(t, map[string][]int64{"hidden": {2}}, starts)
	ends, _ := s.Ends(both)
	assert.Equal(t, map[string][]int64{"hidden": {5}}, ends)
	configs, _ := s.Configs([]string{"hidden", "orders"})
	assert.Equal(t, []string{"hidden"}, slices.Collect(maps.Keys(configs)))
	groups, _ := s.Groups(func(name string) bool { return name != "excluded" }, false)
	assert.Equal(t, []mirror.SourceGroup{
		{GroupOffsets: mirrorstate.GroupOffsets{Group: "billing", Offsets: []mirrorstate.Offset{{Topic: "hidden", Offset: 4}}}},
		{GroupOffsets: mirrorstate.GroupOffsets{Group: "workers", Share: &mirrorstate.Share{}}},
	}, groups)
}
