package txn

import (
	"encoding/binary"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/integration/lane"
	"barnabas/integration/smallworld"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/record"
)

// An exhaustive model check of transactions (see integration/smallworld): one transactional id, an
// application and its replacement, and two partitions. Events are explored in every order. The
// coordinators are real cores; their log is a slice, and the partitions are the fakes of
// random_test.go. An append is committed later, is rejected, or times out but stays in the log. The
// coordinator moves to another broker, with or without its uncommitted appends. Markers are lost,
// are acknowledged late, or arrive after their coordinator was replaced. Records may likewise
// arrive after their application was replaced.
//
// Invariants of every state:
//
//   - records that a read_committed consumer has seen stay visible, and none appears before them
//   - nothing is seen of a transaction whose commit was never requested, or that was aborted (I13)
//   - an application that was replaced writes nothing more
//
// After any history, once all faults are repaired, each transaction is seen whole or not at all, as
// its application was told (I14), and none is open (H51).

var smallWorldStates = flag.Int("smallworld", 8_000, "how many states of the small world to look at, from each beginning")

// Bounds of the model.
const (
	maxCoordinatorMoves = 2
	worldFailures       = 1
	worldAttempts       = 2 // transactions of the first application; its successor runs one
	maxLostMarkers      = 2 // markers or marker responses that may be lost
)

var worldPartitions = []topicref.TopicPartition{{Topic: "t", Partition: 0}, {Topic: "t", Partition: 1}}

// modelMarker is a marker on its way to one partition.
type modelMarker struct {
	*Marker
	from int // which coordinator sent it
}

type smallWorld struct {
	nowMs          int64
	log            []coordinator.KeyValue
	highWatermark  int
	pending        []pendingAppend
	core           *Core
	moves          int
	markers        []modelMarker
	fakePartitions [2]*fakePartition
	apps           [2]*modelApp
	attempts       []*attempt
	strays         []*modelWrite // records of transactions that their application has aborted
	seen           [2][]write
	nextID         int64
	failures       int
	lost           int
	refused        []topicref.TopicPartition // markers that failed and will be sent again
	waited         bool                      // a transaction has timed out
	plantedFault   string
	err            error
}

// newSmallWorld returns the model in one of several start states, because the late stages of a
// transaction are too many steps from the initial state.
func newSmallWorld(beginning int, plant string) *smallWorld {
	w := &smallWorld{nowMs: 1_000_000, plantedFault: plant, fakePartitions: [2]*fakePartition{newFakePartition(), newFakePartition()}, apps: [2]*modelApp{{}, {}}}
	w.core = NewCore(CoreConfig{MaxTimeoutMs: 900_000, IDExpirationMs: 1 << 40}, 0)
	w.init(w.apps[0])
	w.commitOldestAppend()
	for _, happens := range beginnings[beginning].events {
		happens(w, w.apps[0])
	}
	return w
}

func (w *smallWorld) fail(format string, args ...any) {
	if w.err == nil {
		w.err = fmt.Errorf(format, args...)
	}
}

func (w *smallWorld) takeEffects() {
	for {
		out := w.core.Take()
		for _, a := range out.Appends {
			w.log = append(w.log, a.Records[0])
			if w.plantedFault == "answers do not wait for the replicas" {
				a.Ended(w.nowMs, 0, nil)
				a = &coordinator.Append{}
			}
			w.pending = append(w.pending, pendingAppend{a, len(w.log)})
		}
		for _, m := range out.Markers {
			for _, tp := range m.Partitions {
				one := *m
				one.Partitions = []topicref.TopicPartition{tp}
				w.markers = append(w.markers, modelMarker{&one, w.moves})
			}
		}
		for _, x := range out.Wanted {
			w.nextID++
			w.core.Identified(w.nowMs, x, w.nextID, nil)
		}
		for _, answer := range out.Answers {
			answer()
		}
		if len(out.Answers)+len(out.Appends)+len(out.Wanted) == 0 {
			return
		}
	}
}

func (w *smallWorld) popOldestAppend() (p pendingAppend, ok bool) {
	if len(w.pending) == 0 {
		return p, false
	}
	p, w.pending = w.pending[0], w.pending[1:]
	return p, true
}

func (w *smallWorld) commitOldestAppend() bool {
	p, ok := w.popOldestAppend()
	if ok {
		w.highWatermark = p.at
		p.a.Ended(w.nowMs, 0, nil)
		w.takeEffects()
	}
	return ok
}

// failPendingAppend makes the only pending append fail. If staysInLog is set, its record is in the
// log anyway.
func (w *smallWorld) failPendingAppend(staysInLog bool) bool {
	if w.failures == worldFailures || len(w.pending) != 1 {
		return false
	}
	w.failures++
	p, _ := w.popOldestAppend()
	err := kerr.RequestTimedOut
	if !staysInLog {
		w.log, err = w.log[:p.at-1], kerr.NotEnoughReplicas
	}
	p.a.Ended(w.nowMs, 0, err)
	w.takeEffects()
	return true
}

func (w *smallWorld) moveCoordinator(all bool) bool {
	if w.moves == maxCoordinatorMoves || all && len(w.log) == w.highWatermark {
		return false
	}
	w.moves++
	old := w.core
	old.Unload(w.nowMs)
	for _, p := range w.pending {
		p.a.Ended(w.nowMs, 0, kerr.NotLeaderForPartition)
	}
	w.pending, w.refused = nil, nil
	w.takeEffects()
	if !all {
		w.log = w.log[:w.highWatermark]
	}
	w.highWatermark = len(w.log) // loading waits for the log to be committed
	w.core = NewCore(old.cfg, int32(w.moves))
	list := w.log
	if w.plantedFault == "not all is loaded" {
		list = list[:max(len(list)-1, 1)]
	}
	l := NewLoader(record.Limits{})
	for _, kv := range list {
		b := record.NewBuilder(record.BuilderOptions{})
		b.Append(w.nowMs, kv.Key, kv.Value)
		batch, err := b.Build()
		if err != nil {
			panic(err)
		}
		l.Add(record.Entry(batch))
	}
	if l.First != nil {
		w.fail("load: %v", l.First)
	}
	w.core.Loaded(w.nowMs, l)
	w.takeEffects()
	return true
}

// takeMarker takes the oldest marker for a partition, of the current coordinator or of a replaced
// one.
func (w *smallWorld) takeMarker(partition int, old bool) *Marker {
	i := slices.IndexFunc(w.markers, func(m modelMarker) bool {
		return m.Partitions[0] == worldPartitions[partition] && (m.from < w.moves) == old
	})
	if i < 0 {
		return nil
	}
	m := w.markers[i].Marker
	w.markers = slices.Delete(slices.Clone(w.markers), i, i+1)
	return m
}

// deliverMarker delivers the oldest marker for a partition. Unless answered is set, the response is
// lost.
func (w *smallWorld) deliverMarker(partition int, answered bool) bool {
	if !answered && w.lost == maxLostMarkers {
		return false
	}
	m := w.takeMarker(partition, false)
	if m == nil {
		return false
	}
	err := w.fakePartitions[partition].appendMarker(m)
	if !answered {
		w.lost++
		err = kerr.RequestTimedOut
	}
	w.respond(m, err)
	return true
}

// deliverStaleMarker delivers a marker whose coordinator has been replaced, and drops the response.
func (w *smallWorld) deliverStaleMarker(partition int) bool {
	m := w.takeMarker(partition, true)
	if m == nil {
		return false
	}
	if w.plantedFault == "coordinator epochs of markers are not compared" {
		w.fakePartitions[partition].coordinatorEpoch[m.Producer.ID] = -1
	}
	_ = w.fakePartitions[partition].appendMarker(m)
	return true
}

// loseMarker loses the oldest marker for a partition before it arrives.
func (w *smallWorld) loseMarker(partition int) bool {
	if w.lost == maxLostMarkers {
		return false
	}
	m := w.takeMarker(partition, false)
	if m == nil {
		return false
	}
	w.lost++
	w.respond(m, kerr.NotLeaderForPartition)
	return true
}

func (w *smallWorld) respond(m *Marker, err error) {
	if err != nil && w.plantedFault == "markers are sent once" {
		err = nil
	}
	if err != nil {
		w.refused = append(w.refused, m.Partitions[0])
	}
	w.core.Marked(w.nowMs, m, []error{err})
	w.takeEffects()
}

// tick advances the clock to the next marker retry.
func (w *smallWorld) tick() bool {
	at, any := w.core.Next()
	if !any {
		return false
	}
	w.nowMs, w.refused = max(w.nowMs, at), nil
	w.core.Tick(w.nowMs)
	w.takeEffects()
	return true
}

// timeout advances the clock past every transaction's timeout.
func (w *smallWorld) timeout() bool {
	if w.waited {
		return false
	}
	w.waited = true
	w.nowMs += 60_001
	if w.core.AbortTimedOut(w.nowMs) == 0 {
		w.waited = false
		return false
	}
	w.takeEffects()
	return true
}

// check reads the partitions as a read_committed consumer does, and checks the invariants.
func (w *smallWorld) check() error {
	for i, fakeLog := range w.fakePartitions {
		now := fakeLog.visible()
		if w.plantedFault == "open transactions are taken for stable" {
			now = nil
			for _, e := range fakeLog.log {
				if !e.marker {
					now = append(now, e.write)
				}
			}
		}
		if len(now) < len(w.seen[i]) || !slices.Equal(w.seen[i], now[:len(w.seen[i])]) {
			return fmt.Errorf("what was read of partition %d has changed: %v, %v", i, w.seen[i], now)
		}
		w.seen[i] = now
		for _, x := range now {
			if a := w.attempts[x.serial]; !a.commitSent || a.outcome == "aborted" {
				return fmt.Errorf("I13: a record of transaction %d is seen, which is not committed", x.serial)
			}
		}
	}
	return w.err
}

type smallEvent struct {
	name string
	do   func(*smallWorld) bool
}

func smallEvents() []smallEvent {
	list := []smallEvent{
		{"an append is committed", (*smallWorld).commitOldestAppend},
		{"an append is not done", func(w *smallWorld) bool { return w.failPendingAppend(false) }},
		{"an append times out", func(w *smallWorld) bool { return w.failPendingAppend(true) }},
		{"the coordinator moves, what was not committed is lost", func(w *smallWorld) bool { return w.moveCoordinator(false) }},
		{"the coordinator moves with all that it appended", func(w *smallWorld) bool { return w.moveCoordinator(true) }},
		{"time passes", (*smallWorld).tick},
		{"transactions time out", (*smallWorld).timeout},
		{"a record arrives whose transaction was aborted", (*smallWorld).deliverAbortedWrite},
		{"B asks for its producer id", func(w *smallWorld) bool { return w.init(w.apps[1]) }},
	}
	for i := range worldPartitions {
		list = append(list,
			smallEvent{fmt.Sprint("a marker is written to ", i), func(w *smallWorld) bool { return w.deliverMarker(i, true) }},
			smallEvent{fmt.Sprint("a marker is written to ", i, ", the answer is lost"), func(w *smallWorld) bool { return w.deliverMarker(i, false) }},
			smallEvent{fmt.Sprint("a marker of a coordinator of before is written to ", i), func(w *smallWorld) bool { return w.deliverStaleMarker(i) }},
			smallEvent{fmt.Sprint("a marker for ", i, " is lost"), func(w *smallWorld) bool { return w.loseMarker(i) }},
		)
	}
	for i, name := range []string{"A", "B"} {
		list = append(list,
			smallEvent{name + " begins", func(w *smallWorld) bool { return w.begin(w.apps[i]) }},
			smallEvent{name + " sends a record", func(w *smallWorld) bool { return w.write(w.apps[i]) }},
			smallEvent{"the record of " + name + " arrives", func(w *smallWorld) bool { return w.deliverWrite(w.apps[i]) }},
			smallEvent{name + " commits", func(w *smallWorld) bool { return w.end(w.apps[i], true) }},
			smallEvent{name + " aborts", func(w *smallWorld) bool { return w.end(w.apps[i], false) }},
		)
	}
	return list
}

var theSmallEvents = smallEvents()

// Do implements smallworld.World.
func (w *smallWorld) Do(event int) (bool, error) {
	if !theSmallEvents[event].do(w) {
		return false, nil
	}
	return true, w.check()
}

// Heal implements smallworld.World. The applications send no further requests.
func (w *smallWorld) Heal() error {
	for w.deliverWrite(w.apps[0]) || w.deliverWrite(w.apps[1]) || w.deliverAbortedWrite() {
	}
	for range 60 {
		w.waited = false
		again := w.commitOldestAppend() || w.deliverMarker(0, true) || w.deliverMarker(1, true) || w.deliverStaleMarker(0) || w.deliverStaleMarker(1) || w.tick() || w.timeout()
		if err := w.check(); err != nil {
			return err
		}
		if !again {
			break
		}
	}
	if d := w.core.Describe("x"); d.Err != nil || !d.State.mayExpire() {
		return fmt.Errorf("the transaction is %v", d.State)
	}
	for i, fakeLog := range w.fakePartitions {
		if len(fakeLog.open) > 0 {
			return fmt.Errorf("the last stable offset of partition %d is stuck", i)
		}
	}
	found := make([]int, len(w.attempts))
	for _, list := range w.seen {
		for _, x := range list {
			found[x.serial]++
		}
	}
	for i, x := range w.attempts {
		whole := len(x.writes)
		switch {
		case x.outcome == "committed" && found[i] != whole:
			return fmt.Errorf("I14: transaction %d was committed with %d records, %d are seen", i, whole, found[i])
		case found[i] != 0 && found[i] != whole:
			return fmt.Errorf("I14: transaction %d is torn: %d of %d records", i, found[i], whole)
		}
	}
	return nil
}

// Key implements smallworld.World.
func (w *smallWorld) Key(b []byte) []byte {
	num := func(list ...int) {
		for _, n := range list {
			b = binary.AppendVarint(b, int64(n))
		}
	}
	status := func(s *status) {
		num(int(s.producer.ID), int(s.producer.Epoch), int(s.previousProducer.ID), int(s.previousProducer.Epoch), int(s.state), len(s.partitions))
	}
	late := func(l *modelWrite) {
		num(l.serial, l.number, int(l.by.Epoch), boolToInt(l.guard != nil), boolToInt(l.guard != nil && w.fakePartitions[l.tp.Partition].guards[l.by.ID] == l.guard))
	}
	num(w.highWatermark, len(w.log), w.moves, w.failures, w.lost, len(w.pending), int(w.nextID), boolToInt(w.waited))
	for _, kv := range w.log[max(w.highWatermark-1, 0):] {
		s, _ := new(valueReader).read(kv.Value)
		status(&s)
	}
	if t := w.core.ids["x"]; t != nil {
		status(&t.current)
		if num(boolToInt(t.next != nil), boolToInt(t.failedFence), len(t.pendingMarkers)); t.next != nil {
			status(t.next)
		}
		for _, tp := range worldPartitions {
			_, left := t.pendingMarkers[tp]
			num(boolToInt(left))
		}
	}
	num(len(w.core.retries), len(w.refused))
	for _, tp := range w.refused {
		num(int(tp.Partition))
	}
	for _, m := range w.markers {
		num(int(m.Partitions[0].Partition), w.moves-m.from, boolToInt(m.Commit), int(m.Producer.ID), int(m.Producer.Epoch))
	}
	for _, fakeLog := range w.fakePartitions {
		num(-1)
		for _, e := range fakeLog.log {
			num(int(e.producer), e.serial, e.number, boolToInt(e.marker), boolToInt(e.commit))
		}
		for id := range w.nextID + 1 {
			first, open := fakeLog.open[id]
			num(int(fakeLog.epochs[id]), int(fakeLog.coordinatorEpoch[id]), boolToInt(open), first, boolToInt(fakeLog.guards[id] != nil))
		}
	}
	for _, a := range w.apps {
		num(int(a.producer.ID), int(a.producer.Epoch), boolToInt(a.ready), boolToInt(a.waiting), boolToInt(a.fenced), boolToInt(a.added), a.done, boolToInt(a.currentAttempt != nil), boolToInt(a.inFlightWrite != nil))
		if a.inFlightWrite != nil {
			late(a.inFlightWrite)
		}
	}
	for _, l := range w.strays {
		late(l)
	}
	for _, x := range w.attempts {
		b = append(b, x.outcome...)
		num(len(x.writes), boolToInt(x.commitSent))
	}
	return b
}

func boolToInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

func explore(beginning int, plant string, limit int) smallworld.Found {
	var names []string
	for _, e := range theSmallEvents {
		names = append(names, e.name)
	}
	return smallworld.Explore(names, func() smallworld.World { return newSmallWorld(beginning, plant) }, limit)
}

// smallWorldLimit returns how many states to explore. The limit is lower where each step is slow,
// as under the race detector.
func smallWorldLimit() int {
	if !lane.FullSize() {
		return min(*smallWorldStates, 2000)
	}
	return *smallWorldStates
}

func TestSmallWorldBreaksNoInvariant(t *testing.T) {
	for i, b := range beginnings {
		t.Run(b.name, func(t *testing.T) {
			began := time.Now()
			found := explore(i, "", smallWorldLimit())
			require.NoError(t, found.Err, "%s", strings.Join(found.History, "; "))
			t.Logf("%d states, %d events deep, in %v", found.States, found.Depth, time.Since(began).Round(time.Millisecond))
		})
	}
}

// Checks that the exploration can find bugs: the messages between cores, log, partitions and
// applications are altered as if a guard were missing, and each fault must be found.
func TestSmallWorldFindsPlantedFaults(t *testing.T) {
	for _, plant := range []struct {
		name      string
		beginning int
	}{
		{"answers do not wait for the replicas", 0},
		{"not all is loaded", 0},
		{"markers are sent once", 0},
		{"writes are not verified", 0},
		{"epochs of producers are not compared", 0},
		{"coordinator epochs of markers are not compared", len(beginnings) - 1},
		{"open transactions are taken for stable", 0},
	} {
		t.Run(plant.name, func(t *testing.T) {
			found := explore(plant.beginning, plant.name, 50_000)
			require.Error(t, found.Err)
			t.Logf("%d states: %v: %s", found.States, found.Err, strings.Join(found.History, "; "))
		})
	}
}
