package sharestate

// Losses is what a share partition has lost since its last reset, besides State.Unsent. The leader
// counts, and stores the counts in the update that finishes the records. The coordinator adds the times.
type Losses struct {
	Expired   int64 // offsets that retention or DeleteRecords removed before they were finished
	ExpiredMs int64 // when Expired last rose
	Dropped   int64 // records that died while the group had no dead-letter topic
	DroppedMs int64 // when Dropped or State.Unsent last rose
	// Floor is the log start offset at a reset that pointed below it. The group cannot have lost
	// what was already deleted then, so Expired omits the offsets below Floor.
	Floor int64
}

func (l *Losses) apply(u Losses) {
	l.Expired = max(l.Expired, u.Expired)
	l.ExpiredMs = max(l.ExpiredMs, u.ExpiredMs)
	l.Dropped = max(l.Dropped, u.Dropped)
	l.DroppedMs = max(l.DroppedMs, u.DroppedMs)
}

// DateLosses sets the time of each count that is higher than in before.
func (s *State) DateLosses(before *State, nowMs int64) {
	if s.Expired > before.Expired {
		s.ExpiredMs = nowMs
	}
	if s.Dropped > before.Dropped || s.Unsent > before.Unsent {
		s.DroppedMs = nowMs
	}
}

// ExpiredBelow returns what Expired will be once a leader has moved the start offset to logStart.
// That happens only when a member fetches, and a queue without one loses records too.
func (s *State) ExpiredBelow(logStart int64) int64 {
	from := max(s.Start, s.Floor)
	if s.Start == None || logStart <= from {
		return s.Expired
	}
	n := logStart - from
	for _, r := range s.Ranges {
		if r.State != Available {
			n -= r.Overlap(from, logStart)
		}
	}
	return s.Expired + n
}

// Overlap returns how many of the offsets are at least from, and below to.
func (r Range) Overlap(from, to int64) int64 { return max(0, min(r.Last+1, to)-max(r.First, from)) }

// LossReport is the part of a Status about lost records.
type LossReport struct {
	Expired      int64 `json:"expired"`
	ExpiredAgoMs int64 `json:"expired_ago_ms"` // 0 until the start offset has passed them
	Dropped      int64 `json:"dropped"`
	DroppedAgoMs int64 `json:"dropped_ago_ms"`     // also covers Status.Unsent
	Redriven     int64 `json:"redriven,omitempty"` // of Dropped and Status.Unsent
}
