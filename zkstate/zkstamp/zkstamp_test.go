package zkstamp

import (
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
)

func stamp(cluster string, count int64) Stamp {
	return Stamp{Cluster: cluster, Broker: 1, Count: count}
}

func TestOnlyAZooKeeperThatLacksTheNeededStampIsBehind(t *testing.T) {
	c := Copy{Stamp: stamp("c", 5), Needed: 3}
	for znode, want := range map[Stamp][2]bool{ // for a starting broker, and for a running one
		stamp("c", 6): {false, false}, stamp("c", 5): {false, false}, stamp("c", 3): {false, true},
		stamp("c", 2): {true, true}, stamp("d", 6): {true, true}, {}: {true, true},
	} {
		read := func(path string) ([]byte, error) { return map[string][]byte{Path(1): znode.Encode()}[path], nil }
		_, err := c.Compare(read)
		assert.Equal(t, want, [2]bool{errors.Is(err, ErrBehind), errors.Is(Verify([]Stamp{c.Stamp}, read), ErrBehind)}, "%v", znode)
	}
	assert.EqualValues(t, 10, NewNeeds(c).Next(c.Stamp, stamp("c", 9).Encode(), 0).Count)
	assert.EqualValues(t, 6, NewNeeds(c).Next(c.Stamp, nil, 0).Count)
	later, other := Copy{Stamp: stamp("c", 7)}, Copy{Stamp: stamp("d", 2)}
	assert.Equal(t, []Copy{later, other}, Highest([]Copy{c, other, later, c}))
}

func TestAStampIsNeededOnlyAfterAChangeThatMatters(t *testing.T) {
	tp := topicref.TopicPartition{Topic: "t"}
	for name, c := range map[string]struct {
		states           [][2]int64 // from and end; the stamps 6, 7 and so on follow them
		definitions      uint64
		running, stopped int64
	}{
		"nothing":                        {nil, 1, 3, 3},
		"other definitions":              {nil, 2, 6, 6},
		"states without records":         {[][2]int64{{10, 10}, {10, 10}}, 1, 7, 3},
		"records in the first state":     {[][2]int64{{8, 8}, {10, 10}}, 1, 7, 6},
		"records in the last state":      {[][2]int64{{8, 8}, {8, 8}}, 1, 7, 7},
		"records that the state commits": {[][2]int64{{9, 10}}, 1, 6, 6},
	} {
		s := stamp("c", 5)
		n := NewNeeds(Copy{s, 3, 1})
		for i := range 4 {
			if i < len(c.states) {
				n.StateChanged(tp, c.states[i][0], c.states[i][1])
			}
			s = n.Next(s, s.Encode(), c.definitions)
		}
		assert.Equal(t, c.running, n.Copy(s).Needed, name)
		n.Stopped(func(topicref.TopicPartition) int64 { return 10 })
		assert.Equal(t, c.stopped, n.Copy(s).Needed, name)
	}
}

func TestNoFlippedBitLowersTheNeededStamp(t *testing.T) {
	c := Copy{stamp("c", 412), 377, 99}
	strict := Copy{Stamp: c.Stamp, Needed: 412}
	for data, want := range map[string]Copy{string(c.encode()): c, string(c.Encode()): strict} {
		got, err := decodeCopy([]byte(data))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for bit := range 8 * len(c.encode()) {
		damaged := c.encode()
		damaged[bit/8] ^= 1 << (bit % 8)
		if got, err := decodeCopy(damaged); err == nil {
			require.Contains(t, []Copy{c, strict}, got)
		}
	}
}

func TestNoFlippedBitGivesAnotherStamp(t *testing.T) {
	s := stamp("MkU3OEVBNTcwNTJENDM2Qg", 412)
	data := s.Encode()
	require.Equal(t, `{"version":1,"cluster":"MkU3OEVBNTcwNTJENDM2Qg","broker":1,"count":412,"crc":1385958257}`, string(data))
	for bit := range 8 * len(data) {
		damaged := slices.Clone(data)
		damaged[bit/8] ^= 1 << (bit % 8)
		if got, err := Decode(damaged); err == nil {
			require.Equal(t, s, got)
		}
	}
}

func TestAPowerCutLeavesTheOldStampOrTheNew(t *testing.T) {
	disk := vfstest.NewCrashFS()
	require.NoError(t, Write(disk, "/", Copy{Stamp: stamp("c", 1)}))
	first := disk.Ops()
	require.NoError(t, Write(disk, "/", Copy{Stamp: stamp("c", 2)}))
	for op := first; op <= disk.Ops(); op++ {
		for _, a := range vfstest.Adversaries {
			s, found, err := Read(disk.Image(op, a, uint64(op)), "/")
			require.NoError(t, err)
			require.True(t, found && (s.Count == 2 || s.Count == 1 && op < disk.Ops()), "%v after %d operations", s, op)
		}
	}
}
