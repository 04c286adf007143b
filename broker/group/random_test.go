package group

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
)

// TestRandomMembersNeverShareAPartition lets clients of one group join, assign,
// commit, vanish, come back and be slow in a random order, while appends are slow,
// fail, or are lost together with their coordinator. Whatever happens:
//
//   - assignments of one generation do not overlap
//   - a generation has one assignment
//   - a commit that is accepted comes from the partition's owner in the latest generation that any
//     member has seen (H56)
//   - a fetched offset is never older than an acknowledged commit (H53)
//   - every request gets exactly one response
//   - once the faults stop, the group becomes stable
func TestRandomMembersNeverShareAPartition(t *testing.T) {
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { newRandomWorld(t, seed).run(400) })
	}
}

const randomPartitions = 6

type randomWorld struct {
	*harness
	r             *rand.Rand
	clients       []*randomClient
	owners        map[int32]map[int32]string // the owning member, by generation and partition
	acked         map[int32]int64            // by partition: the highest acknowledged offset
	tried         map[int32]int64            // by partition: the highest offset sent in a commit
	faultsStopped bool                       // no more members leave
}

// randomClient is a simulated consumer.
type randomClient struct {
	w                *randomWorld
	n                int
	instance         *string
	id               string
	generation       int32
	leads            bool
	joinedMemberList []JoinedMember
	ownedPartitions  []int32
	waiting          bool
	state            string // "out", "join", "sync", "in"
	incarnation      int    // counts restarts; responses to an earlier process are ignored
}

func newRandomWorld(t *testing.T, seed uint64) *randomWorld {
	w := &randomWorld{harness: newHarness(t, harnessConfig()), r: rand.New(rand.NewPCG(seed, 1)), owners: map[int32]map[int32]string{}, acked: map[int32]int64{}, tried: map[int32]int64{}}
	for n := range 2 + w.r.IntN(5) {
		c := &randomClient{w: w, n: n, state: "out"}
		if w.r.IntN(3) == 0 {
			c.instance = new(fmt.Sprintf("i%d", n))
		}
		w.clients = append(w.clients, c)
	}
	return w
}

func (w *randomWorld) run(steps int) {
	for range steps {
		switch n := w.r.IntN(100); {
		case n < 60:
			w.clients[w.r.IntN(len(w.clients))].act()
		case n < 80:
			w.advanceClock(w.r.Int64N(2500))
		case n < 84:
			w.hold = !w.hold
		case n < 90:
			w.release(nil)
		case n < 92:
			w.failHeldAppends()
		case n < 96:
			w.clients[w.r.IntN(len(w.clients))].vanish()
		default:
			w.failOverCoordinator()
		}
		w.check()
	}
	w.converge()
}

// failHeldAppends completes the held appends with a random error. After a timeout their records are
// in the log nevertheless.
func (w *randomWorld) failHeldAppends() {
	err := []error{kerr.NotEnoughReplicas, kerr.RequestTimedOut, kerr.MessageTooLarge}[w.r.IntN(3)]
	if err == kerr.RequestTimedOut {
		for _, a := range w.held {
			w.acknowledge(&coordinator.Append{Records: a.Records}, nil)
		}
	}
	w.release(err)
}

// failOverCoordinator moves the coordinator to another broker. Unacknowledged appends may still be
// in the log.
func (w *randomWorld) failOverCoordinator() {
	for _, a := range w.held[:w.r.IntN(len(w.held)+1)] {
		w.acknowledge(&coordinator.Append{Records: a.Records}, nil)
	}
	held := w.held
	w.held = nil
	w.core.Unload(w.nowMs)
	w.runEffects()
	for _, a := range held {
		a.Ended(w.nowMs, 0, kerr.NotLeaderForPartition)
	}
	w.runEffects()
	_, any := w.core.Next()
	require.False(w.t, any)
	w.restart()
}

// check verifies that each fetched offset lies between the acknowledged and the attempted one.
func (w *randomWorld) check() {
	for p := range int32(randomPartitions) {
		var l futureResponse[FetchOffsetsResult]
		w.core.FetchOffsets(w.nowMs, &FetchOffsetsRequest{Group: "g", Partitions: []topicref.TopicPartition{{Topic: "t", Partition: p}}}, l.take)
		w.runEffects()
		got := l.value.Offsets[0].Offset
		// This check runs half a million times, so the message is built only on failure.
		if got < w.acked[p]-1 || got > w.tried[p] {
			require.Failf(w.t, "what is fetched is wrong", "partition %d is at %d, acknowledged %d, tried %d", p, got, w.acked[p], w.tried[p])
		}
	}
}

// converge stops injecting faults, and expects the group to become stable.
func (w *randomWorld) converge() {
	w.hold, w.faultsStopped = false, true
	w.release(nil)
	for range 600 {
		for _, c := range w.clients {
			c.act()
		}
		w.advanceClock(500)
	}
	d := w.core.Describe("g")
	require.Equal(w.t, "Stable", d.State)
	require.Len(w.t, d.Members, len(w.clients))
	owned := map[int32]bool{}
	for _, c := range w.clients {
		require.Equal(w.t, "in", c.state)
		for _, p := range c.ownedPartitions {
			owned[p] = true
		}
	}
	require.Len(w.t, owned, randomPartitions)
}

// vanish stops a client without LeaveGroup.
func (c *randomClient) vanish() {
	c.incarnation++
	c.state, c.id, c.waiting, c.ownedPartitions, c.generation = "out", "", false, nil, 0
}

func (c *randomClient) act() {
	if c.waiting {
		return
	}
	switch c.state {
	case "out", "join":
		c.join()
	case "sync":
		c.sync()
	case "in":
		switch n := c.w.r.IntN(20); {
		case n == 0 && !c.w.faultsStopped:
			c.leave()
		case n < 10 && len(c.ownedPartitions) > 0:
			c.commit()
		default:
			c.heartbeat()
		}
	}
}

// guardedReply wraps a reply function. The wrapper checks that it is called only once, and drops
// the response if the client has stopped meanwhile.
func guardedReply[T any](c *randomClient, f func(T)) func(T) {
	c.waiting = true
	life, done := c.incarnation, false
	return func(v T) {
		require.False(c.w.t, done, "responded twice")
		done = true
		if c.incarnation == life {
			c.waiting = false
			f(v)
		}
	}
}

func (c *randomClient) join() {
	req := joinRequest("g", c.id, "t")
	req.InstanceID, req.RequireMemberID, req.CanSkipAssignment = c.instance, c.instance == nil, true
	req.RebalanceTimeoutMs = 20_000
	c.w.core.Join(c.w.nowMs, req, guardedReply(c, c.joined))
	c.w.runEffects()
}

func (c *randomClient) joined(r JoinResult) {
	c.state = "join"
	switch r.Err {
	case nil:
		c.id, c.generation, c.leads, c.joinedMemberList, c.state = r.MemberID, r.Generation, r.LeaderID == r.MemberID && !r.SkipAssignment, r.Members, "sync"
	case kerr.MemberIDRequired:
		c.id = r.MemberID
	case kerr.UnknownMemberID, kerr.FencedInstanceID, kerr.NotCoordinator, kerr.RebalanceInProgress:
		if r.Err == kerr.UnknownMemberID || r.Err == kerr.FencedInstanceID {
			c.id = ""
		}
	case kerr.CoordinatorNotAvailable, kerr.UnknownServerError: // the new id could not be written
		c.id = ""
	default:
		c.w.t.Fatalf("join: %v", r.Err)
	}
}

func (c *randomClient) sync() {
	req := &SyncRequest{Group: "g", Generation: c.generation, MemberID: c.id, InstanceID: c.instance}
	if c.leads {
		for i, m := range c.joinedMemberList {
			var list []string
			for p := i; p < randomPartitions; p += len(c.joinedMemberList) {
				list = append(list, fmt.Sprint(p))
			}
			req.Assignments = append(req.Assignments, Assignment{m.MemberID, []byte(strings.Join(list, ","))})
		}
	}
	c.w.core.Sync(c.w.nowMs, req, guardedReply(c, c.synced))
	c.w.runEffects()
}

func (c *randomClient) synced(r SyncResult) {
	c.state = "join"
	switch r.Err {
	case nil:
		c.own(string(r.Assignment))
		c.state = "in"
	case kerr.UnknownMemberID, kerr.FencedInstanceID:
		c.id = ""
	case kerr.IllegalGeneration, kerr.RebalanceInProgress, kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.UnknownServerError:
	default:
		c.w.t.Fatalf("sync: %v", r.Err)
	}
}

// own takes an assignment and checks that no other member of the generation has it. A restarted
// static member keeps its previous assignment.
func (c *randomClient) own(list string) {
	owners := c.w.owners[c.generation]
	if owners == nil {
		owners = map[int32]string{}
		c.w.owners[c.generation] = owners
	}
	who := fmt.Sprint(c.n)
	c.ownedPartitions = nil
	for _, s := range strings.FieldsFunc(list, func(r rune) bool { return r == ',' }) {
		var p int32
		_, err := fmt.Sscan(s, &p)
		require.NoError(c.w.t, err)
		if had, taken := owners[p]; taken {
			require.Equal(c.w.t, had, who, "partition %d of generation %d has two owners", p, c.generation)
		}
		owners[p] = who
		c.ownedPartitions = append(c.ownedPartitions, p)
	}
}

func (c *randomClient) commit() {
	p := c.ownedPartitions[c.w.r.IntN(len(c.ownedPartitions))]
	offset := c.w.tried[p] + 1
	c.w.tried[p] = offset
	req := &CommitRequest{Group: "g", Generation: c.generation, MemberID: c.id, InstanceID: c.instance, Offsets: []Commit{{
		TopicPartition: topicref.TopicPartition{Topic: "t", Partition: p}, Offset: offset, LeaderEpoch: -1, TimeMs: NoTime, RetentionMs: NoTime}}}
	generation, latestSeen := c.generation, slices.Max(append(slices.Collect(maps.Keys(c.w.owners)), 0))
	acked := guardedReply(c, func(r CommitResult) {
		switch r.Errs[0] {
		case nil:
			require.Equal(c.w.t, latestSeen, generation, "a commit of an earlier generation")
			c.w.acked[p] = max(c.w.acked[p], offset+1)
		case kerr.UnknownMemberID, kerr.FencedInstanceID, kerr.IllegalGeneration:
			c.state = "join"
			if r.Errs[0] != kerr.IllegalGeneration {
				c.id = ""
			}
		case kerr.RebalanceInProgress:
			c.state = "join"
		case kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.RequestTimedOut, kerr.InvalidCommitOffsetSize:
		default:
			c.w.t.Fatalf("commit: %v", r.Errs[0])
		}
	})
	c.w.core.Commit(c.w.nowMs, req, acked)
	c.w.runEffects()
}

func (c *randomClient) heartbeat() {
	c.w.core.Heartbeat(c.w.nowMs, &HeartbeatRequest{Group: "g", Generation: c.generation, MemberID: c.id, InstanceID: c.instance}, guardedReply(c, func(err error) {
		switch err {
		case nil:
		case kerr.RebalanceInProgress, kerr.IllegalGeneration:
			c.state = "join"
		case kerr.UnknownMemberID, kerr.FencedInstanceID:
			c.state, c.id = "join", ""
		default:
			c.w.t.Fatalf("heartbeat: %v", err)
		}
	}))
	c.w.runEffects()
}

func (c *randomClient) leave() {
	id := c.id
	c.vanish()
	c.w.core.Leave(c.w.nowMs, &LeaveRequest{Group: "g", Members: []LeavingMember{{MemberID: id, InstanceID: c.instance}}}, func(LeaveResult) {})
	c.w.runEffects()
}
