package liveness

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSlowReadsAreNoStallButAHungOneIs(t *testing.T) {
	const patience = 3
	var d disk
	reads := Writes{Pending: mostPending, Patience: patience, MayBeSlow: true}
	run := func(long time.Duration) {
		for range long / time.Second {
			d.observe(reads, time.Second, timeout)
		}
	}
	for range 20 {
		reads.Round++
		run(patience * timeout)
		require.False(t, d.stalled)
	}
	run(time.Second)
	require.True(t, d.stalled)
	reads.Pending = 0
	run(timeout)
	require.False(t, d.stalled)
}

// witnesses are three brokers that read each other's reports a tick late.
type witnesses struct {
	all     map[int32]*Witness
	reports Reports
	now     time.Time
}

func newWitnesses() *witnesses {
	ws := &witnesses{all: map[int32]*Witness{}, reports: healthy(3), now: time.Unix(1, 0)}
	for _, id := range ws.reports.ids() {
		ws.all[id] = NewWitness(id, timeout)
	}
	return ws
}

// firstFence runs for 30 s at most, and returns the first fence and its time. The functions
// say how a broker behaves at each time.
func (ws *witnesses) firstFence(writes func(int32, time.Duration) Writes, responds, runs func(int32, time.Duration) bool) (Fence, time.Duration) {
	for at := time.Duration(0); at < 30*time.Second; at += ws.all[1].TickEvery() {
		next := maps.Clone(ws.reports)
		for id, w := range ws.all {
			if !runs(id, at) {
				continue
			}
			w.SetReports(ws.reports)
			for _, to := range w.Tick(ws.now.Add(at), []Writes{writes(id, at)}, func(int32) bool { return true }) {
				if responds(to.ID, at) {
					w.Responded(to, true)
				} else {
					w.Failed(to)
				}
			}
			next.edit(func(r *Report) { *r = w.Report() }, id)
		}
		ws.reports = next
		if fences := Judge(next).Fences; len(fences) > 0 {
			return fences[0], at
		}
	}
	return Fence{}, 0
}

func always(int32, time.Duration) bool { return true }

// hangs returns the writes of disks that hang from one time until another, by broker.
func hangs(from, until map[int32]time.Duration) func(int32, time.Duration) Writes {
	return func(id int32, at time.Duration) Writes {
		w := Writes{Dir: "/data", Patience: 1}
		if at >= until[id] {
			w.Finished, w.Round = 1, 1
		} else if at >= from[id] {
			w.Pending = 1
		}
		return w
	}
}

func TestAStallOfAllDisksFencesNobody(t *testing.T) {
	const step = 500 * time.Millisecond
	for long := 2 * time.Second; long < 7*time.Second; long += step {
		for earlier := time.Duration(0); earlier <= step; earlier += step {
			for later := time.Duration(0); later <= timeout; later += 2 * step {
				from := map[int32]time.Duration{1: time.Second - earlier, 2: time.Second, 3: time.Second}
				until := map[int32]time.Duration{1: time.Second + long + later, 2: time.Second + long, 3: time.Second + long}
				if long < timeout && later > 0 {
					continue // only broker 1 has a stall
				}
				fence, at := newWitnesses().firstFence(hangs(from, until), always, always)
				require.Zero(t, fence, "at %s of a stall of %s that broker 1 has %s earlier and %s later", at, long, earlier, later)
			}
		}
	}
}

func TestADiskThatStaysStalledAfterAllOthersIsFenced(t *testing.T) {
	const recovery = 10 * time.Second
	until := map[int32]time.Duration{1: time.Hour, 2: recovery, 3: recovery}
	fence, at := newWitnesses().firstFence(hangs(nil, until), always, always)
	require.Equal(t, Fence{Broker: 1, Cause: Stalled, Dirs: []string{"/data"}}, fence)
	require.Greater(t, at, recovery+timeout)
	require.Less(t, at, recovery+4*timeout)
}

func TestABrokerAtItsConnectionLimitIsFencedOnlyOnceItStops(t *testing.T) {
	const full = time.Second
	accepts := func(to int32, at time.Duration) bool { return to != 1 || at < full }
	fence, _ := newWitnesses().firstFence(hangs(nil, nil), accepts, always)
	require.Equal(t, BrokenLink, fence.Cause, "without a limit")

	for stops := 10 * time.Second; stops < 10*time.Second+timeout; stops += timeout / ticksPerTimeout {
		ws := newWitnesses()
		ws.all[1].SetLimitsConnections(true)
		fence, at := ws.firstFence(hangs(nil, nil), accepts, func(id int32, at time.Duration) bool { return id != 1 || at < stops })
		require.EqualValues(t, 1, fence.Broker)
		require.Greater(t, at, stops)
	}
}
