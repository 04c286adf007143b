package partial

import (
	"net"
	"slices"
	"testing"
	"time"

	"barnabas/integration/cluster"
)

// controllerPlacement is where the controller is when the fault begins.
type controllerPlacement int

const (
	onOtherFollower controllerPlacement = iota
	onLeader
	onFourthBroker
)

// outcome is how the cluster must react to a fault before writes can continue.
type outcome int

const (
	noReaction     outcome = iota // no reaction is needed, so the fault lasts for minFaultDuration
	leaderFenced                  // the leader is fenced and its leaderships move
	leaderFollows                 // the same, but it can fetch from its successors, and stays in the ISR
	followerFenced                // the follower is fenced and leaves the ISR
	followerLeaves                // the follower leaves the ISR; the leader stays, and no broker is fenced
	otherLeaves                   // the same for the other follower
	leaderExpires                 // the leader's session expires and its leaderships move
)

// minFaultDuration is the duration of a fault that need not stop writes. It spans several failure
// detection timeouts.
const minFaultDuration = 12 * time.Second

type fault struct {
	name        string
	controller  controllerPlacement
	outcome     outcome
	disk        bool // the brokers need file systems of their own
	slowsWrites bool // writes may continue slowly, so the fault lasts for minFaultDuration
	silent      bool // the victim does not respond to clients
	measured    bool // the benchmark includes this fault
	begin       func(*faultRun)
}

var faults = []fault{
	{name: "leader-disk-hangs", outcome: leaderFenced, disk: true, measured: true,
		begin: func(s *faultRun) { s.undo = s.leader.disk.hang(s.t) }},
	{name: "controller-disk-hangs", controller: onLeader, outcome: leaderFenced, disk: true,
		begin: func(s *faultRun) { s.undo = s.leader.disk.hang(s.t) }},
	{name: "follower-disk-hangs", outcome: followerFenced, disk: true, measured: true,
		begin: func(s *faultRun) { s.undo = s.follower.disk.hang(s.t) }},
	{name: "leader-disk-slow", outcome: leaderFenced, disk: true, slowsWrites: true, measured: true,
		begin: func(s *faultRun) { s.undo = s.leader.disk.slow(s.t, 2*time.Second) }},
	{name: "follower-disk-slow", outcome: followerFenced, disk: true, slowsWrites: true, measured: true,
		begin: func(s *faultRun) { s.undo = s.follower.disk.slow(s.t, 2*time.Second) }},

	{name: "leader-cut-from-controller", outcome: otherLeaves, measured: true,
		begin: func(s *faultRun) { s.cut(s.leader, s.other.ip) }},
	{name: "leader-cut-from-followers", outcome: leaderFenced, measured: true, begin: (*faultRun).cutLeaderFromFollowers},
	{name: "leader-cut-from-followers-not-controller", controller: onFourthBroker, outcome: leaderFenced, begin: (*faultRun).cutLeaderFromFollowers},
	{name: "controller-cut-from-followers", controller: onLeader, outcome: leaderFenced, begin: (*faultRun).cutLeaderFromFollowers},
	{name: "leader-cut-from-zookeeper", outcome: leaderExpires, measured: true, begin: (*faultRun).cutLeaderFromZooKeeper},
	{name: "leader-reaches-only-clients", outcome: leaderFenced,
		begin: func(s *faultRun) { s.cutLeaderFromFollowers(); s.cutLeaderFromZooKeeper() }},
	{name: "follower-cut-from-brokers", outcome: followerFenced, measured: true,
		begin: func(s *faultRun) { s.cut(s.follower, s.leader.ip, s.other.ip) }},
	{name: "follower-cut-from-leader", outcome: followerLeaves,
		begin: func(s *faultRun) { s.cut(s.follower, s.leader.ip) }},
	{name: "follower-cut-from-controller", controller: onLeader, outcome: followerLeaves,
		begin: func(s *faultRun) { s.cut(s.follower, s.leader.ip) }},

	{name: "packets-from-leader-dropped", outcome: leaderFenced, measured: true,
		begin: func(s *faultRun) {
			s.applyRulesToFollowers(func(f string) []string { return []string{matchPackets(s.leader.ip, f) + "drop"} })
		}},
	{name: "packets-to-leader-dropped", outcome: leaderFenced,
		begin: func(s *faultRun) {
			s.applyRulesToFollowers(func(f string) []string { return []string{matchPackets(f, s.leader.ip) + "drop"} })
		}},
	{name: "no-connections-to-leader", outcome: leaderFollows, measured: true,
		begin: func(s *faultRun) {
			s.applyRulesToFollowers(func(f string) []string { return resetConnectionsRules(f, s.leader.ip) })
		}},
	{name: "no-connections-from-leader",
		begin: func(s *faultRun) {
			s.applyRulesToFollowers(func(f string) []string { return resetConnectionsRules(s.leader.ip, f) })
		}},
	{name: "no-connections-from-follower-to-leader", outcome: followerLeaves,
		begin: func(s *faultRun) { s.network.apply(s.t, resetConnectionsRules(s.follower.ip, s.leader.ip)...) }},
	{name: "no-new-connections-to-leader",
		begin: func(s *faultRun) {
			s.applyRulesToFollowers(func(f string) []string { return []string{blockNewConnectionsRule(f, s.leader.ip)} })
		}},

	{name: "leader-stopped", outcome: leaderFenced, silent: true, measured: true, begin: (*faultRun).stopLeader},
	{name: "controller-stopped", controller: onLeader, outcome: leaderFenced, silent: true, begin: (*faultRun).stopLeader},
	{name: "leader-host-dies", outcome: leaderFenced, silent: true, measured: true, begin: (*faultRun).killLeaderHost},
	{name: "controller-host-dies", controller: onLeader, outcome: leaderFenced, silent: true, measured: true, begin: (*faultRun).killLeaderHost},
}

// faultRun is one run of a fault, on a topic with two partitions. Both partitions have the same
// leader. Each of the two followers is the next preferred replica of one partition.
type faultRun struct {
	*testCluster
	fault
	t                       *testing.T
	leader, follower, other *node
	topic                   string
	writer                  *writer
	keepProcesses           bool // a dead host's process is stopped instead of killed
	undo                    func()
}

const partitions = 2

func newFaultRun(t *testing.T, at *testCluster, f fault) *faultRun {
	t.Helper()
	s := &faultRun{testCluster: at, fault: f, t: t, undo: func() {}}
	controller := at.controller(t)
	roles := slices.DeleteFunc(slices.Clone(at.nodes), func(n *node) bool { return n == controller })
	if f.controller == onLeader {
		roles = slices.Insert(roles, 0, controller)
	} else {
		roles = append(roles, controller)
	}
	s.leader, s.follower, s.other = roles[0], roles[1], roles[2]
	s.topic = at.newTopic(t, []*node{s.leader, s.follower, s.other}, []*node{s.leader, s.other, s.follower})
	s.writer = startWriter(t, at, s.topic, partitions)
	cluster.Eventually(t, waitTimeout, s.leaderLeads, "the preferred leader leads")
	t.Logf("leader %d, followers %d and %d, controller %d", s.leader.ID, s.follower.ID, s.other.ID, controller.ID)
	return s
}

func (f fault) layout(l layout) layout {
	l.brokers, l.disks = 3, f.disk
	if f.controller == onFourthBroker {
		l.brokers = 4
	}
	return l
}

func (s *faultRun) leaderLeads() bool {
	return !slices.ContainsFunc(s.writer.leaders(), func(id int) bool { return id != s.leader.ID })
}

// run starts the fault, and reports whether writes resumed within the limit while the fault lasted.
func (s *faultRun) run(limit time.Duration) (began time.Time, resumed bool) {
	began = time.Now()
	s.begin(s)
	left := func() time.Duration { return limit - time.Since(began) }
	switch {
	case s.outcome == noReaction || s.slowsWrites:
		time.Sleep(minFaultDuration)
	// Wait for a new leader first, because the old one keeps serving until its session expires.
	case s.outcome == leaderExpires:
		if !within(left(), func() bool { return !slices.Contains(s.writer.leaders(), s.leader.ID) }) {
			return began, false
		}
	}
	return began, within(left(), s.writer.ackedMore(5))
}

// heal ends the fault and waits until every broker reports full ISRs.
func (s *faultRun) heal() {
	s.network.heal(s.t)
	s.undo()
	cluster.Eventually(s.t, waitTimeout, s.writer.ackedMore(5), "writes are acknowledged after the fault")
	s.WaitTogether(s.t)
	s.WaitWhole(s.t, s.topic, partitions, 3)
}

func (s *faultRun) cut(n *node, from ...string) { s.network.apply(s.t, cutRules(n.ip, from...)...) }

func (s *faultRun) cutLeaderFromFollowers() { s.cut(s.leader, s.follower.ip, s.other.ip) }

func (s *faultRun) applyRulesToFollowers(rules func(follower string) []string) {
	s.network.apply(s.t, append(rules(s.follower.ip), rules(s.other.ip)...)...)
}

// cutLeaderFromZooKeeper disconnects the leader from ZooKeeper or, with KRaft, from the controller
// quorum.
func (s *faultRun) cutLeaderFromZooKeeper() {
	if s.kraft() {
		s.applyRulesToFollowers(func(f string) []string {
			return append(portRules(s.leader.ip, f, quorumPort), portRules(f, s.leader.ip, quorumPort)...)
		})
		return
	}
	_, port, _ := net.SplitHostPort(s.zookeeper.Addr())
	s.network.apply(s.t, portRules(s.leader.ip, routerIP, port)...)
}

func (s *faultRun) stopLeader() {
	s.leader.Pause(s.t)
	s.undo = func() { s.leader.Resume(s.t) }
}

// killLeaderHost simulates the death of the leader's host. It cuts the host off the network before
// it ends the broker and its session watchdog, so that neither can send a last packet.
func (s *faultRun) killLeaderHost() {
	s.cut(s.leader, allHosts)
	if s.keepProcesses {
		s.stopLeader()
		return
	}
	s.leader.killWithWatchdog(s.t)
	s.undo = func() { s.leader.Launch(s.t) }
}
