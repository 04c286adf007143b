package refusedbatch

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

var start = time.Unix(1000, 0)

func batch(sequence int32) Batch {
	return Batch{Conn: 1, Topic: "t", Partition: 2, ProducerID: 3, Epoch: 4, Sequence: sequence}
}

func refusing(sequence int32) *Table {
	table := NewTable(3)
	table.Refused(start, batch(sequence))
	return table
}

func TestOnlyLaterBatchesOfTheSameStreamOvertake(t *testing.T) {
	table := refusing(5)
	assert.True(t, table.Overtakes(start, batch(6)))
	for name, change := range map[string]func(*Batch){
		"the retry":          func(b *Batch) { b.Sequence = 5 },
		"an earlier batch":   func(b *Batch) { b.Sequence = 4 },
		"another connection": func(b *Batch) { b.Conn++ },
		"another topic":      func(b *Batch) { b.Topic = "u" },
		"another partition":  func(b *Batch) { b.Partition++ },
		"another producer":   func(b *Batch) { b.ProducerID++ },
		"another epoch":      func(b *Batch) { b.Epoch++ },
	} {
		b := batch(6)
		change(&b)
		assert.False(t, table.Overtakes(start, b), name)
	}
}

func TestSequenceNumbersWrap(t *testing.T) {
	assert.True(t, refusing(math.MaxInt32).Overtakes(start, batch(0)))
	assert.False(t, refusing(0).Overtakes(start, batch(math.MaxInt32)))
}

func TestLaterBatchesDoNotProlongTheWaitForOneThatWasGivenUp(t *testing.T) {
	table := refusing(0)
	almost := start.Add(30*time.Second - 1)
	table.Refused(almost, batch(1))
	table.Failed(almost, batch(2))
	assert.True(t, table.Overtakes(almost, batch(1)))
	assert.False(t, table.Overtakes(start.Add(30*time.Second), batch(2)))
	assert.True(t, table.Empty())
}

func TestARefusedRetryIsRememberedAnew(t *testing.T) {
	table := refusing(0)
	table.Refused(start.Add(20*time.Second), batch(0))
	assert.True(t, table.Overtakes(start.Add(40*time.Second), batch(1)))
}

func TestARefusalEndsWithTheOutcomeOfItsRetry(t *testing.T) {
	for name, end := range map[string]func(*Table, time.Time, Batch){"stored": (*Table).Stored, "failed": (*Table).Failed} {
		table := refusing(5)
		end(table, start, batch(4))
		assert.True(t, table.Overtakes(start, batch(6)), "an earlier batch is %s", name)
		end(table, start, batch(5))
		assert.True(t, table.Empty(), name)
	}
}

func TestAFullTableForgetsTheOldestRefusal(t *testing.T) {
	table := NewTable(3)
	for id := range int64(10) {
		table.Refused(start, Batch{ProducerID: id})
	}
	for id := range int64(10) {
		assert.Equal(t, id >= 7, table.Overtakes(start, Batch{ProducerID: id, Sequence: 1}), "producer %d", id)
	}
	assert.Len(t, table.mu.byStream, 3)
}
