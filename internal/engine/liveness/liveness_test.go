package liveness

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/purecore"
	"barnabas/zkstate"
)

func TestTheCoreKeepsToItsRule(t *testing.T) {
	purecore.Check(t, ".", "disk.go", "fencing.go", "report.go", "witness.go")
}

func healthy(n int32) Reports {
	rs := Reports{}
	for id := int32(1); id <= n; id++ {
		rs[id] = Published{Epoch: 100 + int64(id)}
	}
	return rs
}

func (rs Reports) silent(id int32, witnesses ...int32) Reports {
	for _, w := range witnesses {
		r := rs[w]
		r.Silent = append(r.Silent, rs.peer(id))
		rs[w] = r
	}
	return rs
}

func (rs Reports) oneWay(from, to int32) Reports {
	r := rs.silent(to, from)[to]
	r.UnheardBy = append(r.UnheardBy, rs.peer(from))
	rs[to] = r
	return rs
}

func (rs Reports) cut(a int32, others ...int32) Reports {
	for _, b := range others {
		rs.oneWay(a, b).oneWay(b, a)
	}
	return rs
}

func (rs Reports) stalled(ids ...int32) Reports {
	for _, id := range ids {
		r := rs[id]
		r.Stalled = []string{"/data"}
		rs[id] = r
	}
	return rs
}

func TestJudge(t *testing.T) {
	restarted := healthy(3).silent(2, 1, 3)
	restarted[2] = Published{Epoch: 500}
	type fenced = map[int32]Cause
	for name, c := range map[string]struct {
		reports Reports
		want    fenced
	}{
		"all is well":                           {healthy(3), fenced{}},
		"one witness is not enough":             {healthy(3).silent(2, 3), fenced{}},
		"nor in a cluster of two":               {healthy(2).silent(2, 1), fenced{}},
		"two witnesses":                         {healthy(3).silent(2, 1, 3), fenced{2: Silent}},
		"the controller is silent":              {healthy(3).silent(1, 2, 3), fenced{1: Silent}},
		"reports of the previous process":       {restarted, fenced{}},
		"two of five are silent":                {healthy(5).silent(4, 1, 2, 3).silent(5, 1, 2, 3), fenced{4: Silent, 5: Silent}},
		"a minority reports first":              {healthy(5).silent(1, 4, 5).silent(2, 4, 5).silent(3, 4, 5), fenced{}},
		"cut from all":                          {healthy(3).cut(2, 1, 3), fenced{2: Silent}},
		"a link that one end has not confirmed": {healthy(3).silent(2, 3).silent(3, 2), fenced{}},
		"a link":                                {healthy(3).cut(2, 3), fenced{3: BrokenLink}},
		"a link to the controller":              {healthy(3).cut(1, 2), fenced{2: BrokenLink}},
		"cut from two of nine":                  {healthy(10).cut(2, 5, 6), fenced{2: BrokenLink}},
		"the controller reaches nobody":         {healthy(3).oneWay(1, 2).oneWay(1, 3), fenced{1: BrokenLink}},
		"an even split keeps the controller":    {healthy(4).cut(1, 3, 4).cut(2, 3, 4), fenced{3: Silent, 4: Silent}},
		"a disk":                                {healthy(3).stalled(2), fenced{2: Stalled}},
		"most disks":                            {healthy(3).stalled(2, 3), fenced{}},
		"the only broker's disk":                {healthy(1).stalled(1), fenced{}},
	} {
		got := fenced{}
		for _, f := range Judge(c.reports, 1).Fences {
			got[f.Broker] = f.Cause
		}
		assert.Equal(t, c.want, got, name)
	}
}

func TestTheControllerIsSparedWhateverItsID(t *testing.T) {
	assert.Equal(t, []Fence{{Broker: 2, Cause: BrokenLink, Peers: []int32{3}}}, Judge(healthy(3).cut(2, 3), 3).Fences)
	split := Judge(healthy(4).cut(1, 3, 4).cut(2, 3, 4), 4)
	assert.False(t, split.Fenced(4))
	assert.False(t, split.Fenced(3), "it is on the controller's side")
}

func TestAnyFaultsLeaveBrokersThatReachEachOther(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		n := 1 + r.Int32N(7)
		rs := healthy(n)
		for range r.IntN(12) {
			switch a, b := 1+r.Int32N(n), 1+r.Int32N(n); r.IntN(4) {
			case 0:
				rs.stalled(a)
			case 1:
				rs.silent(a, b)
			default:
				rs.oneWay(a, b)
			}
		}
		v := Judge(rs, 1)
		require.Less(t, len(v.Fences), int(n), "%+v", rs)
		for _, a := range rs.ids() {
			for _, b := range rs.ids() {
				require.True(t, v.Fenced(a) || v.Fenced(b) || !v.Cut(a, b), "%+v", rs)
			}
		}
	}
}

const timeout = 3 * time.Second

// bench drives the witness of broker 1 of 3.
type bench struct {
	*Witness
	now     time.Time
	dead    map[int32]bool
	dropped map[int32]bool // peers whose metadata lacks broker 1
	writes  Writes
}

func newBench() *bench {
	b := &bench{Witness: NewWitness(1, timeout), now: time.Unix(1, 0), dead: map[int32]bool{}, dropped: map[int32]bool{},
		writes: Writes{Dir: "/data", Patience: 1}}
	b.SetReports(healthy(3))
	return b
}

func (b *bench) run(d time.Duration) Report {
	for end := b.now.Add(d); b.now.Before(end); {
		b.now = b.now.Add(b.TickEvery())
		for _, to := range b.Tick(b.now, []Writes{b.writes}, func(int32) bool { return true }) {
			if b.dead[to.ID] {
				b.Failed(to)
			} else {
				b.Responded(to, !b.dropped[to.ID])
			}
		}
	}
	return b.Report()
}

func TestAPeerIsReportedAfterTheTimeoutUntilItResponds(t *testing.T) {
	b := newBench()
	b.run(time.Second)
	b.dead[2] = true
	assert.Zero(t, b.run(timeout*5/6))
	assert.Equal(t, Report{Silent: []Peer{{2, 102}}}, b.run(timeout/6))
	assert.False(t, b.Isolated())
	assert.Positive(t, b.SteadyFor(), "another broker's failure does not end this one's leases")
	b.dead[3] = true
	b.run(timeout)
	assert.True(t, b.Isolated())
	assert.Zero(t, b.SteadyFor())
	clear(b.dead)
	assert.Zero(t, b.run(timeout/6))
}

func TestAFirstResponseMayTakeLonger(t *testing.T) {
	b := newBench()
	b.dead[2] = true
	assert.Zero(t, b.run(4*timeout))
	assert.Len(t, b.run(timeout).Silent, 1)
}

func TestAPausedWitnessBlamesNobody(t *testing.T) {
	b := newBench()
	b.run(time.Second)
	b.dead[2], b.writes.Pending = true, 1
	b.run(time.Second)
	b.now = b.now.Add(time.Hour)
	assert.Zero(t, b.run(time.Second))
	assert.Zero(t, b.SteadyFor(), "it may have been fenced meanwhile")
	clear(b.dead)
	b.run(timeout)
	assert.Positive(t, b.SteadyFor())
}

func TestWhichDisksAreStalled(t *testing.T) {
	for name, c := range map[string]struct {
		pending, finish int
		every           time.Duration
		stalled         bool
	}{
		"it hangs":                  {1, 0, time.Second, true},
		"2 s a write":               {1, 1, 2 * time.Second, true},
		"2 s a write, four at once": {4, 1, time.Second / 2, true},
		"half a second a write":     {1, 1, time.Second / 2, false},
		"a long queue that moves":   {500, 10, time.Second / 2, false},
		"it is idle":                {0, 0, time.Second, false},
	} {
		b := newBench()
		b.writes.Pending = c.pending
		for passed := c.every; passed < 20*timeout; passed += c.every {
			stalled := len(b.run(c.every).Stalled) > 0
			if passed != timeout {
				require.Equal(t, c.stalled && passed > timeout, stalled, "%s, after %s", name, passed)
			}
			b.writes.Finished += uint64(c.finish)
			b.writes.Round += uint64(c.finish)
		}
		b.writes.Finished, b.writes.Round = b.writes.Finished+20, b.writes.Round+1
		b.writes.Pending = 0
		assert.Zero(t, b.run(timeout), "%s, then fast writes", name)
	}
}

func TestOneWriteThatHangsAmongFastOnes(t *testing.T) {
	b := newBench()
	b.writes.Pending = 1
	for passed := time.Second; passed < 10*timeout; passed += time.Second {
		b.writes.Finished += 100
		require.Equal(t, passed >= longestWrite*timeout, len(b.run(time.Second).Stalled) > 0, "after %s", passed)
	}
}

func TestAStallEndsOnAnIdleDisk(t *testing.T) {
	b := newBench()
	b.writes.Pending = 1
	assert.Equal(t, []string{"/data"}, b.run(time.Minute).Stalled)
	b.writes.Pending, b.writes.Finished = 0, 1
	assert.Zero(t, b.run(2*timeout+b.TickEvery()))
}

func TestADiskThatIsFastNowAndThenStaysStalled(t *testing.T) {
	b := newBench()
	b.writes.Pending = 1
	b.run(2 * timeout)
	recoveries := 0
	for range 20 {
		b.writes.Finished, b.writes.Round = b.writes.Finished+100, b.writes.Round+1
		if len(b.run(timeout).Stalled) == 0 {
			recoveries++
		}
		require.NotEmpty(t, b.run(timeout).Stalled)
	}
	assert.LessOrEqual(t, recoveries, 1)
}

func TestTheLastLinkToRecoverIsBlamedOnTheSameBroker(t *testing.T) {
	b := newBench()
	b.Fenced()
	rs := healthy(3)
	rs[1] = Published{b.run(timeout), rs[1].Epoch}
	assert.Equal(t, []Fence{{Broker: 1, Cause: BrokenLink, Peers: []int32{2}}}, Judge(rs.cut(1, 2), 3).Fences)
	assert.Zero(t, b.run(fenceMemory*timeout))
}

func TestOnlyAReportThatStaysIsConfirmed(t *testing.T) {
	b := newBench()
	b.SetReports(healthy(3).silent(1, 2))
	assert.Zero(t, b.run(timeout/6))
	b.SetReports(healthy(3))
	b.run(b.TickEvery())
	b.SetReports(healthy(3).silent(1, 2))
	assert.Zero(t, b.run(timeout/6))
	assert.Equal(t, Report{UnheardBy: []Peer{{2, 102}}}, b.run(timeout/6))
}

func TestUnlistedNeedsAllPeersThatRespond(t *testing.T) {
	b := newBench()
	b.dropped[2], b.dropped[3] = true, true
	b.run(time.Second)
	assert.False(t, b.Unlisted(), "the peers have yet to hear of this broker")
	clear(b.dropped)
	b.run(time.Second)
	b.dropped[2] = true
	b.run(time.Second)
	assert.False(t, b.Unlisted())
	b.dead[3] = true
	b.run(timeout)
	assert.True(t, b.Unlisted())

	again := healthy(3)
	again[1] = Published{Epoch: 500}
	b.SetReports(again)
	assert.False(t, b.Unlisted(), "that was about the previous session")
}

func TestReportsAreReadAsDocumented(t *testing.T) {
	report := Report{Silent: []Peer{{2, 40}}, UnheardBy: []Peer{{3, 52}}, Stalled: []string{"/data"}}
	const documented = `{"version":1,"silent":[{"id":2,"epoch":40}],"unheard_by":[{"id":3,"epoch":52}],"stalled_dirs":["/data"]}`
	assert.Equal(t, documented, string(report.Encode()))
	assert.Equal(t, `{"version":1}`, string(Report{}.Encode()))

	ephemeral := zkstate.Stat{Czxid: 7, EphemeralOwner: 1}
	tree := map[string]zkstate.Result{
		Dir:     {Children: []string{"1", "2", "3", "4", "x"}},
		Path(1): {Data: []byte(documented), Stat: ephemeral},
		Path(2): {Data: []byte("junk"), Stat: ephemeral},
		Path(3): {Data: []byte(documented)}, // persistent, as after a copy of the tree
		Path(4): {Err: zkstate.ErrNoNode},
	}
	read := func(ops ...zkstate.Op) (results []zkstate.Result, _ error) {
		for _, op := range ops {
			assert.True(t, op.Watch)
			results = append(results, tree[op.Path])
		}
		return results, nil
	}
	first, err := Reports(nil).Refresh(Dir, read)
	require.NoError(t, err)
	assert.Equal(t, Reports{1: {report, 7}}, first)

	tree[Path(1)] = zkstate.Result{Err: zkstate.ErrNoNode}
	second, err := first.Refresh(Path(1), read)
	require.NoError(t, err)
	assert.Empty(t, second)
	assert.Len(t, first, 1)
}
