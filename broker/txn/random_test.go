package txn

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// A seeded simulation of one coordinator at a time, a few partitions and a few producers. Appends
// fail or are lost with their coordinator, markers fail or arrive late, and crashed producers leave
// writes that arrive later. The checker reads as a read_committed consumer does.

// attempt is one transaction, as seen by the application that runs it.
type attempt struct {
	serial     int
	writes     []write // the acknowledged writes
	commitSent bool    // EndTxn(commit) was sent
	result     error   // the final result of EndTxn
	outcome    string  // "committed", "aborted", or "" if unknown
}

// write is one record.
type write struct {
	tp     topicref.TopicPartition
	serial int // serial number of the attempt that wrote the record
	number int
}

type entry struct {
	write
	producer int64
	marker   bool
	commit   bool
}

// fakePartition is one partition at its leader.
type fakePartition struct {
	log              []entry
	epochs           map[int64]int16
	coordinatorEpoch map[int64]int32
	open             map[int64]int // by producer id: the log index where its open transaction starts
	guards           map[int64]*int
}

func newFakePartition() *fakePartition {
	return &fakePartition{epochs: map[int64]int16{}, coordinatorEpoch: map[int64]int32{}, open: map[int64]int{}, guards: map[int64]*int{}}
}

func (p *fakePartition) appendMarker(m *Marker) error {
	id := m.Producer.ID
	if known, found := p.epochs[id]; found && known > m.Producer.Epoch {
		return kerr.InvalidProducerEpoch
	}
	if p.coordinatorEpoch[id] > m.CoordinatorEpoch {
		return kerr.TransactionCoordinatorFenced
	}
	p.log = append(p.log, entry{producer: id, marker: true, commit: m.Commit})
	p.epochs[id], p.coordinatorEpoch[id] = m.Producer.Epoch, m.CoordinatorEpoch
	delete(p.open, id)
	delete(p.guards, id)
	return nil
}

// append adds a record to the producer's open transaction. Opening a transaction requires a
// verification guard that no marker has invalidated.
func (p *fakePartition) append(by Producer, w write, guard *int) error {
	if known, found := p.epochs[by.ID]; found && known > by.Epoch {
		return kerr.InvalidProducerEpoch
	}
	if _, open := p.open[by.ID]; !open {
		if guard == nil || p.guards[by.ID] != guard {
			return kerr.InvalidTxnState
		}
		p.open[by.ID] = len(p.log)
		delete(p.guards, by.ID)
	}
	p.epochs[by.ID] = by.Epoch
	p.log = append(p.log, entry{write: w, producer: by.ID})
	return nil
}

// visible is what a read_committed consumer sees.
func (p *fakePartition) visible() []write {
	stable := len(p.log)
	for _, first := range p.open {
		stable = min(stable, first)
	}
	var list []write
	for i, e := range p.log[:stable] {
		if e.marker {
			continue
		}
		for _, later := range p.log[i:] {
			if later.marker && later.producer == e.producer {
				if later.commit {
					list = append(list, e.write)
				}
				break
			}
		}
	}
	return list
}

// actor is one application with a transactional id.
type actor struct {
	id             string
	producer       Producer
	ready          bool
	waiting        bool
	incarnation    int // responses to an earlier incarnation are ignored
	currentAttempt *attempt
	added          map[topicref.TopicPartition]bool
	ending         bool
	commit         bool
}

// world is the simulated cluster with its applications.
type world struct {
	t                  *testing.T
	r                  *rand.Rand
	nowMs              int64
	core               *Core
	log                []record.Batch // the log of the __transaction_state partition
	highWatermark      int            // the high watermark: how many batches of log are committed
	pending            []pendingAppend
	producerIDRequests []*Wanted
	markers            []*Marker
	staleMarkers       []*Marker // undelivered markers from coordinators that were replaced
	nextID             int64
	fakePartitions     map[topicref.TopicPartition]*fakePartition
	parts              []topicref.TopicPartition
	actors             []*actor
	attempts           []*attempt
	delayed            []func()
	seen               map[topicref.TopicPartition][]write
	moves              int
	faultsStopped      bool
}

type pendingAppend struct {
	a  *coordinator.Append
	at int // the append's end position in the log; 0 if it was not written
}

func newTestWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, r: rand.New(rand.NewPCG(seed, 1)), nowMs: 1_000_000, fakePartitions: map[topicref.TopicPartition]*fakePartition{}, seen: map[topicref.TopicPartition][]write{}}
	for i := range 4 {
		tp := topicref.TopicPartition{Topic: "t", Partition: int32(i)}
		w.parts = append(w.parts, tp)
		w.fakePartitions[tp] = newFakePartition()
	}
	for i := range 3 {
		w.actors = append(w.actors, &actor{id: fmt.Sprint("id", i)})
	}
	w.core = NewCore(CoreConfig{MaxTimeoutMs: 900_000, IDExpirationMs: 1 << 40}, 0)
	return w
}

func (w *world) chance(percent int) bool { return !w.faultsStopped && w.r.IntN(100) < percent }

// takeEffects queues the core's effects and sends its responses.
func (w *world) takeEffects() {
	for {
		out := w.core.Take()
		for _, a := range out.Appends {
			p := pendingAppend{a: a}
			if !w.chance(5) {
				b := record.NewBuilder(record.BuilderOptions{})
				b.Append(w.nowMs, a.Records[0].Key, a.Records[0].Value)
				batch, err := b.Build()
				require.NoError(w.t, err)
				w.log = append(w.log, batch)
				p.at = len(w.log)
			}
			w.pending = append(w.pending, p)
		}
		w.markers = append(w.markers, out.Markers...)
		w.producerIDRequests = append(w.producerIDRequests, out.Wanted...)
		for _, answer := range out.Answers {
			answer()
		}
		if len(out.Answers) == 0 {
			return
		}
	}
}

// completeOldestAppend completes the oldest append, which is committed, lost, or written with an
// unknown outcome.
func (w *world) completeOldestAppend() {
	if len(w.pending) == 0 {
		return
	}
	p := w.pending[0]
	w.pending = w.pending[1:]
	switch {
	case p.at == 0:
		p.a.Ended(w.nowMs, 0, kerr.NotEnoughReplicas)
	case w.chance(8):
		p.a.Ended(w.nowMs, 0, kerr.RequestTimedOut)
	default:
		w.highWatermark = max(w.highWatermark, p.at)
		p.a.Ended(w.nowMs, 0, nil)
	}
}

func (w *world) deliverMarker() {
	if len(w.markers) == 0 {
		return
	}
	i := w.r.IntN(len(w.markers))
	m := w.markers[i]
	w.markers = slices.Delete(w.markers, i, i+1)
	errs := make([]error, len(m.Partitions))
	for i, tp := range m.Partitions {
		if w.chance(10) {
			errs[i] = kerr.NotLeaderForPartition
			continue
		}
		if errs[i] = w.fakePartitions[tp].appendMarker(m); w.chance(10) {
			errs[i] = kerr.RequestTimedOut // the response is lost
		}
	}
	w.core.Marked(w.nowMs, m, errs)
}

// moveCoordinator makes another broker the coordinator. Uncommitted records may be lost.
func (w *world) moveCoordinator() {
	old := w.core
	old.Unload(w.nowMs)
	for _, p := range w.pending {
		p.a.Ended(w.nowMs, 0, kerr.NotLeaderForPartition)
	}
	for _, x := range w.producerIDRequests {
		old.Identified(w.nowMs, x, NoProducerID, errors.New("not needed"))
	}
	w.pending, w.producerIDRequests = nil, nil
	w.takeEffects()
	w.staleMarkers = append(w.staleMarkers, w.markers...)
	w.markers = nil
	w.log = w.log[:w.highWatermark+w.r.IntN(len(w.log)-w.highWatermark+1)]
	w.highWatermark = len(w.log) // loading waits for the log to be committed
	w.moves++
	w.core = NewCore(old.cfg, int32(w.moves))
	l := NewLoader(record.Limits{})
	for _, b := range w.log {
		l.Add(record.Entry(b))
	}
	require.NoError(w.t, l.First)
	w.core.Loaded(w.nowMs, l)
	w.takeEffects()
}

// deliverOneStaleMarker delivers a marker from a coordinator that has since been replaced.
func (w *world) deliverOneStaleMarker() {
	if len(w.staleMarkers) == 0 {
		return
	}
	m := w.staleMarkers[0]
	w.staleMarkers = w.staleMarkers[1:]
	for _, tp := range m.Partitions {
		_ = w.fakePartitions[tp].appendMarker(m)
	}
}

func retriable(err error) bool {
	return isAny(err, kerr.NotCoordinator, kerr.CoordinatorNotAvailable, kerr.ConcurrentTransactions)
}

// act performs an application's next step.
func (w *world) act(a *actor) {
	switch {
	case a.waiting:
		if w.chance(2) {
			w.crash(a)
		}
	case !a.ready:
		sendRequest(w, a, func(reply func(InitResult)) { w.core.Init(w.nowMs, &InitRequest{ID: a.id, TimeoutMs: 60_000}, reply) }, func(r InitResult) {
			if r.Err == nil {
				a.producer, a.ready = r.Producer, true
			}
		})
	case w.chance(3):
		w.crash(a)
	case a.currentAttempt == nil:
		a.currentAttempt, a.added, a.ending = &attempt{serial: len(w.attempts)}, map[topicref.TopicPartition]bool{}, false
		w.attempts = append(w.attempts, a.currentAttempt)
	case a.ending:
		w.endAttempt(a)
	case len(a.currentAttempt.writes) > 0 && w.r.IntN(4) == 0:
		a.ending, a.commit = true, w.r.IntN(3) > 0
	default:
		w.write(a, w.parts[w.r.IntN(len(w.parts))])
	}
}

// sendRequest sends a request whose response is ignored after a crash.
func sendRequest[T any](w *world, a *actor, send func(func(T)), heard func(T)) {
	a.waiting = true
	life := a.incarnation
	send(func(x T) {
		if a.incarnation == life {
			a.waiting = false
			heard(x)
		}
	})
	w.takeEffects()
}

func (w *world) crash(a *actor) {
	a.incarnation++
	a.waiting, a.ready, a.currentAttempt = false, false, nil
}

func (w *world) write(a *actor, tp topicref.TopicPartition) {
	if !a.added[tp] {
		sendRequest(w, a, func(reply func(error)) {
			w.core.AddPartitions(w.nowMs, &PartitionsRequest{ID: a.id, Producer: a.producer, Partitions: []topicref.TopicPartition{tp}}, reply)
		}, func(err error) {
			switch {
			case err == nil:
				a.added[tp] = true
			case !retriable(err):
				w.crash(a)
			}
		})
		return
	}
	by, x, life := a.producer, write{tp, a.currentAttempt.serial, len(a.currentAttempt.writes)}, a.incarnation
	fakeLog := w.fakePartitions[tp]
	var guard *int
	if _, open := fakeLog.open[by.ID]; !open {
		if fakeLog.guards[by.ID] == nil {
			fakeLog.guards[by.ID] = new(int)
		}
		guard = fakeLog.guards[by.ID]
		refused := errNotAnswered
		w.core.Verify(&PartitionsRequest{ID: a.id, Producer: by, Partitions: []topicref.TopicPartition{tp}}, func(errs []error) { refused = errs[0] })
		w.takeEffects()
		if refused != nil {
			return
		}
	}
	arrive := func() {
		if err := fakeLog.append(by, x, guard); err == nil && a.incarnation == life && a.currentAttempt != nil && a.currentAttempt.serial == x.serial && !a.ending {
			a.currentAttempt.writes = append(a.currentAttempt.writes, x)
		}
		if a.incarnation == life {
			a.waiting = false
		}
	}
	if w.chance(25) { // Delay the record. The application waits for it, and may crash meanwhile.
		a.waiting = true
		w.delayed = append(w.delayed, arrive)
		return
	}
	arrive()
}

func (w *world) endAttempt(a *actor) {
	x := a.currentAttempt
	x.commitSent = x.commitSent || a.commit
	sendRequest(w, a, func(reply func(error)) {
		w.core.End(w.nowMs, &EndRequest{ID: a.id, Producer: a.producer, Commit: a.commit}, reply)
	}, func(err error) {
		if retriable(err) {
			return
		}
		x.result = err
		switch {
		case err != nil:
			w.crash(a)
		case a.commit:
			x.outcome = "committed"
		default:
			x.outcome = "aborted"
		}
		a.currentAttempt = nil
	})
}

// step runs one random event.
func (w *world) step() {
	switch n := w.r.IntN(100); {
	case n < 45:
		w.act(w.actors[w.r.IntN(len(w.actors))])
	case n < 65:
		w.completeOldestAppend()
	case n < 85:
		w.deliverMarker()
	case n < 90:
		if len(w.delayed) > 0 {
			f := w.delayed[0]
			w.delayed = w.delayed[1:]
			f()
		}
	case n < 92:
		w.deliverOneStaleMarker()
	case n < 93:
		if w.chance(30) {
			w.moveCoordinator()
		}
	case n < 95:
		w.core.AbortTimedOut(w.nowMs)
	default:
		w.nowMs += int64(w.r.IntN(2000))
		w.core.Tick(w.nowMs)
	}
	for _, x := range w.producerIDRequests {
		w.nextID++
		w.core.Identified(w.nowMs, x, w.nextID, nil)
	}
	w.producerIDRequests = nil
	w.takeEffects()
}

// checkVisible checks that the visible records only grow.
func (w *world) checkVisible() {
	for _, tp := range w.parts {
		now := w.fakePartitions[tp].visible()
		require.GreaterOrEqual(w.t, len(now), len(w.seen[tp]))
		require.True(w.t, slices.Equal(w.seen[tp], now[:len(w.seen[tp])]), "what was read of %v has changed", tp)
		w.seen[tp] = now
	}
}

// finish runs until no work is left.
func (w *world) finish() {
	w.faultsStopped = true
	for _, a := range w.actors {
		w.crash(a)
	}
	for _, f := range w.delayed {
		f()
	}
	w.delayed = nil
	idle := 0
	for i := 0; idle < 200; i++ {
		require.Less(w.t, i, 100_000, "it never comes to rest")
		w.nowMs += 1000
		w.core.Tick(w.nowMs)
		w.core.AbortTimedOut(w.nowMs)
		w.takeEffects()
		if len(w.pending)+len(w.markers) == 0 {
			idle++
		} else {
			idle = 0
		}
		w.completeOldestAppend()
		w.takeEffects()
		w.deliverMarker()
		w.takeEffects()
	}
	for len(w.staleMarkers) > 0 {
		w.deliverOneStaleMarker()
	}
}

func (w *world) checkOutcome() {
	found := map[int][]write{}
	for _, tp := range w.parts {
		require.Empty(w.t, w.fakePartitions[tp].open, "%v: the last stable offset is stuck", tp)
		for _, x := range w.fakePartitions[tp].visible() {
			found[x.serial] = append(found[x.serial], x)
		}
	}
	for _, x := range w.attempts {
		got, want := found[x.serial], slices.Clone(x.writes)
		by := func(a, b write) int { return a.number - b.number }
		slices.SortFunc(got, by)
		switch {
		case x.outcome == "committed":
			require.Equal(w.t, want, got, "attempt %d was committed", x.serial)
		case x.outcome == "aborted" || !x.commitSent:
			require.Empty(w.t, got, "attempt %d was not committed", x.serial)
		case len(got) > 0:
			require.Equal(w.t, want, got, "attempt %d is torn", x.serial)
		}
	}
	for _, a := range w.actors {
		if d := w.core.Describe(a.id); d.Err == nil {
			require.True(w.t, d.State.mayExpire(), "%s is %s", a.id, d.State)
		}
	}
}

func TestTransactionsStayAtomicUnderRandomFailures(t *testing.T) {
	committed, moves := 0, 0
	for seed := range uint64(150) {
		w := newTestWorld(t, seed)
		ok := t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w.t = t
			for range 3000 {
				w.step()
				if w.r.IntN(20) == 0 {
					w.checkVisible()
				}
			}
			w.finish()
			w.checkVisible()
			w.checkOutcome()
		})
		if !ok {
			return
		}
		for _, x := range w.attempts {
			if x.outcome == "committed" {
				committed++
			}
		}
		moves += w.moves
	}
	require.Greater(t, committed, 1000)
	require.Greater(t, moves, 300)
	t.Logf("%d committed, %d moves", committed, moves)
}
