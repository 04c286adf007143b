package controller

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/engine/liveness"
)

// fencingAfter returns which of the brokers 1 to 4 are fenced, after change has edited
// their healthy liveness reports. Broker 4 is the controller.
func fencingAfter(change func(map[int32]*liveness.Report)) liveness.Fencing {
	byID := map[int32]*liveness.Report{1: {}, 2: {}, 3: {}, 4: {}}
	change(byID)
	reports := liveness.Reports{}
	for id, r := range byID {
		reports[id] = liveness.Published{Report: *r}
	}
	return liveness.Judge(reports, 4)
}

func stalledDisk(id int32) liveness.Fencing {
	return fencingAfter(func(r map[int32]*liveness.Report) { r[id].Stalled = []string{"/data"} })
}

func brokenLink(a, b int32) liveness.Fencing {
	return fencingAfter(func(r map[int32]*liveness.Report) {
		r[a].Silent, r[a].UnheardBy = []liveness.Peer{{ID: b}}, []liveness.Peer{{ID: b}}
		r[b].Silent, r[b].UnheardBy = []liveness.Peer{{ID: a}}, []liveness.Peer{{ID: a}}
	})
}

func TestElectAroundFenced(t *testing.T) {
	type ids = []int32
	for name, c := range map[string]struct {
		fencing     liveness.Fencing
		leader      int32
		isr         ids
		unconfirmed ids
		wantLeader  int32 // 0 if the election must change nothing
		wantISR     ids
	}{
		"the leader is down":                      {stalledDisk(1), 1, ids{1, 2, 3}, nil, 2, ids{2, 3}},
		"a follower is down":                      {stalledDisk(1), 3, ids{1, 2, 3}, nil, 3, ids{2, 3}},
		"the ISR cannot spare the leader":         {stalledDisk(1), 1, ids{1, 2}, nil, 2, ids{1, 2}},
		"the ISR cannot spare the follower":       {stalledDisk(1), 2, ids{1, 2}, nil, 0, nil},
		"the only member keeps leading":           {stalledDisk(1), 1, ids{1}, nil, 0, nil},
		"a restarted replica is not elected":      {stalledDisk(1), 1, ids{1, 2, 3}, ids{2}, 3, ids{2, 3}},
		"a restarted leader is not relied on":     {stalledDisk(1), 2, ids{1, 2, 3}, ids{2}, 0, nil},
		"the leader is cut from the controller":   {brokenLink(1, 4), 1, ids{1, 2, 3}, nil, 2, ids{2, 3}},
		"and still commits with the one follower": {brokenLink(1, 4), 1, ids{1, 2}, nil, 0, nil},
		"a follower is cut from the leader":       {brokenLink(2, 3), 2, ids{1, 2, 3}, nil, 2, ids{1, 2}},
		"followers are cut from each other":       {brokenLink(2, 3), 1, ids{1, 2, 3}, nil, 0, nil},
		"the old leader can follow the new one":   {brokenLink(2, 3), 3, ids{1, 2, 3}, nil, 1, ids{1, 2, 3}},
	} {
		all := ids{1, 2, 3}
		in := candidate{current: leadership{leader: c.leader, leaderEpoch: 5, isr: c.isr}, replicas: all, online: all, unconfirmed: c.unconfirmed}
		got, changed := electAroundFenced(in, c.fencing, 4, 2)
		if assert.Equal(t, c.wantLeader != 0, changed, name) && changed {
			assert.Equal(t, leadership{leader: c.wantLeader, leaderEpoch: 6, isr: c.wantISR}, got, name)
		}
	}
}

func TestProbationDoublesWhileABrokerKeepsFailing(t *testing.T) {
	c := NewCore(CoreConfig{Probation: 10 * time.Second})
	c.now, c.cluster, c.liveness = time.Unix(1, 0), newCluster(1, 1), liveness.Reports{1: {}}
	c.cluster.brokers[1] = &broker{id: 1}
	failAndRecover := func() (probation time.Duration) {
		c.cluster.fences = stalledDisk(1)
		assert.True(t, c.recordFences())
		for c.cluster.fences = (liveness.Fencing{}); c.recordFences(); probation += time.Second {
			c.now = c.now.Add(time.Second)
		}
		return probation
	}
	for _, seconds := range []time.Duration{10, 20, 40, 80, 160, 300, 300} {
		assert.Equal(t, seconds*time.Second, failAndRecover())
	}
	c.now = c.now.Add(fenceHistoryWindow)
	assert.Equal(t, 10*time.Second, failAndRecover())
}

func TestAnInvalidMinISRPreventsISRShrinking(t *testing.T) {
	assert.Equal(t, 2, decodeMinISR([]byte(`{"version":1,"config":{}}`), 2))
	assert.Equal(t, 3, decodeMinISR([]byte(`{"version":1,"config":{"min.insync.replicas":" 3"}}`), 2))
	assert.Equal(t, math.MaxInt, decodeMinISR([]byte(`{"version":1,"config":{"min.insync.replicas":"x"}}`), 2))
	assert.Equal(t, math.MaxInt, decodeMinISR([]byte(`{`), 2))
}
