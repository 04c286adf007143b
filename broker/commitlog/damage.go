package commitlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog/internal/damagelist"
	"barnabas/broker/commitlog/internal/invariants"
	"barnabas/broker/commitlog/internal/logdir"
	"barnabas/broker/commitlog/internal/producerstate"
)

// Damage in a log goes through three states.
//
//  1. Suspected. A check or a read of one segment failed (read_check.go). Only that call fails.
//  2. Contained. The segment was examined and rewritten without its bad bytes, and the offsets that
//     it lacks are listed in the file "damage" (contain.go). From then on the log is a valid one
//     with gaps, so no other code has to step over bad bytes. Reads of a listed range fail.
//  3. Repaired. The range was fetched from another replica (refill.go, replacement.go), or the
//     operator skipped it.
//
// Some findings, such as a gap between two segments, may be harmless, which only another replica
// can confirm. They are listed too, but reported only once they turn out to be damage.

// Damage is a range of offsets that a log cannot serve: From and the exclusive To, with File, Cause
// and Since. NoCopy is set if no other replica has a good copy.
type Damage = damagelist.Damage

// DamageCounts counts the damage found and repaired since the broker started.
type DamageCounts struct {
	Found, Repaired int64 // damage in segments
	Rebuilt         int64 // indexes, checkpoints and other files that can be derived again
}

// damageTracker keeps a log's damage list and suspected segments, and the file "damage".
type damageTracker struct {
	l     *Log
	state atomic.Pointer[damageState] // nil until damage is suspected
	// The damage file was lost, so every gap has to be checked.
	listLost atomic.Bool
}

// damageState is allocated only once damage is suspected.
type damageState struct {
	list  atomic.Pointer[damagelist.List]
	saved atomic.Pointer[damagelist.List] // the content of the damage file; nil if that file is corrupt
	// belowStart is set when the log start offset passes a damaged range. The file keeps that range
	// until the start offset is on disk, or a crash would bring the offsets back as a silent gap.
	belowStart atomic.Bool

	// mu guards the fields below and changes of list. No other lock is taken while it is held.
	mu                invariants.Mutex[invariants.Damage]
	suspects          map[int64]bool
	foundIntactMs     map[int64]int64 // by base offset: when a suspected segment was last found intact, in ms
	epochsNeedRebuild bool            // the leader epoch cache has to be rebuilt
	// The leader epoch cache has been rebuilt, so a batch that still disagrees with it does not
	// cause another rebuild.
	epochsRebuilt bool
	// The log start offset that the leader epoch checkpoint implies, if it is higher than the one
	// in the start offset checkpoint; otherwise 0.
	startOffsetFromEpochs int64
	// Another broker crashed before it wrote a new log start offset to both files, so it is no
	// damage that they differ.
	startLags bool
	// The leader epochs start again from a lower value somewhere in the log, as when its topic was
	// created again over the old log.
	epochsRestarted bool
	epochWait       epochWait
	handedOver      bool
}

// damageRegistry holds the damage counters and the repair queue that all logs of a manager share.
type damageRegistry struct {
	mu         sync.Mutex
	logs       map[*Log]bool
	unverified map[*Log]bool // the logs that have, or had, unverified gaps
	signal     chan struct{}

	found, repaired, rebuilt atomic.Int64
}

var noDamage damagelist.List

func (dt *damageTracker) list() *damagelist.List {
	if d := dt.state.Load(); d != nil {
		return d.list.Load()
	}
	return &noDamage
}

// with calls change with the log's damage state locked, and then signals the channel that
// RepairSignal returns.
func (dt *damageTracker) with(change func(*damageState)) {
	if dt.state.Load() == nil {
		d := &damageState{suspects: map[int64]bool{}, foundIntactMs: map[int64]int64{}}
		d.list.Store(&noDamage)
		d.saved.Store(&noDamage)
		dt.state.CompareAndSwap(nil, d)
	}
	d := dt.state.Load()
	d.mu.Lock()
	change(d)
	d.mu.Unlock()
	dt.l.queueForAllTasks()

	r := &dt.l.env.damage
	r.mu.Lock()
	if r.logs == nil {
		r.logs, r.unverified = map[*Log]bool{}, map[*Log]bool{}
	}
	r.logs[dt.l] = true
	if len(dt.list().Unverified) > 0 {
		r.unverified[dt.l] = true
	}
	r.mu.Unlock()
	r.wake()
}

func (r *damageRegistry) wake() {
	select {
	case r.signal <- struct{}{}:
	default:
	}
}

// change applies change to a copy of the damage list and publishes the copy. save makes
// it durable.
func (dt *damageTracker) change(change func(*damagelist.List)) {
	dt.with(func(d *damageState) {
		next := *d.list.Load()
		next.Ranges, next.Accepted = slices.Clone(next.Ranges), slices.Clone(next.Accepted)
		next.Unverified = slices.Clone(next.Unverified)
		change(&next)
		slices.SortFunc(next.Ranges, func(a, b damagelist.Range) int { return cmp.Compare(a.From, b.From) })
		d.list.Store(&next)
	})
}

// clip removes the offsets outside the log from the damage list, after the log's start or end
// has moved.
func (dt *damageTracker) clip() {
	d, start, end := dt.list(), dt.l.LocalStartOffset(), dt.l.EndOffset()
	if r := d.First(0, start); r != nil && r.Kind == damagelist.Start {
		start = dt.l.StartOffset() // a doubt about the log start offset also concerns remote offsets
	}
	outside := func(a damagelist.Span) bool { return a.To <= start || a.To > end }
	if d.First(0, start) == nil && d.First(end, never) == nil && !slices.ContainsFunc(slices.Concat(d.Accepted, d.Unverified), outside) {
		return
	}
	dt.change(func(d *damagelist.List) {
		d.Remove(0, start)
		d.Remove(end, never)
		d.Accepted, d.Unverified = slices.DeleteFunc(d.Accepted, outside), slices.DeleteFunc(d.Unverified, outside)
	})
}

// markStaleIfBatchesMissing marks the producer state, transaction indexes and leader epochs as
// stale if batches are missing between the end of p and offset end, which the caller is about to
// replay.
func (dt *damageTracker) markStaleIfBatchesMissing(p *producerstate.State, end int64) {
	if dt.list().Lacks(p.End, end) {
		dt.markProducerStateStale(p)
	}
}

// markStaleIfGapFollows is like markStaleIfBatchesMissing, but for a gap after segment s that is
// not in the damage list yet. p has been replayed to the end of s.
func (dt *damageTracker) markStaleIfGapFollows(s *segment, p *producerstate.State, end int64) {
	list := dt.l.segmentList()
	i := floorSegmentIndex(list, s.base)
	if from := max(p.End, s.base); i+1 < len(list) && from < end && len(p.ByID) > 0 && !dt.gapExplained(s, from, list[i+1].base) {
		dt.suspect(s.base)
		dt.markProducerStateStale(p)
	}
}

func (dt *damageTracker) markProducerStateStale(p *producerstate.State) {
	offset := p.End
	if open, ok := p.FirstUnstable(); ok {
		offset = min(offset, open.Offset)
	}
	dt.change(func(d *damagelist.List) {
		if !d.Stale || offset < d.StaleFrom {
			d.Stale, d.StaleFrom = true, offset
		}
	})
}

// noteNoSpace shows in the damage list that the repair waits for disk space, if err says so. It
// returns err.
func (dt *damageTracker) noteNoSpace(err error) error {
	if logdir.IsFull(err) && slices.ContainsFunc(dt.list().Ranges, func(r damagelist.Range) bool { return !r.NoSpace }) {
		dt.change(func(d *damagelist.List) {
			for i := range d.Ranges {
				d.Ranges[i].NoSpace = true
			}
		})
	}
	return err
}

// Damage lists the ranges that wait for repair.
func (l *Log) Damage() []Damage {
	var list []Damage
	for _, r := range l.damage.list().Ranges {
		if r.Reported {
			list = append(list, r.Damage)
		}
	}
	return list
}

// StoredEndOffset returns the log end offset or, if the last records are lost, the first of their
// offsets. Records with a read error count as stored, since the error may end.
func (l *Log) StoredEndOffset() int64 {
	end, list := l.EndOffset(), l.damage.list()
	for _, r := range slices.Backward(list.Ranges) {
		if r.To >= end && list.Lacks(r.From, r.To) && !r.Unreadable() {
			end = min(end, r.From)
		}
	}
	return end
}

// FirstListed returns the lowest offset in the damage list, whether or not its range has been
// reported. Reads of that offset fail.
func (l *Log) FirstListed() (int64, bool) {
	if r := l.damage.list().First(0, never); r != nil {
		return r.From, true
	}
	return 0, false
}

// NeedsRepair reports whether the log has damage to examine (Contain), offsets to fetch from
// another replica (BeginRefill) or a log start offset to confirm (StartInDoubt).
func (l *Log) NeedsRepair() bool {
	d := l.damage.state.Load()
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	list := d.list.Load()
	return len(list.Ranges) > 0 || list.Stale || list != d.saved.Load() || len(d.suspects) > 0 || d.epochsNeedRebuild || d.startOffsetFromEpochs > 0
}

// blocksCleaning reports whether compaction has to wait for a repair. Compaction would make a
// damaged range look like an ordinary gap, or drop a tombstone or marker whose records are missing.
func (dt *damageTracker) blocksCleaning() bool {
	d := dt.state.Load()
	if d == nil {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.suspects)+len(d.list.Load().Ranges) > 0 || d.list.Load().Stale
}

func (dt *damageTracker) errStaleProducers() error {
	return fmt.Errorf("%w: the producer state of %s is incomplete until its damaged offsets are repaired",
		kerr.KafkaStorageError, dt.l.tp)
}

// TakeHandover reports whether a leader with this log should give up leadership because of damage.
// It returns true only once each time damage is found: if all replicas are damaged, leadership must
// not move forever.
func (l *Log) TakeHandover() (due bool) {
	if len(l.Damage()) == 0 {
		return false
	}
	d := l.damage.state.Load()
	d.mu.Lock()
	defer d.mu.Unlock()
	due, d.handedOver = !d.handedOver, true
	return due
}

// SkipDamage gives up on repairing one range returned by Damage. Reads then skip its offsets.
func (l *Log) SkipDamage(from, to int64) error {
	if err := l.Err(); err != nil {
		return err
	}
	var have []string
	for _, r := range l.damage.list().Ranges {
		if !r.Reported {
			continue
		}
		if r.From != from || r.To != to {
			have = append(have, fmt.Sprintf("%d to %d", r.From, r.To-1))
			continue
		}
		l.damage.change(func(d *damagelist.List) {
			d.Remove(from, to)
			d.Accepted = append(d.Accepted, damagelist.Span{From: from, To: to})
		})
		l.warnf("Data loss: skipping the damaged offsets %d to %d at the operator's request", from, to-1)
		if r.Kind == damagelist.Start {
			if _, err := l.AdvanceStartOffset(min(to, l.HighWatermark()), "skipped by the operator"); err != nil {
				return err
			}
		}
		return l.damage.save()
	}
	return fmt.Errorf("%w: offsets %d to %d of %s are not a damaged range; damaged: %s",
		kerr.InvalidRequest, from, to-1, l.tp, cmp.Or(strings.Join(have, ", "), "none"))
}

// ToRepair returns the logs for which NeedsRepair is true, in a fixed order.
func (m *Manager) ToRepair() []*Log {
	r := &m.env.damage
	r.mu.Lock()
	maps.DeleteFunc(r.logs, func(l *Log, _ bool) bool { return l.Err() != nil || !l.NeedsRepair() })
	logs := slices.Collect(maps.Keys(r.logs))
	r.mu.Unlock()
	logs = slices.DeleteFunc(logs, func(l *Log) bool { return m.lookup(l.tp, l.IsFuture()) != l })
	slices.SortFunc(logs, compareLogs)
	return logs
}

// RepairSignal returns a channel that is signalled when the result of ToRepair may have changed.
func (m *Manager) RepairSignal() <-chan struct{} { return m.env.damage.signal }

// InterruptRepair ends examinations and repairs early, for a shutdown.
func (m *Manager) InterruptRepair() { m.env.stopping.Store(true) }

// Damaged returns the logs that have reported damage waiting for repair (see Log.Damage).
func (m *Manager) Damaged() []*Log {
	return slices.DeleteFunc(m.ToRepair(), func(l *Log) bool { return len(l.Damage()) == 0 })
}

// DamageCounts returns the damage counters since the broker started.
func (m *Manager) DamageCounts() DamageCounts {
	r := &m.env.damage
	return DamageCounts{Found: r.found.Load(), Repaired: r.repaired.Load(), Rebuilt: r.rebuilt.Load()}
}

// reportFound counts newly found damage and logs one message about it.
func (dt *damageTracker) reportFound(d Damage, action string) {
	dt.l.env.damage.found.Add(1)
	dt.with(func(d *damageState) { d.handedOver = false })
	offsets := "no offset is affected"
	if d.From < d.To {
		offsets = fmt.Sprintf("offsets %d to %d", d.From, d.To-1)
	}
	dt.l.env.log.WithField("partition", dt.l.tp.String()).Errorf("Found damage in %s, %s: %s; %s", d.File, offsets, d.Cause, action)
}

// reportRebuilt counts and logs that a derived file, such as an index, was bad and is rebuilt.
func (dt *damageTracker) reportRebuilt(what string, cause error) {
	dt.l.env.damage.rebuilt.Add(1)
	dt.l.warnf("Rebuilding %s: %v", what, cause)
}
