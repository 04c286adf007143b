package purge

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/storage/commitlog/internal/fileformat"
)

func TestWhatALogMisses(t *testing.T) {
	closed := Tail{End: 5, HasRecords: true}
	markers := cleanup.Purges{Below: 10, TombstonesBelow: 5, Version: 1}
	tombstones := cleanup.Purges{Below: 10, TombstonesBelow: 6, Version: 1}
	for name, c := range map[string]struct {
		state  State
		tail   Tail
		source cleanup.Purges
		misses bool
	}{
		"markers of later transactions":         {State{}, closed, markers, false},
		"the marker of an open transaction":     {State{Clean: 10}, Tail{End: 5, HasRecords: true, OpenTransaction: true}, markers, true},
		"a marker, if damage hides producers":   {State{}, Tail{End: 5, HasRecords: true, ProducersUnknown: true}, markers, true},
		"a tombstone":                           {State{}, closed, tombstones, true},
		"a tombstone whose values it never had": {State{Clean: 6}, closed, tombstones, false},
	} {
		assert.Equal(t, c.misses, c.state.Misses(c.tail, c.source), name)
	}
}

func TestACheckDoesNotCoverATombstoneThatTheSameCleaningRemovesLater(t *testing.T) {
	tail, source := Tail{End: 5, HasRecords: true}, cleanup.Purges{Below: 10, Clean: 100, Version: 1}
	old, blank := State{}.Appending(tail, source, 0), State{}.Appending(Tail{}, source, 0)
	require.False(t, old.Misses(tail, source))
	source.Below, source.TombstonesBelow = 50, 50
	assert.True(t, old.Misses(tail, source))
	tail.OpenTransaction = true
	assert.False(t, blank.Misses(tail, source), "a first copy goes on")
}

func TestALogPassesOnWhatItsSourceLacks(t *testing.T) {
	s := State{}.Appending(Tail{}, cleanup.Purges{Below: 10, TombstonesBelow: 7, Version: 1}, 0)
	assert.Equal(t, [2]int64{10, 7}, [2]int64{s.Below, s.TombstonesBelow})
	assert.EqualValues(t, 3, s.Leading(3).TombstonesBelow)
	assert.EqualValues(t, 20, s.Loaded(20, 0).TombstonesBelow, "another program may have removed tombstones")
}

func TestAFileWithoutTheOffsetForTombstonesMayLackAllOfThem(t *testing.T) {
	s, err := Parse(fileformat.WithChecksum([]byte(`{"version":1,"below":9,"clean":9,"compacted":9,"log_version":1,"source_version":0}`)))
	require.NoError(t, err)
	assert.EqualValues(t, 9, s.TombstonesBelow)

	s, err = Parse(State{Below: 9}.Encode())
	require.NoError(t, err)
	assert.Equal(t, State{Below: 9}, s)
}
