package runner

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/integration/purecore"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
	"barnabas/tools/workflow/throttle"
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// model is a cluster whose metadata and configs are sometimes one view behind.
type model struct {
	t                            *testing.T
	random                       *rand.Rand
	replicas, reassigning, stale plan.Assignment
	configs, staleConfigs        map[Key]string
	alive                        []int32
	elected                      map[plan.Partition]bool
	frozen                       bool // no reassignment completes
	hidden                       bool // rates are reported as null
}

// process is a console. It is killed before its operation number killAt, and restarts from disk.
type process struct {
	disk        []byte
	ops, killAt int
}

func newProcess(p *Plan) *process {
	c := &process{killAt: -1}
	c.save(p)
	return c
}

func (c *process) save(p *Plan) { c.disk, _ = json.Marshal(p) }

func (c *process) load() *Plan {
	p := &Plan{}
	_ = json.Unmarshal(c.disk, p)
	return p
}

func (c *process) killed() bool { c.ops++; return c.ops-1 == c.killAt }

func newModel(t *testing.T, seed uint64) (*model, *Plan) {
	r := rand.New(rand.NewPCG(seed, 1))
	m := &model{t: t, random: r, replicas: plan.Assignment{}, reassigning: plan.Assignment{}, configs: map[Key]string{}, alive: []int32{0, 1, 2, 3}, elected: map[plan.Partition]bool{}}
	p := &Plan{ID: 1, State: Running, Rate: 1000, Batch: 1 + r.IntN(3)}
	pick := func() []int32 { o := r.Perm(4); return []int32{int32(o[0]), int32(o[1])} }
	for i := range 4 {
		move := Reassignment{Topic: []string{"a", "b"}[i%2], ID: int32(i / 2), From: pick(), To: pick(), State: Pending}
		for slices.Equal(move.From, move.To) {
			move.To = pick()
		}
		m.replicas[move.Partition()], p.Reassignments = move.From, append(p.Reassignments, move)
	}
	if seed%2 == 0 {
		m.configs[Key{Broker: 1, Name: cluster.LeaderThrottleRate}] = "777"
		m.configs[Key{Topic: "a", Name: cluster.LeaderThrottleReplicas}] = "9:1"
		m.configs[Key{Topic: "b", Name: cluster.FollowerThrottleReplicas}] = "*"
	}
	m.stale, m.staleConfigs = maps.Clone(m.replicas), maps.Clone(m.configs)
	return m, p
}

func (m *model) view(p *Plan) View {
	for _, at := range m.reassigning.Partitions() {
		if !m.frozen && m.random.IntN(3) == 0 {
			m.replicas[at] = m.reassigning[at]
			delete(m.reassigning, at)
		}
	}
	replicas, configs := m.replicas, m.configs
	if m.random.IntN(4) == 0 {
		replicas, configs = m.stale, m.staleConfigs
	}
	m.stale, m.staleConfigs = maps.Clone(m.replicas), maps.Clone(m.configs)
	v := View{Reassigning: m.reassigning, Replicas: plan.Assignment{}, Alive: m.alive, Configs: map[Key]string{}}
	topics, keys := p.Needs()
	for at, list := range replicas {
		if slices.Contains(topics, at.Topic) {
			v.Replicas[at] = list
		}
	}
	for _, k := range keys {
		if k.Topic != "" || slices.Contains(m.alive, k.Broker) {
			v.Configs[k] = configs[k]
			if m.hidden && k.Topic == "" && configs[k] != "" {
				v.Configs[k] = throttle.Hidden
			}
		}
	}
	return v
}

// step does what the console's loop does once.
func (m *model) step(c *process) {
	p := c.load()
	e := p.Step(m.view(p), epoch)
	if c.killed() {
		return
	}
	c.save(p)
	for _, w := range e.Writes {
		if c.killed() {
			return
		}
		m.configs[w.Key] = w.Value
		if w.Value == "" {
			delete(m.configs, w.Key)
		}
	}
	if c.killed() {
		return
	}
	for _, at := range e.Cancel {
		delete(m.reassigning, at)
	}
	for at, to := range e.Submit {
		for _, id := range plan.Without(to, m.replicas[at]) {
			require.NotEmpty(m.t, m.configs[Key{Broker: id, Name: cluster.FollowerThrottleRate}], "submitted without a rate")
			require.NotEmpty(m.t, m.configs[Key{Topic: at.Topic, Name: cluster.FollowerThrottleReplicas}], "submitted without throttled replicas")
		}
		if !slices.Equal(m.replicas[at], to) {
			m.reassigning[at] = to
		}
	}
	for _, at := range e.Elect {
		m.elected[at] = true
	}
	if c.killed() {
		return
	}
	p.Claims.Acknowledge(e.Writes)
	p.Withdrawn(e.Cancel, nil)
	p.Submitted(e.Submit, nil)
	p.Elected(e.Elect, nil)
	c.save(p)
}

func (m *model) until(c *process, reached func(*Plan) bool) *Plan {
	for range 1000 {
		if p := c.load(); reached(p) {
			return p
		}
		m.step(c)
	}
	require.FailNow(m.t, "the plan does not advance", "%s", c.disk)
	return nil
}

func closed(p *Plan) bool  { return !p.Open() }
func copying(p *Plan) bool { return p.Count(Copying) > 0 }

func TestAKillAtEveryOperationLosesNothing(t *testing.T) {
	for seed := range uint64(lane.Count(4, 24)) {
		for killAt := 0; ; killAt++ {
			m, p := newModel(t, seed)
			before, c := maps.Clone(m.configs), newProcess(p)
			c.killAt, m.hidden = killAt, seed%3 == 0
			cancelAt, steps := -1, 0
			if seed%4 >= 2 {
				cancelAt = 2 + m.random.IntN(10)
			}
			p = m.until(c, func(p *Plan) bool {
				require.LessOrEqual(t, len(m.reassigning), p.Batch)
				steps++
				if steps == 4 {
					require.NoError(t, p.Throttle(2000, "2000", "", epoch))
				}
				if steps == cancelAt {
					require.NoError(t, p.Request(Cancelling, "", epoch))
				}
				c.save(p)
				return closed(p)
			})
			require.Equal(t, before, m.configs, "seed %d, kill %d", seed, killAt)
			require.Empty(t, m.reassigning)
			for _, move := range p.Reassignments {
				if cancelAt >= 0 && move.State == Cancelled {
					require.Equal(t, move.From, m.replicas[move.Partition()])
					continue
				}
				require.Equal(t, Done, move.State, "seed %d, kill %d", seed, killAt)
				require.Equal(t, move.To, m.replicas[move.Partition()])
				require.Equal(t, move.To[0] != move.From[0], m.elected[move.Partition()])
			}
			if killAt >= c.ops {
				break
			}
		}
	}
}

func TestASecondConsoleTakesOverWhileTheFirstIsDown(t *testing.T) {
	for seed := range uint64(40) {
		m, p := newModel(t, seed)
		before, q := maps.Clone(m.configs), p.Clone()
		p.Reassignments, q.Reassignments, q.Rate = p.Reassignments[:2], q.Reassignments[2:], 5000
		first, second := newProcess(p), newProcess(q)
		m.until(first, copying)
		m.until(second, copying)
		m.until(first, func(p *Plan) bool { m.step(second); return closed(p) && closed(second.load()) })
		assert.Equal(t, Done, first.load().State)
		assert.Equal(t, Done, second.load().State)
		assert.Equal(t, before, m.configs, "seed %d", seed)
	}
}

func TestAnotherClientsChangesAreNotOverwritten(t *testing.T) {
	m, p := newModel(t, 1)
	p.Batch, m.frozen = 1, true
	c, changed := newProcess(p), p.Reassignments[1].Partition()
	m.until(c, copying)
	clear(m.reassigning)
	m.replicas[changed] = []int32{3}
	p = m.until(c, func(p *Plan) bool { return p.State == Paused && len(p.Claims) == 0 })
	assert.Contains(t, p.Reassignments[0].Reason, "another client cancelled")
	assert.Empty(t, m.configs, "a paused plan holds no throttle")
	require.NoError(t, p.Request(Running, "", epoch))
	c.save(p)
	m.frozen = false
	p = m.until(c, closed)
	assert.Equal(t, Incomplete, p.State)
	assert.Equal(t, 2, p.Count(Done))
	assert.Equal(t, []int32{3}, m.replicas[changed])
}

func TestTheThrottleOfADeadBrokerIsRemovedWhenItReturns(t *testing.T) {
	m, p := newModel(t, 1)
	p.Reassignments = p.Reassignments[:1]
	p.Reassignments[0].From, p.Reassignments[0].To = []int32{0}, []int32{1}
	m.replicas[p.Reassignments[0].Partition()] = []int32{0}
	c := newProcess(p)
	m.until(c, copying)
	m.alive = []int32{1, 2, 3}
	ended := m.until(c, (*Plan).Over)
	assert.True(t, ended.Open())
	assert.Contains(t, ended.Log[len(ended.Log)-2].Text, "logs of a-0 may stay on broker 0.")
	m.alive = []int32{0, 1, 2, 3}
	m.until(c, closed)
	assert.Empty(t, m.configs)
}

func TestHiddenRatesAreSetChangedAndRemoved(t *testing.T) {
	m, p := newModel(t, 1)
	p.Reassignments, m.hidden, m.frozen = p.Reassignments[:1], true, true
	p.Reassignments[0].From, p.Reassignments[0].To = []int32{0}, []int32{1}
	m.replicas[p.Reassignments[0].Partition()] = []int32{0}
	operators, own := Key{Broker: 0, Name: cluster.LeaderThrottleRate}, Key{Broker: 1, Name: cluster.FollowerThrottleRate}
	m.configs[operators], m.staleConfigs[operators] = "777", "777"
	c := newProcess(p)
	p = m.until(c, copying)
	assert.Equal(t, "1000", m.configs[own])
	require.NoError(t, p.Throttle(2000, "2000", "", epoch))
	c.save(p)
	p = m.until(c, func(p *Plan) bool { return p.Applied })
	assert.Equal(t, "2000", m.configs[own])
	require.NoError(t, p.Request(Cancelling, "", epoch))
	c.save(p)
	p = m.until(c, closed)
	assert.Equal(t, map[Key]string{operators: "777"}, m.configs)
	assert.Contains(t, p.Log[0].Text, "of broker 0 stays in effect")
}

func TestAWriteThatNoViewShowedIsUndone(t *testing.T) {
	m, p := newModel(t, 1)
	view := func() View {
		v := m.view(p)
		for k := range v.Configs {
			v.Configs[k] = ""
		}
		return v
	}
	written := map[Key]string{}
	for i := 0; p.Open(); i++ {
		if i == 5 {
			require.NoError(t, p.Request(Cancelling, "", epoch))
		}
		for _, w := range p.Step(view(), epoch).Writes {
			written[w.Key] = w.Value
		}
	}
	require.NotEmpty(t, written)
	for k, value := range written {
		assert.Empty(t, value, k)
	}
}

func TestACancelledIncreaseOfTheReplicationFactorIsNotDone(t *testing.T) {
	at, from, to := plan.Partition{Topic: "a"}, []int32{1, 2}, []int32{1, 2, 3}
	for name, c := range map[string]struct {
		request, confirmed bool
		behind             int // views that still list the target
		isr                []int32
		want               State
	}{
		"confirmed":                     {true, true, 100, from, Cancelled},
		"the response was lost":         {true, false, 5, from, Cancelled},
		"by another client":             {false, false, 5, from, Incomplete},
		"it completed first":            {true, false, 1, to, Done},
		"it completed and left the ISR": {false, false, 100, from, Done},
	} {
		p := &Plan{State: Running, Batch: 1, Reassignments: []Reassignment{{Topic: "a", From: from, To: to, State: Copying}}}
		if c.request {
			require.NoError(t, p.Request(Cancelling, "", epoch))
		}
		v := View{Reassigning: plan.Assignment{at: to}, Replicas: plan.Assignment{at: to}, ISR: plan.Assignment{at: c.isr}, Alive: to}
		if e := p.Step(v, epoch); c.confirmed {
			p.Withdrawn(e.Cancel, nil)
		}
		v.Reassigning = nil
		for i := range 30 {
			if i == c.behind {
				v.Replicas[at] = from
			}
			p.Step(v, epoch)
		}
		assert.Equal(t, c.want, p.State, name)
	}
}

func TestDurationIsThatOfEachBatchsBusiestBroker(t *testing.T) {
	p := Plan{Rate: 100, Batch: 2, Reassignments: []Reassignment{
		{From: []int32{1}, To: []int32{1, 2, 3}, Bytes: 2000, State: Pending},
		{From: []int32{2}, To: []int32{3}, Bytes: 500, State: Pending},
		{From: []int32{2}, To: []int32{3}, Bytes: 300, State: Pending},
	}}
	assert.Equal(t, 23*time.Second, p.Duration())
}

func TestTheStoreNamesFilesThatItCannotRead(t *testing.T) {
	s := Store(t.TempDir() + "/plans")
	_, p := newModel(t, 1)
	require.NoError(t, s.Save(p))
	require.NoError(t, os.WriteFile(s.path(2), []byte(`{"version":2,"id":"x"}`), 0o600))
	require.NoError(t, os.WriteFile(s.path(3), []byte(`{"vers`), 0o600))
	require.NoError(t, os.WriteFile(s.path(1)+".tmp", []byte(`{`), 0o600))
	plans, err := s.Load()
	assert.Equal(t, []*Plan{p}, plans)
	assert.ErrorContains(t, err, "000002.json: format version 2 is not supported")
	assert.ErrorContains(t, err, "000003.json")
	assert.Equal(t, 4, s.NextID())
}

func TestTheStateMachineHasNoIO(t *testing.T) {
	purecore.Check(t, ".", "plan.go", "step.go", "throttle.go", "drain.go")
}
