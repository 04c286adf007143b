package eviction

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/host/vfs"
)

func TestWhichKeptLogsStay(t *testing.T) {
	total := vfs.Space{Bytes: 100_000, Inodes: 10_000}
	log := func(topic byte, bytes int64) KeptLog {
		return KeptLog{[16]byte{topic}, vfs.Space{Bytes: bytes, Inodes: 10}}
	}
	for name, c := range map[string]struct {
		bytes, inodes, percent int64
		logs                   []KeptLog
		want                   []bool
	}{
		"the oldest goes":             {40_000, 9000, 30, []KeptLog{log(1, 5000), log(2, 5000), log(3, 5000)}, []bool{false, true, true}},
		"small beside the free space": {29_000, 9000, 30, []KeptLog{log(1, 290), log(2, 291)}, []bool{true, false}},
		"small ones share a limit":    {29_000, 9000, 30, []KeptLog{log(1, 200), log(2, 200)}, []bool{false, true}},
		"small before large":          {40_000, 9000, 30, []KeptLog{log(1, 100), log(2, 5000), log(3, 5000)}, []bool{true, false, true}},
		"whole before partial":        {40_000, 9000, 30, []KeptLog{log(1, 5000), log(2, 5000), log(2, 5000), log(2, 5000)}, []bool{true, false, false, true}},
		"few inodes":                  {90_000, 2000, 30, []KeptLog{log(1, 0), log(2, 0), log(3, 0)}, []bool{false, true, true}},
		"a quarter of the inodes":     {90_000, 79, 0, []KeptLog{log(1, 0), log(2, 0)}, []bool{false, true}},
		"100 percent keeps nothing":   {90_000, 9000, 100, []KeptLog{log(1, 0)}, []bool{false}},
	} {
		assert.Equal(t, c.want, NewBudget(total, vfs.Space{Bytes: c.bytes, Inodes: c.inodes}, c.percent).Keeps(c.logs), name)
	}
	stays := NewBudget(vfs.Space{}, vfs.Space{}, 30).Keeps(slices.Repeat([]KeptLog{log(1, 1e9)}, maxKeptLogs+2))
	assert.Equal(t, 2, slices.Index(stays, true), "on a volume of unknown size, only the number is limited")
}

func TestAVolumeIsShortOfSpaceBelowTheMinimum(t *testing.T) {
	for free, short := range map[int64]bool{29_999: true, 30_000: false} {
		assert.Equal(t, short, NewBudget(vfs.Space{Bytes: 100_000}, vfs.Space{Bytes: free}, 30).Short, "%d bytes free", free)
	}
}

func TestALogCountsOnceTowardTheBudget(t *testing.T) {
	budget := Budget{All: vfs.Space{Bytes: 100}, small: vfs.Space{Bytes: 10}}
	large := KeptLog{Topic: [16]byte{1}, Takes: vfs.Space{Bytes: 90}}
	small := KeptLog{Topic: [16]byte{2}, Takes: vfs.Space{Bytes: 10}}
	assert.Equal(t, []bool{true, true}, budget.Keeps([]KeptLog{large, small}))
}
