package repair

// search decides which replica to ask for the first offset of a wanted range.
//
// It stays with a replica for as long as that has the next offset. Where none has it, the search
// probes for the first later offset that one has: with doubling steps, then by halving. So two
// replicas whose damage overlaps lose only the overlap.
type search struct {
	replicas []int32 // those that respond; the first one is asked next
	silent   int

	from, to int64
	asked    int   // replicas that did not have the present offset
	gaps     int   // those of them that serve past it
	gapEnd   int64 // the lowest offset at which one of those goes on
	withheld bool  // one of them reaches the end of the range, but its high watermark does not

	probe     int64 // the offset that is probed; 0 while from is asked for
	low, high int64 // no replica has low; one has high, or it is to
	step      int64 // 0 once an offset was found
}

// missingRange says that no replica has the wanted offsets below upTo.
type missingRange struct {
	upTo    int64
	sameGap bool // all replicas have responded, and all serve past them
}

// want begins the search for a range.
func (s *search) want(from, to int64) {
	*s = search{replicas: s.replicas, silent: s.silent, from: from, to: to, gapEnd: to}
}

// next returns the replica and the offset to ask for, or else the range that none has.
func (s *search) next() (replica int32, offset int64, done *missingRange) {
	if s.asked >= len(s.replicas) {
		done = s.afterMiss()
		if done != nil {
			return 0, 0, done
		}
	}
	if !s.probing() {
		return s.replicas[0], s.from, nil
	}
	if s.high-s.low <= 1 {
		return 0, 0, &missingRange{upTo: s.high}
	}
	return s.replicas[0], s.probe, nil
}

func (s *search) probing() bool { return s.probe > 0 }

func (s *search) afterMiss() *missingRange {
	switch {
	case len(s.replicas) == 0:
		return &missingRange{upTo: s.to}
	case s.probing():
		s.low, s.step = s.probe, 2*s.step
	case s.gaps == len(s.replicas):
		return &missingRange{upTo: s.gapEnd, sameGap: s.silent == 0}
	default:
		s.low, s.high, s.step = s.from, s.gapEnd, 1
	}
	s.moveProbe()
	return nil
}

func (s *search) moveProbe() {
	s.asked = 0
	s.probe = s.low + s.step
	if s.step == 0 || s.probe >= s.high {
		s.probe, s.step = s.low+(s.high-s.low+1)/2, 0
	}
}

// found notes that the replica has the probed offset.
func (s *search) found() {
	s.high, s.step = s.probe, 0
	s.moveProbe()
}

// lacks notes that the replica does not have the offset.
func (s *search) lacks() {
	s.asked++
	s.replicas = append(s.replicas[1:], s.replicas[0])
}

// hasGap notes that the replica lacks the first wanted offset, and serves past it from end on.
func (s *search) hasGap(end int64) {
	s.gaps++
	s.gapEnd = min(s.gapEnd, end)
	s.lacks()
}

// isSilent notes that the replica did not respond. It is not asked again.
func (s *search) isSilent() {
	s.silent++
	s.replicas = s.replicas[1:]
}
