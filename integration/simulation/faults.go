package simulation

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/zkstate"
)

// This file has the faults of processes, sessions and links.

// crash kills a node and starts it again, often before ZooKeeper has noticed.
func (s *Sim) crash(n *node) restriction {
	if !n.up {
		return noTarget
	}
	s.Done.Crashes++
	s.kill(n)
	s.duringFaults(s.w.between(50*time.Millisecond, 4*time.Second), n.startAgain)
	return permitted
}

// kill ends a node's process, and records that as a crash.
func (s *Sim) kill(n *node) {
	if n.up {
		s.tookEffectWhile(crash, n.untilRegistered())
		n.crash(processCrash)
	}
}

func (s *Sim) pause(n *node) restriction {
	if n.up && !n.paused {
		s.Done.Pauses++
		s.tookEffectWhile(pause, func() bool { return n.up && n.paused })
		n.pause()
	} else if !s.only.skips { // saved seeds depend on the draw below
		return noTarget
	}
	s.duringFaults(s.w.between(100*time.Millisecond, 5*time.Second), n.resume)
	return permitted
}

// breakConnection makes a node reconnect to ZooKeeper. Its session survives.
func (s *Sim) breakConnection(n *node) restriction {
	if !n.up || !n.zk.connected {
		return noTarget
	}
	s.Done.Cuts++
	s.w.tracef("node %d: loses its connection to ZooKeeper", n.id)
	s.tookEffectWhile(breakConnection, func() bool { return n.up && !n.zk.connected })
	n.zk.cut()
	return permitted
}

func (s *Sim) cutFromZooKeeper(n *node) restriction {
	if !n.up {
		return noTarget
	}
	s.Done.Cuts++
	s.w.tracef("node %d: is cut from ZooKeeper", n.id)
	s.tookEffectWhile(cutFromZooKeeper, func() bool { return n.cutFromZK })
	n.cutFromZK = true
	n.zk.cut()
	s.duringFaults(s.w.between(time.Second, 5*time.Second), func() { n.cutFromZK = false })
	return permitted
}

// endSession expires a node's ZooKeeper session at once, as when an operator closes it by its id.
func (s *Sim) endSession(n *node) restriction {
	if !n.up {
		return noTarget
	}
	if n.zk.session == nil || n.zk.session.expired {
		return noTarget
	}
	s.Done.Expiries++
	s.tookEffectWhile(endSession, n.untilRegistered())
	s.zk.expire(n.zk.session)
	n.zk.cut()
	return permitted
}

func (s *Sim) cutSomeLink(n *node) restriction {
	return s.cutLink(n, pick(s.w, s.nodes), 500*time.Millisecond, 4*time.Second)
}

// cutLink disconnects two nodes from each other for some time.
func (s *Sim) cutLink(n, other *node, atLeast, atMost time.Duration) restriction {
	link := [2]int32{min(n.id, other.id), max(n.id, other.id)}
	if n == other || s.cut[link] {
		return noTarget
	}
	s.Done.Cuts++
	s.w.tracef("nodes %d and %d: cannot reach each other", n.id, other.id)
	s.cut[link] = true
	long := s.w.between(atLeast, atMost)
	s.tookEffect(cutLink, long)
	s.duringFaults(long, func() { delete(s.cut, link) })
	return permitted
}

// isolate disconnects a node from the other nodes, but not from ZooKeeper or clients, for long
// enough that it may become the last ISR member. It may then cut the node's power (H20).
func (s *Sim) isolate(n *node) restriction {
	if c := s.activeController(); c != nil && s.w.chance(0.5) {
		n = c // the controller can shrink its own ISRs without the network
	}
	if n.paused {
		return noTarget
	}
	if !n.up {
		return noTarget
	}
	s.Done.Isolated++
	s.w.tracef("node %d: cannot reach anybody", n.id)
	var cut [][2]int32
	for _, o := range s.nodes {
		link := [2]int32{min(n.id, o.id), max(n.id, o.id)}
		if o != n && !s.cut[link] {
			s.cut[link] = true
			cut = append(cut, link)
		}
	}
	long := s.w.between(lagMax, 3*time.Second)
	s.tookEffect(isolate, long)
	cutsPower := s.w.chance(0.5)
	s.duringFaults(long, func() {
		for _, link := range cut {
			delete(s.cut, link)
		}
		if cutsPower {
			s.inject(powerCut, n)
		}
	})
	return permitted
}

// deposeController removes /controller, as operators do to force an election. The controller learns
// of it late.
func (s *Sim) deposeController(*node) restriction {
	if s.zk.leader.nodes[zkstate.ControllerPath] == nil {
		return noTarget
	}
	s.w.tracef("an operator removes /controller")
	elections := s.Done.Elections
	s.tookEffectWhile(deposeController, func() bool {
		c := s.activeController()
		return s.Done.Elections == elections || c == nil || c.core.Busy()
	})
	_, _ = s.zk.commit(adminSessionID, []zkstate.Op{zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion)})
	return permitted
}

// controlledShutdown asks the controller for a controlled shutdown of a node, then stops it and
// starts it again.
func (s *Sim) controlledShutdown(n *node) restriction {
	c := s.activeController()
	if n.paused || n.broker.epoch == 0 || c == nil {
		return noTarget
	}
	if !n.up {
		return noTarget
	}
	req := kmsg.NewPtrControlledShutdownRequest()
	req.Version, req.BrokerID, req.BrokerEpoch = 3, n.id, n.broker.epoch
	processID := n.processID
	s.w.tracef("node %d: asks for its shutdown", n.id)
	s.tookEffectWhile(controlledShutdown, n.untilRegistered())
	n.broker.replicas.BeginShutdown()
	s.deliverBetweenNodes(n, c, func() { c.handleRequest(encodeAndDecode(req), func(kmsg.Response) {}) })
	s.w.schedule(s.w.between(50*time.Millisecond, time.Second), func() {
		if n.processID != processID {
			return
		}
		n.resume()
		if s.only.overlaps && n.up && !n.broker.failed && s.w.chance(0.5) {
			n.stopCleanly()
		} else {
			n.crash(processCrash)
		}
		n.startAgain()
	})
	return permitted
}
