package simulation

import (
	"path"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs/vfstest"
	"barnabas/internal/protocol/extension"
)

// This file runs the product's recopier step by step, so that role changes and faults come between its
// steps. It also aims faults at recopies, which are too short for the random ones.

// recopies is what the simulation knows of a broker's recopies.
type recopies struct {
	scheduled bool
	states    map[topicref.TopicPartition]extension.RecopyState // after the last step
}

// writeToEachTablePartition adds enough writes that a tombstone is purged during a short absence.
func (p *producer) writeToEachTablePartition() {
	for id := range int32(durablePartitions) {
		in := p.s.incarnation(topicref.TopicPartition{Topic: tableTopic, Partition: id})
		if _, exists := p.s.exists(in); exists {
			p.writeTo(in)
		}
	}
}

// planAbsences cuts followers of tableTopic off from their leaders while the writes go on, so that they miss
// tombstones. A random fault often stops the writes too.
func (s *Sim) planAbsences() {
	const absence = 2500 * time.Millisecond
	for at := time.Second; at+absence < faultPhase; at += absence + time.Second {
		s.duringFaults(at, func() {
			s.runUnlessDropped(func() { s.cutOffTableFollower(absence) })
		})
	}
}

func (s *Sim) cutOffTableFollower(long time.Duration) {
	var links [][2]int32
	for _, n := range s.nodes {
		for _, p := range n.broker.everyPartition() {
			status := p.Status()
			if p.TP().Topic != tableTopic || !status.IsLeader {
				continue
			}
			for _, id := range status.ISR {
				// Without its link to the controller, the leader could not shrink the ISR.
				if link := [2]int32{min(n.id, id), max(n.id, id)}; id != n.id && s.nodes[id-1] != s.activeController() && !s.cut[link] {
					links = append(links, link)
				}
			}
		}
	}
	if len(links) == 0 {
		return
	}
	link := pick(s.w, links)
	s.w.tracef("the link between nodes %d and %d is cut", link[0], link[1])
	s.cut[link] = true
	s.duringFaults(long, func() { delete(s.cut, link) })
}

// scheduleRecopies schedules the recopier's next step, if it has recopies.
func (b *broker) scheduleRecopies() {
	if b.recopies.scheduled || b.failed || b.closed || !b.replicas.HasRecopies() {
		return
	}
	b.recopies.scheduled = true
	b.n.later(b.n.s.w.between(time.Millisecond, 40*time.Millisecond), func() {
		b.recopies.scheduled = false
		if b.logs != nil && !b.failed && !b.closed {
			b.advanceRecopies()
		}
	})
}

func (b *broker) advanceRecopies() {
	n := b.n
	b.noteRecopyStates()
	before := n.disk.Ops()
	b.replicas.AdvanceRecopies()
	b.afterStep()
	chanceToDie := 0.03
	for _, op := range n.disk.History(before) {
		if op.Kind == vfstest.OpRename && strings.HasSuffix(op.Name, "-stray") {
			n.s.Done.Recopies++
			chanceToDie = 0.2
		}
	}
	n.mayDieSince(before, chanceToDie)
}

// noteRecopyStates counts the decisions of the last step, and may disturb a copy that has just begun.
func (b *broker) noteRecopyStates() {
	s, states := b.n.s, map[topicref.TopicPartition]extension.RecopyState{}
	for _, p := range b.replicas.All() {
		r := p.Recopy()
		if r == nil {
			continue
		}
		if states[p.TP()] = r.State; r.State == b.recopies.states[p.TP()] {
			continue
		}
		s.w.tracef("node %d: the recopy of %s is %s %s", b.n.id, p.TP(), r.State, r.Detail)
		switch r.State {
		case extension.RecopyBlocked, extension.RecopyRefilling:
			s.Done.RecopiesShortOfSpace++
		case extension.RecopyCopying:
			b.n.mayDisturbRecopy(p.TP())
		}
	}
	b.recopies.states = states
}

// mayDisturbRecopy may leave too little space for a copy, or remove its directory as an operator might.
func (n *node) mayDisturbRecopy(tp topicref.TopicPartition) {
	s := n.s
	if s.faultsOver || !slices.Contains(s.faults.kinds, fillDisk) || s.restrictionOnDiskFault(n) != permitted {
		return
	}
	switch {
	case !n.volume.limited && s.w.chance(0.3):
		// Recopies leave half of minFree more than producers do.
		s.limitSpace(n, minFree/2*3+int64(s.w.rand.IntN(1<<10)), s.w.between(200*time.Millisecond, 2*time.Second))
	case s.w.chance(0.15):
		entries, _ := n.disk.ReadDir(dataDir)
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), tp.String()+".") && strings.HasSuffix(e.Name(), "-delete") {
				s.w.tracef("node %d: an operator removes a deleted directory of %s", n.id, tp)
				_ = n.disk.RemoveAll(path.Join(dataDir, e.Name())) // the disk may be broken
			}
		}
	}
}

// checkCopiesUnsynced checks that a fetcher has waited for no sync of a new copy, from a disk operation on.
func (n *node) checkCopiesUnsynced(first int) {
	if n.s.compaction == nil {
		return
	}
	for _, op := range n.disk.History(first) {
		synced := op.Kind == vfstest.OpSync || op.Kind == vfstest.OpSyncDir
		// The open files of an undeleted log have such names too, but no compacted topic is deleted.
		dir, _, _ := strings.Cut(strings.TrimPrefix(op.Name, dataDir+"/"), "/")
		tp, _, _ := strings.Cut(dir, ".")
		inCopy := strings.HasSuffix(dir, "-delete") && n.s.compaction.models[tp] != nil
		n.s.check(!synced || !inCopy, "H48: a fetcher of node %d has synced %s", n.id, op.Name)
	}
}
