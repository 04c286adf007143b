package tier

import (
	"math"
	"sort"
)

// NoEpoch is the leader epoch of offsets before the first entry of Epochs.
const NoEpoch = -1

// Epoch is a leader epoch and its first offset.
type Epoch struct {
	Epoch int32
	Start int64
}

// Epochs are leader epochs in ascending order.
type Epochs []Epoch

// At returns the leader epoch of an offset, and the offset at which the next epoch starts.
func (e Epochs) At(offset int64) (epoch int32, end int64) {
	epoch, end = NoEpoch, math.MaxInt64
	next := sort.Search(len(e), func(i int) bool { return e[i].Start > offset })
	if next > 0 {
		epoch = e[next-1].Epoch
	}
	if next < len(e) {
		end = e[next].Start
	}
	return epoch, end
}

// Between returns the epochs of the offsets from start to end, as a segment records them.
func (e Epochs) Between(start, end int64) (part Epochs) {
	for start < end {
		epoch, next := e.At(start)
		part, start = append(part, Epoch{epoch, start}), next
	}
	return part
}

// LastEpoch returns the leader epoch of the segment's last offset.
func (s Segment) LastEpoch() int32 {
	epoch, _ := s.Epochs.At(s.End - 1)
	return epoch
}

// History is what identifies the records of one replica: its log start offset, its log end offset
// and its leader epochs. Two logs have the same record wherever they have the same epoch.
type History struct {
	Start, End int64
	Epochs     Epochs
}

// Piece is the part of a remote segment, from From to Until, that belongs to a History.
type Piece struct {
	Segment
	From, Until int64
}

// Whole tells whether the piece reaches the end of its segment. Only then do the segment's producer
// snapshot and epoch checkpoint describe the History.
func (p Piece) Whole() bool { return p.From < p.Until && p.Until == p.End }

// Bytes estimates the size of the piece from its share of the segment's offsets.
func (p Piece) Bytes() int64 { return share(int64(p.Size), p.Until-p.From, p.End-p.Start) }

func share(size, part, all int64) int64 {
	if part >= all {
		return size
	}
	return int64(float64(size) * float64(part) / float64(all))
}

// Usable returns the part of a segment up to the first offset at which its epochs differ from h.
// The piece is empty if no part is usable.
func (h History) Usable(s Segment) Piece {
	from := max(s.Start, s.Epochs[0].Start, h.Start)
	until, limit := from, min(s.End, h.End)
	for until < limit {
		theirs, theirEnd := s.Epochs.At(until)
		ours, ourEnd := h.Epochs.At(until)
		if theirs != ours {
			break
		}
		until = min(theirEnd, ourEnd, limit)
	}
	return Piece{s, from, until}
}
