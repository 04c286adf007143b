package metadata

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/removal"
)

func TestWhichPartitionsCountAsAdded(t *testing.T) {
	for name, c := range map[string]struct {
		whole  bool // the first update says that it has all partitions
		update kmsg.UpdateMetadataRequestTopicState
		added  bool
	}{
		"a new partition":                      {update: topic("a", 1, partitionState(1, 1, 0)), added: true},
		"an offline one that Kafka sends late": {update: topic("a", 1, partitionState(1, NoLeader, 3))},
		"one whose creation was missed":        {whole: true, update: topic("a", 1, partitionState(1, 1, 3)), added: true},
		"a known partition":                    {whole: true, update: topic("a", 1, partitionState(0, 2, 0))},
		"a new topic":                          {whole: true, update: topic("b", 2, partitionState(1, 1, 0))},
		"a recreated topic":                    {whole: true, update: topic("a", 2, partitionState(0, 1, 0), partitionState(1, 1, 0))},
	} {
		cache := NewCache()
		var got, want []topicref.TopicPartition
		cache.OnGrowth = func(added []topicref.TopicPartition) {
			got = append(got, added...)
			require.True(t, cache.Load().LacksPartition(added[0]), "no reader has it yet")
		}
		first := request(1, topic("a", 1, partitionState(0, 1, 0)))
		removal.Request{Whole: c.whole}.Attach(first)
		apply(t, cache, first)
		apply(t, cache, request(1, c.update))
		if c.added {
			want = []topicref.TopicPartition{{Topic: "a", Partition: 1}}
		}
		require.Equal(t, want, got, name)
	}
}
