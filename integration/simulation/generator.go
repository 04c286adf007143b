package simulation

import (
	"slices"
	"time"
)

// faultKind is a kind of fault.
type faultKind int8

const (
	crash faultKind = iota
	powerCut
	pause
	breakConnection
	cutFromZooKeeper
	endSession
	cutLink
	cutOneWay
	isolate
	deposeController
	controlledShutdown
	breakDisk
	fillDisk
	reportStall
	hangRead
	hangRoleChanges
	jumpClock
	loseFiles
	damageFile
	remoteOutage
	killMember
	pauseMember
	failReads

	// These are drawn for each message, so they never wait.
	loseMessage
	delayMessage
	repeatMessage
	lateRequest
	failRemoteRequest

	// These prepare or combine other kinds, and count as those.
	copyDisk
	crashLastISRMember
	leaveGroup
	replaceWithZombie

	countedKinds = copyDisk
)

var faultNames = [countedKinds]string{
	crash: "crash", powerCut: "power cut", pause: "pause", breakConnection: "ZooKeeper reconnect",
	cutFromZooKeeper: "cut from ZooKeeper", endSession: "closed session", cutLink: "cut link", cutOneWay: "one-way cut",
	isolate: "isolation", deposeController: "deposed controller", controlledShutdown: "controlled shutdown",
	breakDisk: "disk error", fillDisk: "full disk", reportStall: "reported stall", jumpClock: "clock jump",
	loseFiles: "lost files", damageFile: "damaged file", remoteOutage: "remote outage", killMember: "client crash",
	failReads: "read errors", hangRead: "hung read", hangRoleChanges: "hung role change",
	pauseMember: "client pause", loseMessage: "lost message", delayMessage: "delayed message",
	repeatMessage: "repeated message", lateRequest: "late request", failRemoteRequest: "failed remote request",
}

// try starts a fault, or returns the restriction that forbids it now. n is nil for a client's fault.
func (s *Sim) try(kind faultKind, n *node) restriction {
	return map[faultKind]func(*node) restriction{
		crash: s.crash, powerCut: s.powerCut, pause: s.pause, breakConnection: s.breakConnection,
		cutFromZooKeeper: s.cutFromZooKeeper, endSession: s.endSession, cutLink: s.cutSomeLink, cutOneWay: s.cutOneWay,
		isolate: s.isolate, deposeController: s.deposeController, controlledShutdown: s.controlledShutdown,
		breakDisk: s.breakDisk, fillDisk: s.fillDisk, reportStall: s.reportStall, jumpClock: s.jumpClock,
		loseFiles: s.loseFiles, damageFile: s.damageFile, remoteOutage: s.remoteOutage, killMember: s.killMember,
		pauseMember: s.pauseMember, copyDisk: s.copyDisk, crashLastISRMember: s.crashLastISRMember,
		failReads:  s.failReads,
		leaveGroup: s.leaveGroup, replaceWithZombie: s.replaceWithZombie, hangRead: s.hangRead, hangRoleChanges: s.hangRoleChanges,
	}[kind](n)
}

// faults holds the kinds and rates of the faults in a run.
type faults struct {
	every               time.Duration
	kinds               []faultKind
	lose, delay, repeat float64 // probabilities for each message between nodes
	// lateWrite is the probability that a transactional write arrives after its producer's timeout.
	lateWrite float64
}

func (s *Sim) drawFaults() faults {
	w := s.w
	f := faults{every: pick(w, []time.Duration{300 * time.Millisecond, time.Second, 3 * time.Second})}
	for _, kind := range []faultKind{crash, powerCut, pause, breakConnection, cutFromZooKeeper, endSession, cutLink,
		isolate, deposeController, breakDisk, jumpClock} {
		if w.chance(0.6) {
			f.kinds = append(f.kinds, kind)
		}
	}
	f.lose = pick(w, []float64{0, 0.01, 0.1})
	f.delay = pick(w, []float64{0, 0.02, 0.2})
	f.repeat = pick(w, []float64{0, 0.02, 0.1})
	if s.drawsEverything() && w.chance(0.6) {
		f.kinds = append(f.kinds, fillDisk)
	}
	return f
}

// planFault schedules faults until the fault phase ends.
func (s *Sim) planFault() {
	s.w.schedule(s.w.between(s.faults.every/2, 2*s.faults.every), func() {
		if s.faultsOver {
			return
		}
		if len(s.faults.kinds) > 0 {
			kind, n := pick(s.w, s.faults.kinds), pick(s.w, s.nodes)
			s.runUnlessDropped(func() { s.inject(kind, n) })
		}
		s.planFault()
	})
}

// planSlowFaults draws, in the first half of the fault phase, one fault of each kind that takes
// seconds to become permitted and to take effect. Drawn at the common rate they often come too late.
func (s *Sim) planSlowFaults() {
	for _, kind := range []faultKind{breakDisk, loseFiles, damageFile, hangRead, failReads} {
		if s.drawsEverything() && slices.Contains(s.faults.kinds, kind) {
			s.injectAfter(s.w.between(time.Second, faultPhase/2), kind)
		}
	}
}

// drawsEverything reports whether the run draws from all kinds of fault, and not a scenario's.
func (s *Sim) drawsEverything() bool { return !s.only.skips && s.only.kinds == nil }

func (s *Sim) injectAfter(delay time.Duration, kind faultKind) {
	n := pick(s.w, s.nodes)
	s.duringFaults(delay, func() { s.runUnlessDropped(func() { s.inject(kind, n) }) })
}

// planCompanions adds other faults to a run's first fault of a kind that is rare or brief. By
// chance alone, few runs would have a second fault in that time.
func (s *Sim) planCompanions(first faultKind) {
	rare := []faultKind{powerCut, breakDisk, fillDisk, loseFiles, damageFile, remoteOutage, breakConnection}
	if !s.drawsEverything() || !slices.Contains(rare, first) {
		return
	}
	for kind := range countedKinds {
		if kind != first && slices.Contains(s.faults.kinds, kind) && s.w.chance(0.4) {
			s.injectAfter(s.w.between(0, 20*time.Millisecond), kind)
		}
	}
}

// waitingFault is a fault that was drawn and is not permitted yet.
type waitingFault struct {
	kind      faultKind
	delayedBy []restriction // without repetitions, the latest last
}

// inject starts a fault at the first moment at which it is permitted.
func (s *Sim) inject(kind faultKind, n *node) {
	if r := s.try(kind, n); r != permitted {
		s.postpone(kind, n, r)
	}
}

// postpone makes a fault wait. A fault of several steps calls it to start again if a later step is
// not permitted.
func (s *Sim) postpone(kind faultKind, n *node, r restriction) {
	switch {
	case s.only.skips:
		s.avoid(r)
	case s.isWaiting(kind):
		// Without this bound a backlog of crashes would keep all brokers down.
		s.avoid(oneWaitsPerKind)
	default:
		f := &waitingFault{kind: kind}
		s.waiting = append(s.waiting, f)
		s.retryLater(f, n, r)
	}
}

func (s *Sim) retryLater(f *waitingFault, n *node, r restriction) {
	if i := slices.Index(f.delayedBy, r); i >= 0 {
		f.delayedBy = slices.Delete(f.delayedBy, i, i+1)
	} else {
		s.coverage.delayed[r]++
	}
	f.delayedBy = append(f.delayedBy, r)
	s.duringFaults(s.w.between(20*time.Millisecond, 200*time.Millisecond), func() {
		if r := s.try(f.kind, n); r != permitted {
			s.retryLater(f, n, r)
			return
		}
		s.waiting = slices.DeleteFunc(s.waiting, func(o *waitingFault) bool { return o == f })
	})
}

func (s *Sim) isWaiting(kind faultKind) bool {
	return slices.ContainsFunc(s.waiting, func(f *waitingFault) bool { return f.kind == kind })
}

// abandonWaitingFaults counts the faults that the fault phase had no permitted moment for.
func (s *Sim) abandonWaitingFaults() {
	for _, f := range s.waiting {
		s.avoid(f.delayedBy[len(f.delayedBy)-1])
	}
	s.waiting = nil
}

// runUnlessDropped runs a fault or an admin operation, unless the shrinking of a failed run (see
// shrink) has left it out. Every call gets the next number, even if it is left out, so that the
// numbers stay the same between runs.
func (s *Sim) runUnlessDropped(do func()) {
	s.actionCount++
	if s.drop[s.actionCount] {
		return
	}
	s.executedActions = append(s.executedActions, s.actionCount)
	do()
}

// duringFaults schedules the function do, which is skipped if the fault phase has ended by then.
// That is safe for undoing a fault, because Sim.heal undoes all faults at the end of the phase.
func (s *Sim) duringFaults(after time.Duration, do func()) {
	s.w.schedule(after, func() {
		if !s.faultsOver {
			do()
		}
	})
}
