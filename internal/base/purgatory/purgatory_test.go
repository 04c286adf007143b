package purgatory

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waiter is a request that is ready when its flag is set.
type waiter struct {
	Wait
	ready                 atomic.Bool
	activeChecks          atomic.Int32
	overlaps              atomic.Int32
	checksAfterCompletion atomic.Int32
	completed             atomic.Int32
	expired               atomic.Bool
	done                  chan struct{}
}

func newWaiter() *waiter { return &waiter{done: make(chan struct{}, 8)} }

func (w *waiter) TryComplete(int) bool {
	if w.activeChecks.Add(1) > 1 {
		w.overlaps.Add(1)
	}
	if w.completed.Load() > 0 {
		w.checksAfterCompletion.Add(1)
	}
	ready := w.ready.Load()
	w.activeChecks.Add(-1)
	return ready
}

func (w *waiter) Complete(expired bool) {
	w.completed.Add(1)
	w.expired.Store(expired)
	w.done <- struct{}{}
}

// extender is a waiter that takes each extension from a channel.
type extender struct {
	*waiter
	more chan time.Duration
}

func (e extender) Extend() time.Duration { return <-e.more }

func TestAnExtendedWaitCompletesOnce(t *testing.T) {
	for name, end := range map[string]func(*Purgatory, *List, extender){
		"timeout": func(_ *Purgatory, _ *List, e extender) { e.more <- 0 },
		"ready":   func(_ *Purgatory, l *List, e extender) { e.more <- time.Hour; e.ready.Store(true); l.Wake() },
		"trim":    func(_ *Purgatory, l *List, e extender) { e.more <- time.Hour; l.Trim(0) },
		"close":   func(p *Purgatory, _ *List, e extender) { e.more <- time.Hour; close(e.more); p.Close() },
	} {
		p, l, e := New(10), new(List), extender{newWaiter(), make(chan time.Duration)}
		p.Park(e, &e.Wait, time.Nanosecond, l)
		e.more <- time.Nanosecond
		end(p, l, e)
		<-e.done
		p.Close()
		require.EqualValues(t, 1, e.completed.Load(), name)
		require.Equal(t, name != "ready", e.expired.Load(), name)
		require.Zero(t, p.Len()+l.Len(), name)
	}
}

func TestTrimEndsTheOldestWaits(t *testing.T) {
	p := New(10)
	defer p.Close()
	var own, other List
	oldest, newest := newWaiter(), newWaiter()
	p.Park(oldest, &oldest.Wait, time.Hour, &other, &own)
	p.Park(newest, &newest.Wait, time.Hour, &other, &own)
	own.Trim(1)
	require.True(t, oldest.expired.Load())
	require.Zero(t, newest.completed.Load())
	own.Trim(0)
	require.EqualValues(t, 1, newest.completed.Load())
	require.Zero(t, p.Len()+other.Len())
}

func TestReadyRequestDoesNotWait(t *testing.T) {
	p := New(10)
	defer p.Close()
	var l List
	w := newWaiter()
	w.ready.Store(true)
	p.Park(w, &w.Wait, time.Hour, &l)
	require.EqualValues(t, 1, w.completed.Load())
	require.False(t, w.expired.Load())
	require.Zero(t, l.Len())
	require.Zero(t, p.Len())
}

func TestWakeCompletesOnlyReadyRequests(t *testing.T) {
	p := New(10)
	defer p.Close()
	var l List
	a, b := newWaiter(), newWaiter()
	p.Park(a, &a.Wait, time.Hour, &l)
	p.Park(b, &b.Wait, time.Hour, &l)
	a.ready.Store(true)
	l.Wake()
	require.EqualValues(t, 1, a.completed.Load())
	require.Zero(t, b.completed.Load())
	require.Equal(t, 1, l.Len())
	require.Equal(t, 1, p.Len())
}

func TestATimeoutCompletesAsExpired(t *testing.T) {
	p := New(10)
	defer p.Close()
	var l List
	long, short := newWaiter(), newWaiter()
	p.Park(long, &long.Wait, time.Hour, &l)
	p.Park(short, &short.Wait, time.Millisecond, &l)
	<-short.done
	require.True(t, short.expired.Load())
	require.Zero(t, long.completed.Load())
	require.Equal(t, 1, p.Len())
}

func TestACompletedRequestLeavesAllItsLists(t *testing.T) {
	p := New(10)
	defer p.Close()
	lists := make([]*List, 5)
	for i := range lists {
		lists[i] = new(List)
	}
	w := newWaiter()
	p.Park(w, &w.Wait, time.Hour, lists...)
	w.ready.Store(true)
	lists[3].Wake()
	for _, l := range lists {
		require.Zero(t, l.Len())
	}
	lists[0].Wake()
	require.EqualValues(t, 1, w.completed.Load())
}

func TestAFullPurgatoryCompletesAtOnce(t *testing.T) {
	p := New(1)
	defer p.Close()
	var l List
	a, b := newWaiter(), newWaiter()
	p.Park(a, &a.Wait, time.Hour, &l)
	p.Park(b, &b.Wait, time.Hour, &l)
	require.True(t, b.expired.Load())
	require.EqualValues(t, 1, b.completed.Load())
	require.Zero(t, a.completed.Load())
}

func TestCloseCompletesEverything(t *testing.T) {
	p := New(5000)
	var l List
	ws := make([]*waiter, 3000)
	for i := range ws {
		ws[i] = newWaiter()
		p.Park(ws[i], &ws[i].Wait, time.Hour, &l)
	}
	p.Close()
	for _, w := range ws {
		require.EqualValues(t, 1, w.completed.Load())
	}
	late := newWaiter()
	p.Park(late, &late.Wait, time.Hour, &l)
	require.True(t, late.expired.Load())
	require.Zero(t, l.Len())
}

// Wake, expiry and Park race with each other. Each request still completes once, and nothing is
// left over.
func TestEachIsCompletedOnceUnderRace(t *testing.T) {
	p := New(1 << 20)
	lists := make([]List, 8)
	const parkers, each = 4, 500
	all := make([][]*waiter, parkers)
	var parking, waking sync.WaitGroup
	stop := make(chan struct{})
	for range 3 {
		waking.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
					lists[rand.IntN(len(lists))].Wake()
				}
			}
		})
	}
	for k := range parkers {
		parking.Go(func() {
			for range each {
				w := newWaiter()
				all[k] = append(all[k], w)
				var in []*List
				for _, i := range rand.Perm(len(lists))[:1+rand.IntN(4)] {
					in = append(in, &lists[i])
				}
				p.Park(w, &w.Wait, time.Duration(rand.IntN(2000))*time.Microsecond, in...)
				if rand.IntN(2) == 0 {
					w.ready.Store(true)
					in[0].Wake()
				}
			}
		})
	}
	parking.Wait()
	for _, ws := range all {
		for _, w := range ws {
			<-w.done
		}
	}
	close(stop)
	waking.Wait()
	p.Close()
	for _, ws := range all {
		for _, w := range ws {
			require.EqualValues(t, 1, w.completed.Load())
			require.Zero(t, w.overlaps.Load(), "TryComplete ran twice at a time")
			require.Zero(t, w.checksAfterCompletion.Load(), "TryComplete ran after Complete")
		}
	}
	for i := range lists {
		require.Zero(t, lists[i].Len())
	}
	require.Zero(t, p.Len())
}

func BenchmarkParkAndWake(b *testing.B) {
	p := New(1 << 20)
	defer p.Close()
	var l List
	b.ReportAllocs()
	for b.Loop() {
		w := &waiter{done: make(chan struct{}, 1)}
		p.Park(w, &w.Wait, time.Second, &l)
		w.ready.Store(true)
		l.Wake()
	}
}

// ordered is a waiter that records its completion in a shared list.
type ordered struct {
	*waiter
	id        int
	completed *[]int
}

func (o ordered) Complete(bool) { *o.completed = append(*o.completed, o.id) }

func TestWakeIsReversedOnlyIfAllRequestsAllowIt(t *testing.T) {
	p := New(10)
	defer p.Close()
	for strict, want := range map[int][]int{-1: {2, 1, 0}, 1: {0, 1, 2}} {
		var list List
		var completed []int
		waiters := []*waiter{newWaiter(), newWaiter(), newWaiter()}
		for i, w := range waiters {
			w.NewestFirst = i != strict
			p.Park(ordered{w, i, &completed}, &w.Wait, time.Hour, &list)
			w.ready.Store(true)
		}
		list.Wake()
		require.Equal(t, want, completed)
	}
}

func TestASlowExpiryDelaysOnlyItsOwnShard(t *testing.T) {
	p := New(10)
	defer p.Close()
	p.shards = append(p.shards, newShard()) // at least two
	one, other := []*List{{}}, []*List{{}}
	for p.shardOf(one) == p.shardOf(other) {
		other[0] = new(List)
	}
	slow, behind, beside := extender{newWaiter(), make(chan time.Duration)}, newWaiter(), newWaiter()
	p.Park(slow, &slow.Wait, 0, one...)
	p.Park(behind, &behind.Wait, time.Microsecond, one...)
	p.Park(beside, &beside.Wait, time.Millisecond, other...)
	<-beside.done
	require.Zero(t, behind.completed.Load(), "the requests of a list expire in order")
	close(slow.more)
	<-behind.done
}
