package simulation

import (
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"barnabas/zkstate"
	"barnabas/zkstate/zkstamp"
)

// This file lets ZooKeeper fall back to an older state, and models zkguard.Guard. The older state
// is a second ensemble, which the brokers reach instead of Sim.zk until the operator has put the
// current data back. The invariants go on judging by Sim.zk.

const (
	clusterID = "simulated"
	// The product's intervals between stamps, shortened like the other timeouts.
	minStampInterval = 100 * time.Millisecond
	maxStampInterval = 2 * time.Second
)

// reachableZK returns the ensemble that new connections reach.
func (s *Sim) reachableZK() *ensemble {
	if s.olderZK != nil {
		return s.olderZK
	}
	return s.zk
}

// planRestores creates the znodes that stamps need, and schedules up to two restores.
func (s *Sim) planRestores() {
	if !s.only.restores {
		return
	}
	for _, op := range []zkstate.Op{zkstate.Create(zkstate.ClusterPath, nil), zkstate.Create(zkstamp.Dir, nil),
		zkstate.Create(zkstate.ClusterIDPath, zkstate.EncodeClusterID(clusterID))} {
		_, _ = s.zk.commit(adminSessionID, []zkstate.Op{op}) // failure detection may have created the parent
	}
	for _, at := range []time.Duration{s.w.between(3*time.Second, 10*time.Second), s.w.between(12*time.Second, faultPhase)} {
		s.duringFaults(at, func() { s.runUnlessDropped(s.restoreZooKeeper) })
	}
}

// restoreZooKeeper replaces ZooKeeper's data by that of an earlier moment, or by an empty tree. Some
// brokers are killed and return in any order; the others run on and reconnect.
func (s *Sim) restoreZooKeeper() {
	if s.olderZK != nil {
		return
	}
	backup := s.zk.log[:max(1, s.w.rand.IntN(len(s.zk.log)))]
	if s.w.chance(0.2) {
		backup = s.zk.log[:1]
	}
	s.w.tracef("zookeeper: falls back from zxid %d to %d", s.zk.leader.zxid, backup[len(backup)-1].zxid)
	s.Done.Restores++
	s.olderZK = s.zk.restoredFrom(backup)
	for _, n := range s.nodes {
		if !n.up {
			continue
		}
		if n.zk.session != nil {
			s.zk.expire(n.zk.session)
		}
		n.zk.cut()
		if s.w.chance(0.5) {
			s.crash(n)
		}
	}
	s.duringFaults(s.w.between(time.Second, 4*time.Second), s.returnCurrentZooKeeper)
}

func (s *Sim) returnCurrentZooKeeper() {
	if s.olderZK != nil {
		s.w.tracef("zookeeper: has its current data again")
		s.olderZK = nil
	}
}

// restoredFrom returns an ensemble with the persistent znodes of a prefix of e's log. Its zxids go on
// above e's, as after an election, so they do not reveal the restore.
func (e *ensemble) restoredFrom(backup []transaction) *ensemble {
	older := newEnsemble(e.w)
	older.lastID = e.lastID + 1000
	trees := []*tree{older.leader}
	for _, server := range older.servers {
		trees = append(trees, server.tree)
	}
	for _, t := range trees {
		for _, txn := range backup {
			for _, c := range txn.changes {
				if c.owner == 0 && (c.kind == zkstate.OpCreate || t.nodes[c.path] != nil) {
					t.apply(txn.zxid, c)
				}
			}
		}
		t.zxid = e.leader.zxid + 1<<32
	}
	return older
}

// reachAndCompare completes a connection once the stamp was compared. A broker that finds ZooKeeper
// behind exits, and is restarted soon.
func (c *zkClient) reachAndCompare() {
	n, s := c.node, c.node.s
	e := s.reachableZK()
	server, required := pick(c.w, e.servers), n.broker.requiredStamps()
	synced := e.leader.zxid
	if s.hasPlantedBug("stamps are read from a lagging server") {
		synced = 0
	}
	compare := func() {
		err := zkstamp.Verify(required, func(path string) ([]byte, error) { return server.tree.read(zkstate.Get(path)).Data, nil })
		switch unguarded := s.hasPlantedBug("stamps are not compared"); {
		case c.closed || c.connected:
		case e != s.reachableZK() || n.cutFromZK:
			c.connect()
		case err != nil && !unguarded:
			s.check(e != s.zk, "node %d refuses a ZooKeeper that has lost nothing: %v", n.id, err)
			s.w.tracef("node %d: %v", n.id, err)
			s.Done.RefusedZooKeeper++
			n.broker.exit()
		case e != s.zk && !unguarded && !s.olderZKStays:
			s.avoid(unnoticedRestore)
			c.connect()
		default:
			c.e = e
			c.onServerReached(server)
		}
	}
	server.onceApplied(synced, func() { c.w.schedule(0, func() { n.runInProcess(c.processID, compare) }) })
}

// stamps is the state of a broker's zkguard.Guard.
type stamps struct {
	own              zkstamp.Stamp // what ZooKeeper must have
	needs            *zkstamp.Needs
	restored         bool // the broker has started on an earlier copy that lacks nothing it needs
	begun            bool // this process has written a stamp
	writing, changed bool
	written          time.Duration
}

// loadStamp reads the stamp of the log directory at a start, and compares it as zkguard.Check does.
// A refusal follows when the broker connects.
func (b *broker) loadStamp() {
	s := b.n.s
	if !s.only.restores {
		return
	}
	c, _, _ := zkstamp.Read(b.n.disk, dataDir)
	c.Cluster, c.Broker = clusterID, b.n.id
	b.stamps = stamps{own: c.Stamp, needs: zkstamp.NewNeeds(c), changed: true}
	stored, err := c.Compare(func(path string) ([]byte, error) { return s.reachableZK().leader.read(zkstate.Get(path)).Data, nil })
	if err == nil && stored.Count < c.Count && s.olderZKStays {
		b.stamps.own, b.stamps.restored = stored, !s.hasPlantedBug("the ISR of an earlier copy is trusted")
	}
}

func (b *broker) requiredStamps() []zkstamp.Stamp {
	if b.stamps.own.Count == 0 {
		return nil
	}
	return []zkstamp.Stamp{b.stamps.own}
}

// definitions is a digest of the broker's replicas. The simulation's configs are not in ZooKeeper.
func (b *broker) definitions() (digest uint64) {
	for _, l := range b.logs.All() {
		digest += uint64(crc32.ChecksumIEEE(fmt.Append(nil, l.TP(), l.TopicID())))
	}
	return digest
}

// endStamps stores the needed stamp at a clean shutdown.
func (b *broker) endStamps() {
	if st := &b.stamps; st.begun {
		st.needs.Stopped(zkstamp.EndsOf(b.logs.Manager))
		_ = zkstamp.Write(b.n.disk, dataDir, st.needs.Copy(st.own))
	}
}

// raiseStamp writes the next stamp to ZooKeeper and then to the disk, if one is due.
func (b *broker) raiseStamp() {
	n, st := b.n, &b.stamps
	if n.s.hasPlantedBug("a stamp is stored before ZooKeeper has it") {
		_ = zkstamp.Write(n.disk, dataDir, zkstamp.Copy{Stamp: zkstamp.Stamp{Cluster: clusterID, Broker: n.id, Count: st.own.Count + 1}})
	}
	since := n.s.w.now - st.written
	if !n.s.only.restores || st.writing || !n.zk.connected || since < minStampInterval || !st.changed && since < maxStampInterval {
		return
	}
	st.writing, st.changed = true, false
	path := zkstamp.Path(n.id)
	do := func(op zkstate.Op, then func(zkstate.Result)) {
		n.zk.submit(&zkRequest{ops: []zkstate.Op{op}, done: func(rs []zkstate.Result, err error) {
			if err != nil || rs[0].Err != nil && !errors.Is(rs[0].Err, zkstate.ErrNoNode) {
				st.writing, st.changed = false, true
				return
			}
			then(rs[0])
		}})
	}
	do(zkstate.Get(path), func(r zkstate.Result) {
		next := st.needs.Next(st.own, r.Data, b.definitions())
		write := zkstate.Set(path, next.Encode(), r.Stat.Version)
		if r.Err != nil {
			write = zkstate.Create(path, next.Encode())
		}
		do(write, func(zkstate.Result) {
			st.own, st.begun, st.writing, st.written = next, true, false, n.s.w.now
			_ = zkstamp.Write(n.disk, dataDir, st.needs.Copy(next)) // a directory that keeps its earlier stamp stays usable
		})
	})
}
