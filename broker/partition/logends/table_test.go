package logends

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestTheNextProcessFindsTheLogEndsOfItsGeneration(t *testing.T) {
	memory := &Heap{}
	table := New(memory)
	table.Reset()
	for partition := range int32(100) {
		table.Track("a", partition, 0).Set(int64(partition) + 5)
	}
	known := func(generation int64, topic string) bool {
		_, known := New(memory).Previous().End(generation, topic, 99)
		return known
	}
	assert.False(t, known(7, "a"), "the table has no generation yet")

	table.SetGeneration(7)
	end, _ := New(memory).Previous().End(7, "a", 99)
	assert.EqualValues(t, 104, end)
	assert.True(t, known(6, "a"), "the process died before the directory had the generation")
	assert.False(t, known(5, "a"), "an older copy of the directory")
	assert.False(t, known(8, "a"), "another process has used the directory since")

	size := len(memory.Cells())
	for range 100 {
		table.Track("b", 99, 1)
		table.Forget("b", 99)
	}
	assert.False(t, known(7, "b"))
	assert.Len(t, memory.Cells(), size, "cells are reused")

	table.Invalidate()
	table.SetGeneration(7)
	assert.False(t, known(7, "a"), "a log directory has failed")
	table.Track("a", 0, 5)
	table.Invalidate()
	previous := New(memory).Previous()
	assert.True(t, previous.Shortened(7, "a", 0, 4), "the table still shows a loss")
	assert.True(t, previous.Shortened(4, "a", 0, 4), "the directory could not store the later generations")
	assert.False(t, previous.Shortened(7, "a", 0, 5))
	assert.False(t, previous.Shortened(9, "a", 0, 4), "another process has run since")
}

func TestAResumedTableKeepsItsOffsetsButProvesNoLogWhole(t *testing.T) {
	memory := &Heap{}
	first := New(memory)
	first.Reset()
	first.Track("a", 0, 5)
	first.Track("b", 0, 5)
	first.SetGeneration(3)

	second := New(memory)
	second.Resume()
	second.SetGeneration(4)
	second.Track("c", 0, 1)
	second.Track("b", 0, 4)

	previous := New(memory).Previous()
	assert.True(t, previous.Shortened(3, "a", 0, 4))
	assert.False(t, previous.Shortened(3, "b", 0, 4))
	_, known := previous.End(3, "a", 0)
	assert.False(t, known)
}
