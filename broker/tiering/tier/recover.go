package tier

import (
	"math"
	"slices"
)

// EarlierEpochs returns the leader epochs before the log's first one, for a log that has lost its
// epoch checkpoint. It follows the remote segments backwards, and stops where two histories fit.
func (s *Segments) EarlierEpochs(l Log) Epochs {
	below, next := l.LocalStart, l.LeaderEpoch
	if len(l.Epochs) > 0 {
		below, next = l.Epochs[0].Start, l.Epochs[0].Epoch
	} else if next == NoEpoch {
		next = math.MaxInt32 // the partition has had no leader since the broker's start
	}
	return s.epochsBefore(l.Start, below, next)
}

// epochsBefore follows the segments back from offset below, whose epoch is next, to offset start.
func (s *Segments) epochsBefore(start, below int64, next int32) (earlier Epochs) {
	for below > start {
		previous := s.predecessor(below, next)
		if previous == nil {
			break
		}
		for _, e := range slices.Backward(previous.Epochs.Between(max(previous.Start, previous.Epochs[0].Start), below)) {
			if n := len(earlier); n > 0 && earlier[n-1].Epoch == e.Epoch {
				earlier[n-1] = e
			} else if e.Epoch != NoEpoch {
				earlier = append(earlier, e)
			}
			below, next = e.Start, e.Epoch
		}
	}
	slices.Reverse(earlier)
	return earlier
}

// CorrectedEpochs returns the leader epochs of some remote offsets up to until, for a log whose
// epoch checkpoint has a wrong number. stored is the offset of the log's first local record.
//
// The checkpoint has no checksum, and no local batch can contradict its remote part. A wrong entry
// shows as a gap between usable pieces that no deletion explains. Segments are uploaded in order,
// so the piece after the gap proves that the gap's records were uploaded. Without such a piece they
// may be lost, and the segments at their offsets may be of an abandoned history.
func (s *Segments) CorrectedEpochs(l Log, stored int64) (corrected Epochs, until int64) {
	if stored <= l.Start {
		return nil, 0
	}
	from := s.afterDeletions(l)
	for p := range s.Pieces(l.History, from) {
		if from >= stored {
			break
		}
		if p.From > from {
			epoch, _ := l.Epochs.At(p.From)
			found := s.epochsBefore(from, p.From, epoch)
			theirs, _ := found.At(stored)
			ours, _ := l.Epochs.At(stored)
			if len(found) > 0 && found[0].Start <= from && (p.From <= stored || theirs == ours) {
				until = min(p.From, stored)
				return found.Between(from, until), until
			}
		}
		from = p.Until
	}
	// A remote record directly before the local log is of its history if it has the same epoch.
	epoch, _ := l.Epochs.At(stored)
	if _, same := s.InEpoch(epoch, stored-1); same && from < stored {
		found := s.epochsBefore(from, stored-1, epoch)
		if len(found) == 0 || found[len(found)-1].Epoch != epoch {
			found = append(found, Epoch{epoch, stored - 1})
		}
		if found[0].Start <= from {
			return found.Between(from, stored), stored
		}
	}
	return nil, 0
}

// predecessor returns the finished segment with the record before an offset whose epoch is known.
func (s *Segments) predecessor(offset int64, epoch int32) (found *entry) {
	ambiguous, foundEpoch := false, int32(0)
	for i := s.after(offset-1) - 1; i >= 0 && s.list[i].reach >= offset; i-- {
		e := s.list[i]
		before, _ := e.Epochs.At(offset - 1)
		if e.State != CopyFinished || e.End < offset || e.Epochs[0].Start >= offset || before > epoch {
			continue
		}
		// Records of one leader epoch are of one history.
		if at, _ := e.Epochs.At(offset); e.End > offset && at == epoch || before == epoch {
			return e
		}
		ambiguous = ambiguous || found != nil && before != foundEpoch
		found, foundEpoch = e, before
	}
	if ambiguous {
		return nil
	}
	return found
}

// LostFrom returns where the offsets begin that end at the local start offset and are neither
// remote nor deleted. They were in a local segment that is lost. Without any, it is l.LocalStart.
// A log without leader epochs cannot tell which segments are its own, so it has lost nothing yet.
func (s *Segments) LostFrom(l Log) int64 {
	if _, ok := s.At(l.History, l.LocalStart-1); ok || l.LocalStart <= l.Start || len(l.Epochs) == 0 {
		return l.LocalStart
	}
	from := s.afterDeletions(l)
	for p := range s.Pieces(History{l.Start, l.LocalStart, l.Epochs}, from) {
		from = p.Until
	}
	return from
}

// Superseded returns the highest leader epoch of the finished segments whose offsets the log has
// begun anew, as after the loss of all its replicas. No read finds such a segment.
func (s *Segments) Superseded(l Log) (epoch int32, found bool) {
	first := Epoch{l.LeaderEpoch, l.End}
	if len(l.Epochs) > 0 {
		first = l.Epochs[0]
	}
	for _, e := range s.list {
		if last := e.LastEpoch(); e.State == CopyFinished && last != NoEpoch && last < first.Epoch && e.End > max(first.Start, l.Start) {
			epoch, found = max(epoch, last), true
		}
	}
	return epoch, found
}

// InEpoch returns the piece of a finished segment that has an offset in the given leader epoch. The
// piece ends where that epoch ends in the segment.
func (s *Segments) InEpoch(epoch int32, offset int64) (Piece, bool) {
	var best Piece
	bestIntact := false
	for i := s.after(offset) - 1; i >= 0 && s.list[i].reach > offset; i-- {
		e := s.list[i]
		at, end := e.Epochs.At(offset)
		end = min(end, e.End)
		if e.State != CopyFinished || at != epoch || e.Epochs[0].Start > offset || end <= offset {
			continue
		}
		if intact := e.fault == nil; intact && !bestIntact || intact == bestIntact && end > best.Until {
			best, bestIntact = Piece{e.Segment, offset, end}, intact
		}
	}
	return best, best.Until > 0
}
