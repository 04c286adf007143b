package txn

// The applications of the model check in small_world_test.go, which act as transactional producers.

import (
	"slices"

	"barnabas/internal/base/topicref"
)

// modelApp is a simulated application. All applications share one transactional id.
type modelApp struct {
	producer       Producer
	ready          bool
	waiting        bool
	fenced         bool
	added          bool
	currentAttempt *attempt
	done           int // number of finished transactions
	inFlightWrite  *modelWrite
}

// modelWrite is a record in flight.
type modelWrite struct {
	write
	guard *int
	by    Producer
}

var beginnings = []struct {
	name   string
	events []func(w *smallWorld, a *modelApp)
}{
	{name: "nothing is written"},
	{name: "all is written", events: writeAll},
	{name: "markers are underway", events: append(slices.Clone(writeAll),
		func(w *smallWorld, a *modelApp) { w.end(a, true) },
		func(w *smallWorld, _ *modelApp) { w.commitOldestAppend() })},
}

var writeAll = []func(w *smallWorld, a *modelApp){
	func(w *smallWorld, a *modelApp) { w.begin(a) },
	func(w *smallWorld, _ *modelApp) { w.commitOldestAppend() },
	func(w *smallWorld, a *modelApp) { w.write(a) },
	func(w *smallWorld, a *modelApp) { w.deliverWrite(a) },
	func(w *smallWorld, a *modelApp) { w.write(a) },
	func(w *smallWorld, a *modelApp) { w.deliverWrite(a) },
}

// markFencedIfFatal marks the application as fenced if err is not retriable, and reports whether it
// did.
func (w *smallWorld) markFencedIfFatal(a *modelApp, err error) bool {
	if err == nil || retriable(err) {
		return false
	}
	a.fenced = true
	return true
}

func (w *smallWorld) init(a *modelApp) bool {
	if a.ready || a.waiting {
		return false
	}
	a.waiting = true
	w.core.Init(w.nowMs, &InitRequest{ID: "x", TimeoutMs: 60_000}, func(r InitResult) {
		a.waiting = false
		if !w.markFencedIfFatal(a, r.Err) && r.Err == nil {
			a.producer, a.ready = r.Producer, true
		}
	})
	w.takeEffects()
	return true
}

// begin adds both partitions to the next transaction.
func (w *smallWorld) begin(a *modelApp) bool {
	limit := 1
	if a == w.apps[0] {
		limit = worldAttempts
	}
	if !a.ready || a.fenced || a.waiting || a.added || a.currentAttempt == nil && a.done == limit {
		return false
	}
	if a.currentAttempt == nil {
		a.currentAttempt = &attempt{serial: len(w.attempts)}
		w.attempts = append(w.attempts, a.currentAttempt)
	}
	a.waiting = true
	w.core.AddPartitions(w.nowMs, &PartitionsRequest{ID: "x", Producer: a.producer, Partitions: worldPartitions}, func(err error) {
		a.waiting = false
		a.added = !w.markFencedIfFatal(a, err) && err == nil
	})
	w.takeEffects()
	return true
}

// write sends the next record, to one partition after the other.
func (w *smallWorld) write(a *modelApp) bool {
	if !a.added || a.fenced || a.waiting || a.inFlightWrite != nil || len(a.currentAttempt.writes) == len(worldPartitions) {
		return false
	}
	at := len(a.currentAttempt.writes)
	tp, fakeLog := worldPartitions[at], w.fakePartitions[at]
	a.inFlightWrite = &modelWrite{write: write{tp, a.currentAttempt.serial, at}, by: a.producer}
	if _, open := fakeLog.open[a.producer.ID]; open && w.plantedFault != "writes are not verified" {
		return true
	}
	if fakeLog.guards[a.producer.ID] == nil {
		fakeLog.guards[a.producer.ID] = new(int)
	}
	a.inFlightWrite.guard = fakeLog.guards[a.producer.ID]
	var refused error
	w.core.Verify(&PartitionsRequest{ID: "x", Producer: a.producer, Partitions: []topicref.TopicPartition{tp}}, func(errs []error) { refused = errs[0] })
	w.takeEffects()
	if refused != nil {
		a.inFlightWrite = nil
		w.markFencedIfFatal(a, refused)
	}
	return true
}

// deliverWrite delivers the record in flight to its partition.
func (w *smallWorld) deliverWrite(a *modelApp) bool {
	l := a.inFlightWrite
	if l == nil {
		return false
	}
	a.inFlightWrite = nil
	if err := w.append(l); err != nil {
		w.markFencedIfFatal(a, err)
		return true
	}
	a.currentAttempt.writes = append(a.currentAttempt.writes, l.write)
	return true
}

// deliverAbortedWrite delivers a record of a transaction that its application has aborted.
func (w *smallWorld) deliverAbortedWrite() bool {
	if len(w.strays) == 0 {
		return false
	}
	l := w.strays[0]
	w.strays = w.strays[1:]
	_ = w.append(l)
	return true
}

func (w *smallWorld) append(l *modelWrite) error {
	fakeLog := w.fakePartitions[l.tp.Partition]
	by, guard := l.by, l.guard
	if w.plantedFault == "epochs of producers are not compared" {
		by.Epoch = max(by.Epoch, fakeLog.epochs[by.ID])
	}
	if w.plantedFault == "writes are not verified" || w.plantedFault == "epochs of producers are not compared" {
		guard = new(int)
		fakeLog.guards[by.ID] = guard
	}
	err := fakeLog.append(by, l.write, guard)
	if err == nil && w.apps[1].ready && by != w.apps[1].producer {
		w.fail("I12: an application writes whose place was taken")
	}
	return err
}

// end commits when all records are written, or aborts at any time.
func (w *smallWorld) end(a *modelApp, commit bool) bool {
	if !a.added || a.fenced || a.waiting || commit && (a.inFlightWrite != nil || len(a.currentAttempt.writes) < 2) || !commit && a.currentAttempt.commitSent {
		return false
	}
	x := a.currentAttempt
	x.commitSent = x.commitSent || commit
	a.waiting = true
	w.core.End(w.nowMs, &EndRequest{ID: "x", Producer: a.producer, Commit: commit}, func(err error) {
		a.waiting = false
		if retriable(err) || w.markFencedIfFatal(a, err) {
			return
		}
		x.outcome = "aborted"
		if commit {
			x.outcome = "committed"
		}
		if a.inFlightWrite != nil {
			w.strays = append(w.strays, a.inFlightWrite)
		}
		a.currentAttempt, a.inFlightWrite, a.added = nil, nil, false
		a.done++
	})
	w.takeEffects()
	return true
}
