package eviction

import (
	"math"
	"slices"

	"barnabas/internal/host/vfs"
)

// This file decides which logs of deleted topics a volume has space for.

const (
	// Even on a volume that is short of space, kept logs may take 1/smallShare of what is free.
	smallShare = 100
	// Kept logs take at most 1/inodeShare of the free inodes, since one new topic can need thousands
	// before any kept log is deleted.
	inodeShare = 4
	// maxKeptLogs bounds the work of a start, and stays below the 32,000 or 65,000 subdirectories that
	// some file systems allow.
	maxKeptLogs = 20_000
)

// Budget is what the kept logs of a volume may take.
type Budget struct {
	All vfs.Space
	// Short means that too few bytes are free for more than the small part. Otherwise a topic of any
	// size is kept, since it takes no more than before its deletion.
	Short bool
	small vfs.Space // the part in which topics go before newer ones that are too large for it
}

// NewBudget returns the budget of a volume on which free would be left without kept logs.
func NewBudget(total, free vfs.Space, minFreePercent int64) (b Budget) {
	if minFreePercent >= 100 {
		return b
	}
	part := func(total, free, share int64) (all, small int64) {
		if total <= 0 {
			return math.MaxInt64, math.MaxInt64 // an unknown size is no reason to delete
		}
		return max(min(free-total/100*minFreePercent, free/share), free/smallShare), free / smallShare
	}
	b.All.Bytes, b.small.Bytes = part(total.Bytes, free.Bytes, 1)
	b.All.Inodes, b.small.Inodes = part(total.Inodes, free.Inodes, inodeShare)
	b.Short = free.Bytes < total.Bytes/100*minFreePercent
	return b
}

// KeptLog is the log of a deleted topic.
type KeptLog struct {
	Topic [16]byte
	Takes vfs.Space
}

// Keeps tells which of a volume's logs stay. They are given the oldest first. Small topics go first,
// then other topics that fit whole, and then single logs; among each, the newest.
func (b Budget) Keeps(logs []KeptLog) []bool {
	var topics [][]int // indexes of logs
	at := map[[16]byte]int{}
	for i, l := range slices.Backward(logs) {
		if _, listed := at[l.Topic]; !listed {
			at[l.Topic], topics = len(topics), append(topics, nil)
		}
		topics[at[l.Topic]] = append(topics[at[l.Topic]], i)
	}
	stays, taken, count := make([]bool, len(logs)), vfs.Space{}, 0
	admit := func(limit vfs.Space, group ...int) {
		sum := taken
		for _, i := range group {
			sum = sum.Plus(logs[i].Takes)
		}
		if !stays[group[0]] && sum.Within(limit) && count+len(group) <= maxKeptLogs {
			taken, count = sum, count+len(group)
			for _, i := range group {
				stays[i] = true
			}
		}
	}
	for _, limit := range []vfs.Space{b.small, b.All} {
		for _, topic := range topics {
			admit(limit, topic...)
		}
	}
	for i := range slices.Backward(logs) {
		admit(b.All, i)
	}
	return stays
}
