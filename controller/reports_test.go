package controller

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestEveryUncleanElectionIsNamedAndCounted(t *testing.T) {
	const partitions = uncleanPerLine + 1
	orders := &topic{partitions: map[int32]*partition{}}
	c := &Core{cluster: &cluster{topics: map[string]*topic{"orders": orders}}}
	before := map[TopicPartition]leadership{}
	for id := range int32(partitions + 1) {
		orders.partitions[id] = &partition{leadership: &leadership{leader: 3}}
		before[TopicPartition{Topic: "orders", Partition: id}] = leadership{isr: []int32{1, 2}}
	}
	before[TopicPartition{Topic: "orders", Partition: partitions}] = leadership{isr: []int32{1, 3}} // a clean election

	c.reportUncleanElections(sortedPartitions(before), before, forOfflineUnclean)
	require.Len(t, c.out, 2)
	assert.Equal(t, uncleanPerLine, strings.Count(c.out[0].(Log).Message, "(leader 3, ISR was 1,2)"))
	assert.Equal(t, Log{Level: LogWarn, Message: "Unclean leader election for 1 partition, committed records may be lost: " +
		"no replica in the ISR is online and an administrator requested it: orders-100 (leader 3, ISR was 1,2)"}, c.out[1])

	c.cluster = nil
	assert.Equal(t, Counts{UncleanElections: partitions}, c.Counts(), "the counter outlives a resignation")
}
