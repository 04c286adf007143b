package zkstamp

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/vfs"
)

func TestOnlyAZooKeeperThatLacksTheStampIsBehind(t *testing.T) {
	s := Stamp{"c", 1, 5}
	verify := func(znode []byte) error {
		return Verify([]Stamp{s}, func(path string) ([]byte, error) { return map[string][]byte{Path(1): znode}[path], nil })
	}
	assert.NoError(t, verify(s.Encode()))
	assert.NoError(t, verify(Stamp{"c", 1, 6}.Encode()), "a crash between the two writes")
	assert.ErrorIs(t, verify(Stamp{"c", 1, 4}.Encode()), ErrBehind)
	assert.ErrorIs(t, verify(nil), ErrBehind)
	assert.ErrorIs(t, verify(Stamp{"d", 1, 6}.Encode()), ErrBehind)
	assert.EqualValues(t, 10, s.Next(Stamp{"c", 1, 9}.Encode()).Count)
	assert.EqualValues(t, 6, s.Next(nil).Count)
	assert.Equal(t, []Stamp{{"c", 1, 7}, {"d", 1, 2}}, Highest([]Stamp{s, {"d", 1, 2}, {"c", 1, 7}, s}))
}

func TestNoFlippedBitGivesAnotherStamp(t *testing.T) {
	s := Stamp{"MkU3OEVBNTcwNTJENDM2Qg", 1, 412}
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
	disk := vfs.NewCrashFS()
	require.NoError(t, Write(disk, "/", Stamp{"c", 1, 1}))
	first := disk.Ops()
	require.NoError(t, Write(disk, "/", Stamp{"c", 1, 2}))
	for op := first; op <= disk.Ops(); op++ {
		for _, a := range vfs.Adversaries {
			s, found, err := Read(disk.Image(op, a, uint64(op)), "/")
			require.NoError(t, err)
			require.True(t, found && (s.Count == 2 || s.Count == 1 && op < disk.Ops()), "%v after %d operations", s, op)
		}
	}
}
