package partition

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/writehold"
)

// This file keeps the acks=1 writes of a hold (write_hold.go), and appends or refuses them afterwards.
//
// A held write has a copy of its records, so it blocks no goroutine and keeps none of the request memory
// that other clients need. The other partitions of its request are appended at once.

// maxHeldBytes bounds the copies of all held writes. A write beyond it waits for the end of its hold too,
// and then gets NOT_LEADER_OR_FOLLOWER. An early error would use up the producer's retries.
const maxHeldBytes = 16 << 20

// These errors of Partition.append reach no client.
var (
	errMustHold      = errors.New("the write is held for an election")
	errAfterReleased = errors.New("writes that were held come first")
)

var admissionErrors = [...]error{mustHold: errMustHold, afterReleased: errAfterReleased, refused: kerr.NotLeaderForPartition}

// abandonAppend is called when an admitted write has failed.
func (p *Partition) abandonAppend(req *ProduceRequest) {
	if req.Acks == 1 {
		p.state.Lock()
		p.state.finishAcksOne(None)
		p.state.Unlock()
	}
}

// heldWrites is a Manager's state for holds.
type heldWrites struct {
	bytes    atomic.Int64
	refusing atomic.Bool // see RefuseHeldWrites

	// running counts the goroutines that finish released writes. None is started once closed is set.
	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup
}

// heldWrite is one partition of a produce request.
type heldWrite struct {
	req     *ProduceRequest
	in      ProducePartition
	results []ProduceResult // of the whole request
	index   int             // in results
	done    func([]ProduceResult)
	refused bool

	appended appendResult
	err      error
}

// HoldWrites is the controller's request to begin and to end holds.
type HoldWrites struct {
	ControllerID    int32
	ControllerEpoch int32
	BrokerEpoch     int64
	writehold.Request
}

// HoldWrites begins and ends holds, and returns the partitions whose successors may lack an acks=1
// write. It does not wait for them, since the controller's next request may be that of a failover. The
// errors are the top-level ones of ApplyLeaderAndISR.
func (m *Manager) HoldWrites(req HoldWrites) (resp writehold.Response, err error) {
	m.requests.Lock()
	defer m.requests.Unlock()
	if err := m.checkEpochs(req.ControllerID, req.ControllerEpoch, req.BrokerEpoch, "LeaderAndIsr"); err != nil {
		return resp, err
	}
	for _, named := range req.Release {
		if p := m.lookup(named.TP()); p != nil {
			p.changeHold(func(h *writeHold, leads bool) { h.endHold(leads) })
		}
	}
	now := m.cfg.Now()
	var begun []*Partition
	for _, hold := range req.Hold {
		p := m.lookup(hold.TP())
		if p == nil {
			continue
		}
		began, behind := p.beginHold(now, req.ControllerEpoch, hold)
		if began {
			begun = append(begun, p)
		}
		// A replica whose role change hangs may begin to lead at any moment.
		if behind || m.requests.delayed[p.tp] != nil {
			resp.Behind = append(resp.Behind, writehold.Partition(p.tp))
		}
	}
	if len(begun) > 0 && m.driven == nil {
		// Manager.housekeep would be late while it waits for a large controller request.
		time.AfterFunc(writehold.MaxHold, func() { reviewHolds(begun, now.Add(writehold.MaxHold)) })
	}
	return resp, nil
}

func (p *Partition) beginHold(now time.Time, controllerEpoch int32, hold writehold.Hold) (began, behind bool) {
	p.changeHold(func(h *writeHold, leads bool) {
		if !leads || hold.LeaderEpoch < p.state.leaderEpoch {
			return
		}
		began = !h.holds()
		h.beginHold(now, controllerEpoch)
		if p.m.held.refusing.Load() {
			refuseHeld(h, leads)
		}
		behind = p.state.lacksAcksOne(hold.Successor)
	})
	return began, behind
}

// RefuseHeldWrites ends all holds, and their partitions refuse acks=1 writes from now on. A stopping
// broker calls it before it closes its connections, on which it would have learned the results.
func (m *Manager) RefuseHeldWrites() {
	m.held.refusing.Store(true)
	for _, p := range m.All() {
		p.changeHold(refuseHeld)
	}
}

func refuseHeld(h *writeHold, _ bool) {
	h.noteSuccessor()
	h.endHold(false)
}

// closeHolds returns when every held write has its result.
func (m *Manager) closeHolds() {
	m.RefuseHeldWrites()
	m.held.mu.Lock()
	m.held.closed = true
	m.held.mu.Unlock()
	m.held.running.Wait()
}

func reviewHolds(ps []*Partition, now time.Time) {
	for _, p := range ps {
		p.reviewHold(now)
	}
}

func (p *Partition) reviewHold(now time.Time) {
	p.changeHold(func(h *writeHold, leads bool) { h.reviewHold(now, leads) })
}

// noteElectionResult is called for a partition state from the controller, before the role changes. A new
// leader epoch of this leader is no result by itself: an ISR change can come before the election. But a
// new controller has forgotten the election, and its first state shows whether that was written.
func (m *Manager) noteElectionResult(o *LeaderAndISRPartition) {
	p := m.lookup(topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition})
	if p == nil {
		return
	}
	p.changeHold(func(h *writeHold, leads bool) {
		switch {
		case !h.holds():
		case o.Leader != m.cfg.BrokerID && o.LeaderEpoch > p.state.leaderEpoch:
			h.noteSuccessor()
		case o.Leader == m.cfg.BrokerID && h.holdController < m.requests.controllerEpoch:
			h.endHold(leads)
		}
	})
}

// changeHold calls change under the partition's locks, and sees to the writes that it has released. It
// waits for no disk.
func (p *Partition) changeHold(change func(h *writeHold, leads bool)) {
	p.role.RLock()
	p.state.Lock()
	h := &p.state.writeHold
	before := len(h.released)
	change(h, p.role.dead == nil && p.Leading())
	released := len(h.released) > before
	p.state.Unlock()
	p.role.RUnlock()
	if released {
		p.m.finishInBackground(p)
	}
}

func (m *Manager) finishInBackground(p *Partition) {
	m.held.mu.Lock()
	inBackground := m.driven == nil && !m.held.closed
	if inBackground {
		m.held.running.Go(p.finishReleased)
	}
	m.held.mu.Unlock()
	if !inBackground {
		p.finishReleased()
	}
}

// holdWrites hands the held partitions of a request to their replicas. It returns the function that the
// rest of the request calls in place of done.
func (m *Manager) holdWrites(req *ProduceRequest, held []pendingAppend, results []ProduceResult, done func([]ProduceResult)) func([]ProduceResult) {
	var left atomic.Int64
	left.Store(int64(len(held)) + 1)
	partDone := func([]ProduceResult) {
		if left.Add(-1) == 0 {
			done(results)
		}
	}
	for _, a := range held {
		w := &heldWrite{req: req, in: req.Partitions[a.result], results: results, index: a.result, done: partDone}
		w.in.Records, w.refused = m.held.copyRecords(w.in.Records)
		a.p.changeHold(func(h *writeHold, leads bool) { h.holdWrite(w, leads) })
	}
	return partDone
}

// copyRecords returns a copy of records, or reports that it would exceed maxHeldBytes.
func (h *heldWrites) copyRecords(records []byte) (_ []byte, tooMany bool) {
	if h.bytes.Add(int64(len(records))) > maxHeldBytes {
		h.bytes.Add(-int64(len(records)))
		return nil, true
	}
	return bytes.Clone(records), false
}

// finishReleased appends or refuses the released writes in their order, and responds. It returns only
// when there are none left, also if another goroutine has begun with them.
func (p *Partition) finishReleased() {
	var finished []*heldWrite
	p.releasing.Lock()
	for w := p.nextReleased(false); w != nil; w = p.nextReleased(true) {
		w.err = kerr.NotLeaderForPartition
		if !w.refused {
			w.appended.isReleased = true
			w.err = p.m.appendWithinBudget(p, w.req, &w.in, int64(len(w.in.Records)), &w.appended)
		}
		finished = append(finished, w)
	}
	p.releasing.Unlock()
	for _, w := range finished {
		p.respondToReleased(w)
	}
}

// nextReleased returns the oldest released write, or nil. With afterFirst it removes the oldest before.
func (p *Partition) nextReleased(afterFirst bool) *heldWrite {
	p.state.Lock()
	defer p.state.Unlock()
	if afterFirst {
		p.state.released = p.state.released[1:]
	}
	if len(p.state.released) == 0 {
		p.state.released = nil
		return nil
	}
	return p.state.released[0]
}

func (p *Partition) respondToReleased(w *heldWrite) {
	a := p.reportAppend(w.req, &w.in, &w.results[w.index], &w.appended, w.err)
	p.m.held.bytes.Add(-int64(len(w.in.Records)))
	if a.p != nil {
		a.wakeFetches()
	}
	if !a.awaitsRemoval {
		w.done(w.results)
		return
	}
	a.result = w.index
	p.m.awaitAppends(w.req, &produceWait{acks: w.req.Acks, results: w.results, pending: []pendingAppend{a}, done: w.done})
}
