package consumergroup

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/integration/lane"
	"barnabas/integration/purecore"
)

func TestTheCoreIsPure(t *testing.T) { purecore.Check(t, ".") }

// fakeMetadata maps a name to its id (Topic) and partition count (Index).
type fakeMetadata struct{ byName map[string]Partition }

func (t *fakeMetadata) Topic(name string) ([16]byte, int32) {
	return t.byName[name].Topic, t.byName[name].Index
}
func (t *fakeMetadata) Name([16]byte) string    { return "" }
func (t *fakeMetadata) Names() iter.Seq[string] { return slices.Values(sortedNames(t.byName)) }

func testConfig() *Config {
	return &Config{SessionTimeoutMs: 45_000, HeartbeatIntervalMs: 5000, MaxSize: 1000, Assignors: []string{Uniform, Range}}
}

// client is a simulated consumer. It owns its assigned partitions until it revokes them, leaves, or
// is removed from the group.
type client struct {
	Request
	lastAssignment []Partition
}

func newClient(id string, names ...string) *client {
	return &client{Request: Request{
		Group: "g", MemberID: id, RebalanceTimeoutMs: 30_000, Topics: names, Owned: []Partition{},
		MayDescribe: func(string) bool { return true },
	}}
}

func (c *client) apply(r Response) {
	if c.Epoch = r.Epoch; r.Err != nil {
		c.lastAssignment, c.Owned = nil, []Partition{}
	}
	if r.HasAssignment {
		c.lastAssignment = r.Assignment
		c.Owned = append(c.Owned, slices.DeleteFunc(slices.Clone(c.lastAssignment), func(p Partition) bool { return slices.Contains(c.Owned, p) })...)
	}
}

func (c *client) revoke() { c.Owned = append([]Partition{}, c.lastAssignment...) }

type world struct {
	rng     *rand.Rand
	g       *Group
	md      *fakeMetadata
	log     map[Key][]byte
	clients []*client
	nowMs   int64
	fault   func(*Group)
}

// writeChanges stores the changes, or fails before or after they reach the log.
func (w *world) writeChanges(mayFail bool) bool {
	changes := w.g.Changes()
	fails := mayFail && len(changes) > 0 && w.rng.IntN(10) == 0
	if !fails || w.rng.IntN(2) == 0 {
		for _, c := range changes {
			if w.log[c.Key] = c.Value; c.Value == nil {
				delete(w.log, c.Key)
			}
		}
	}
	if fails {
		w.g.Rollback(w.nowMs, changes)
	} else {
		w.g.Commit(changes)
	}
	return !fails
}

func (w *world) heartbeat(c *client, mayFail bool) {
	r := w.g.Heartbeat(w.nowMs, &c.Request, w.md)
	if w.writeChanges(mayFail) && (!mayFail || w.rng.IntN(10) > 0) {
		c.apply(r)
	}
}

func (w *world) subscribe(c *client) {
	c.Topics = []string{"t0", "t1", "t2", "t3"}[w.rng.IntN(2):][:1+w.rng.IntN(3)]
	c.Regex = new([]string{"", "", "t[12]", "t.*"}[w.rng.IntN(4)])
}

func (w *world) step(n int) {
	i := w.rng.IntN(len(w.clients))
	switch c, roll := w.clients[i], w.rng.IntN(100); {
	case roll < 55:
		w.heartbeat(c, true)
	case roll < 75:
		c.revoke()
	case roll < 79:
		w.subscribe(c)
	case roll < 85: // the client restarts, with or without leaving the group
		if c.Epoch = -int32(1 + i%2); w.rng.IntN(3) > 0 {
			w.heartbeat(c, true)
		}
		c.MemberID = fmt.Sprint("m", n)
		c.apply(Response{Err: kerr.UnknownMemberID})
	case roll < 90:
		name := fmt.Sprint("t", w.rng.IntN(4))
		w.md = &fakeMetadata{maps.Clone(w.md.byName)}
		if t, found := w.md.byName[name]; !found {
			w.md.byName[name] = Partition{[16]byte{byte(n), byte(n >> 8), 1}, 1 + w.rng.Int32N(8)}
		} else if w.md.byName[name] = (Partition{t.Topic, t.Index + 2}); w.rng.IntN(3) == 0 {
			delete(w.md.byName, name)
		}
	case roll < 93:
		w.g, _ = Restore(w.nowMs, "g", w.g.cfg, maps.Clone(w.log))
	default:
		w.advanceClock(w.rng.Int64N(15_000))
	}
}

func (w *world) advanceClock(ms int64) {
	w.nowMs += ms
	if at, ok := w.g.Next(); ok && at <= w.nowMs {
		w.g.Tick(w.nowMs, w.md, 1<<20)
		w.writeChanges(false)
	}
	for _, c := range w.clients {
		if w.g.members[c.MemberID] == nil {
			c.apply(Response{Err: kerr.UnknownMemberID})
		}
	}
}

func (w *world) check() error {
	owners := map[Partition]string{}
	for _, c := range w.clients {
		for _, p := range c.Owned {
			if other, taken := owners[p]; taken {
				return fmt.Errorf("two owners of %v: %s and %s", p, other, c.MemberID)
			}
			owners[p] = c.MemberID
		}
	}
	if len(w.g.uncertain) > 0 {
		return nil
	}
	loaded, err := Restore(w.nowMs, "g", w.g.cfg, w.log)
	if describeGroupState(loaded) != describeGroupState(w.g) {
		return fmt.Errorf("reload differs:\n%s\n%s", describeGroupState(loaded), describeGroupState(w.g))
	}
	return err
}

func describeGroupState(g *Group) string {
	s := fmt.Sprintln(g.epoch, g.targetEpoch, g.hash, len(g.owners), len(g.static), len(g.regexes), g.assignor())
	for _, m := range g.order {
		s += fmt.Sprintln(m.ID, m.Epoch, m.previousEpoch, m.state, g.topicsOf(m), m.Assigned, m.revoking, m.Target)
		for _, p := range m.Assigned {
			s += fmt.Sprint(m.assignedInEpoch[p], " ")
		}
	}
	return s
}

func (w *world) converge() error {
	for range 16 {
		w.advanceClock(5000)
		for _, c := range w.clients {
			c.revoke()
			w.heartbeat(c, false)
		}
	}
	want, got := 0, 0
	for name := range w.g.Subscribed() {
		want += int(w.md.byName[name].Index)
	}
	for _, c := range w.clients {
		got += len(c.Owned)
	}
	if w.g.State() != "Stable" || w.g.Size() != len(w.clients) || got != want {
		return fmt.Errorf("no convergence: %d of %d partitions owned\n%s", got, want, describeGroupState(w.g))
	}
	for _, m := range w.g.order {
		for _, other := range w.g.order {
			for _, name := range w.g.topicsOf(other) {
				holds := slices.ContainsFunc(m.Assigned, func(p Partition) bool { return p.Topic == w.md.byName[name].Topic })
				if holds && w.g.assignor() == Uniform && len(m.Assigned) > len(other.Assigned)+1 {
					return fmt.Errorf("unbalanced:\n%s", describeGroupState(w.g))
				}
			}
		}
	}
	return w.check()
}

func simulate(seed uint64, fault func(*Group)) error {
	w := &world{rng: rand.New(rand.NewPCG(seed, 0)), g: New("g", testConfig()), md: &fakeMetadata{map[string]Partition{}}, log: map[Key][]byte{}, fault: fault}
	for i := range 2 + w.rng.IntN(4) {
		c := newClient(fmt.Sprint("first", i), "t0", "t1")
		if i%2 == 1 {
			c.InstanceID = new(fmt.Sprint("instance", i))
		}
		if seed%3 == 0 {
			c.Assignor = new(Range)
		}
		w.clients = append(w.clients, c)
	}
	for n := range 300 {
		w.step(n)
		if err := w.check(); err != nil {
			return err
		}
		w.fault(w.g)
	}
	return w.converge()
}

func TestRandomHistories(t *testing.T) {
	for seed := range uint64(lane.Count(20, 200)) {
		require.NoError(t, simulate(seed, func(*Group) {}), "seed %d", seed)
	}
}

func TestPlantedFaultsAreFound(t *testing.T) {
	for want, fault := range map[string]func(*Group){
		"two owners": func(g *Group) { // the coordinator does not wait for revocations
			for _, m := range g.order {
				g.releasePartitions(m)
				m.revoking = nil
				g.claimPartitions(m)
				g.markMemberDirty(m.ID)
			}
		},
		"reload differs": func(g *Group) { g.epoch++ },
		"no convergence": func(g *Group) { g.cfg.SessionTimeoutMs = 1 << 30 },
	} {
		var err error
		for seed := uint64(0); seed < 50 && err == nil; seed++ {
			err = simulate(seed, func(g *Group) {
				if fault(g); want == "two owners" {
					// Disable the comparison with the log, so that only the ownership check can
					// find the fault.
					g.uncertain[Key{Kind: groupRecord}] = true
				}
			})
		}
		require.ErrorContains(t, err, want)
	}
}

// stableGroup returns a stable group whose members all subscribe to 100 topics. Each member gets 10
// partitions.
func stableGroup(t testing.TB, members int) *world {
	w := &world{g: New("g", testConfig()), md: &fakeMetadata{map[string]Partition{}}, log: map[Key][]byte{}}
	w.g.cfg.MaxSize++
	for i := range 100 {
		w.md.byName[fmt.Sprint("t", i)] = Partition{[16]byte{byte(i), 1}, int32(members / 10)}
	}
	for i := range members {
		w.clients = append(w.clients, newClient(fmt.Sprint("m", i), sortedNames(w.md.byName)...))
	}
	for range 3 {
		for _, c := range w.clients {
			c.revoke()
			w.heartbeat(c, false)
		}
	}
	require.Equal(t, "Stable", w.g.State())
	return w
}

func TestAJoinMovesOnlyTheNewMembersPartitions(t *testing.T) {
	w := stableGroup(t, lane.Count(100, 1000))
	w.heartbeat(newClient("new", sortedNames(w.md.byName)...), false)
	moved := 0
	for _, c := range w.clients {
		w.heartbeat(c, false)
		require.Subset(t, c.Owned, c.lastAssignment)
		moved += 10 - len(c.lastAssignment)
	}
	require.Equal(t, 9, moved)
}

func BenchmarkThousandMembersBecomeStable(b *testing.B) {
	for b.Loop() {
		stableGroup(b, 1000)
	}
}

func TestCommitsWithAnOlderEpoch(t *testing.T) {
	w := stableGroup(t, 10)
	c := w.clients[0]
	old := c.Epoch
	w.clients[1].Epoch = leaveEpoch
	w.heartbeat(w.clients[1], false)
	before := c.lastAssignment
	w.heartbeat(c, false)
	require.Greater(t, len(c.lastAssignment), len(before))
	for _, p := range c.lastAssignment {
		require.NoError(t, w.g.CheckCommit(c.MemberID, c.Epoch, p))
		require.Equal(t, contains(before, p), w.g.CheckCommit(c.MemberID, old, p) == nil)
		require.ErrorIs(t, w.g.CheckCommit(c.MemberID, c.Epoch+1, p), kerr.StaleMemberEpoch)
	}
}
