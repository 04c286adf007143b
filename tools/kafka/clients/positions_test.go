package clients

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAMemberBeginsAtItsOffsetOrWhereTheResetSays(t *testing.T) {
	known, unknown := logRange{start: 10, highWatermark: 30, end: 20}, logRange{-1, -1, -1}
	for _, c := range []struct {
		committed        int64
		log              logRange
		earliest, latest int64
	}{{-1, known, 10, 20}, {15, known, 15, 15}, {25, known, 25, 25}, {30, known, 30, 30}, {5, known, 10, 20}, {31, known, 10, 20},
		{-1, unknown, -1, -1}, {15, unknown, 15, 15}} {
		assert.Equal(t, c.earliest, startOf(c.committed, c.log, true), "%+v", c)
		assert.Equal(t, c.latest, startOf(c.committed, c.log, false), "%+v", c)
	}
}

func TestOnlyKnownPositionsOfAssignedPartitionsAreCommitted(t *testing.T) {
	at := func(offset int64) kgo.EpochOffset { return kgo.EpochOffset{Offset: offset} }
	p := newPositions()
	p.begin(topicPartition{"t", 0}, at(0), -1)
	p.begin(topicPartition{"t", 1}, at(7), 7)
	p.begin(topicPartition{"t", 2}, at(-1), -1)
	p.pass(&kgo.Record{Topic: "t", Partition: 3, Offset: 4})
	assert.Equal(t, partitionOffsets{"t": {0: at(0)}}, p.uncommitted())

	p.setCommitted(p.uncommitted())
	p.pass(&kgo.Record{Topic: "t", Partition: 1, Offset: 7})
	p.pass(&kgo.Record{Topic: "t", Partition: 2, Offset: 40})
	assert.Equal(t, partitionOffsets{"t": {1: at(8), 2: at(41)}}, p.uncommitted())

	p.forget(func(p topicPartition) bool { return p.Partition == 1 })
	assert.Equal(t, partitionOffsets{"t": {2: at(41)}}, p.uncommitted())
}
