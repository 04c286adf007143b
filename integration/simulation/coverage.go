package simulation

import (
	"slices"
	"time"
)

// coverage records which faults of a run took effect, and what the restrictions did.
type coverage struct {
	occurred [countedKinds]bool
	// overlapped[a][b] is set if a fault of one kind began while one of the other kind lasted.
	overlapped [countedKinds][countedKinds]bool
	// delayed counts the faults that waited because of a restriction, and avoided those that it
	// softened or kept from happening.
	delayed, avoided [restrictionCount]int

	until   [countedKinds]time.Duration // the end of the faults of known length
	lasting []lastingFault              // the other faults that have not ended
}

type lastingFault struct {
	kind  faultKind
	lasts func() bool
}

// tookEffect records a fault that begins now and has a known length.
func (s *Sim) tookEffect(kind faultKind, length time.Duration) {
	c := &s.coverage
	if !c.occurred[kind] {
		c.occurred[kind] = true
		s.planCompanions(kind)
	}
	overlap := func(other faultKind) { c.overlapped[kind][other], c.overlapped[other][kind] = true, true }
	for other, until := range c.until {
		if s.w.now < until {
			overlap(faultKind(other))
		}
	}
	for _, f := range c.lasting {
		overlap(f.kind)
	}
	c.until[kind] = max(c.until[kind], s.w.now+length)
}

// tookEffectWhile records a fault that begins now, and ends at the first step after which lasts
// returns false.
func (s *Sim) tookEffectWhile(kind faultKind, lasts func() bool) {
	s.tookEffect(kind, 0)
	s.coverage.lasting = append(s.coverage.lasting, lastingFault{kind, lasts})
}

func (c *coverage) forgetEndedFaults() {
	c.lasting = slices.DeleteFunc(c.lasting, func(f lastingFault) bool { return !f.lasts() })
}

// untilRegistered returns a condition that holds until the node has registered anew.
func (n *node) untilRegistered() func() bool {
	epoch := n.broker.epoch
	return func() bool { return !n.up || n.broker.epoch <= epoch }
}
