package commitlog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/wait"
	"barnabas/internal/storage/commitlog/internal/damage"
	"barnabas/internal/storage/commitlog/internal/damagelist"
	"barnabas/internal/storage/commitlog/internal/fileformat"
	"barnabas/internal/storage/commitlog/internal/producerstate"
	"barnabas/internal/storage/commitlog/internal/segment"
)

// What a log and its manager show of damage. Package damage has the overview.

// Damage is a range of offsets that a log cannot serve: From and the exclusive To, with File, Cause
// and Since. NoCopy is set if no other replica has a good copy.
type Damage = damagelist.Damage

// DamageCounts counts the damage found and repaired since the broker started.
type DamageCounts struct {
	Found, Repaired int64 // damage in segments
	Rebuilt         int64 // indexes, checkpoints and other files that can be derived again
}

// damageRegistry holds the damage counters and the repair queue that all logs of a manager share.
type damageRegistry struct {
	mu         sync.Mutex
	logs       map[*Log]bool
	unverified map[*Log]bool // the logs that have, or had, unverified gaps
	signal     chan struct{}

	damage.Counters
}

// DamageChanged queues the log for the repairer.
func (v logView) DamageChanged() {
	v.queueForAllTasks()
	r := &v.env.damage
	r.mu.Lock()
	if r.logs == nil {
		r.logs, r.unverified = map[*Log]bool{}, map[*Log]bool{}
	}
	r.logs[v.Log] = true
	if len(v.damage.List().Unverified) > 0 {
		r.unverified[v.Log] = true
	}
	r.mu.Unlock()
	r.wake()
}

func (r *damageRegistry) wake() {
	wait.Signal(r.signal)
}

// markStaleIfGapFollows is like damage.Tracker.MarkStaleIfBatchesMissing, but for a gap after
// segment s that is not in the damage list yet. p has been replayed to the end of s.
func (in inspector) markStaleIfGapFollows(s *segment.Segment, p *producerstate.State, end int64) {
	list := in.l.segmentList()
	i := segment.Floor(list, s.Base)
	if from := max(p.End, s.Base); i+1 < len(list) && from < end && p.Len() > 0 && !in.gapExplained(s, from, list[i+1].Base) {
		in.l.damage.Suspect(s.Base)
		in.l.damage.MarkProducerStateStale(p)
	}
}

// Damage lists the ranges that wait for repair.
func (l *Log) Damage() []Damage {
	var list []Damage
	for _, r := range l.damage.List().Ranges {
		if r.Reported {
			list = append(list, r.Damage)
		}
	}
	return list
}

// StoredEndOffset returns the log end offset or, if the last records are lost, the first of their
// offsets. Records with a read error count as stored, since the error may end.
func (l *Log) StoredEndOffset() int64 {
	end, list := l.EndOffset(), l.damage.List()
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
	if r := l.damage.List().First(0, never); r != nil {
		return r.From, true
	}
	return 0, false
}

// NeedsRepair reports whether the log has damage to examine (Contain), or offsets to fetch from
// another replica (BeginRefill).
func (l *Log) NeedsRepair() bool { return l.damage.NeedsRepair() }

// TakeHandover reports whether a leader with this log should give up leadership because of damage.
// It returns true only once each time damage is found: if all replicas are damaged, leadership must
// not move forever.
func (l *Log) TakeHandover() (due bool) { return len(l.Damage()) > 0 && l.damage.TakeHandover() }

// SkipDamage gives up on repairing one range returned by Damage. Reads then skip its offsets.
func (l *Log) SkipDamage(from, to int64) error {
	if err := l.Err(); err != nil {
		return err
	}
	var have []string
	for _, r := range l.damage.List().Ranges {
		if !r.Reported {
			continue
		}
		if r.From != from || r.To != to {
			have = append(have, fmt.Sprintf("%d to %d", r.From, r.To-1))
			continue
		}
		l.damage.Change(func(d *damagelist.List) {
			d.Remove(from, to)
			d.Accepted = append(d.Accepted, damagelist.Span{From: from, To: to})
		})
		l.warnf("Data loss: skipping the damaged offsets %d to %d at the operator's request", from, to-1)
		return l.saveDamage()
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
	return DamageCounts{Found: r.Found.Load(), Repaired: r.Repaired.Load(), Rebuilt: r.Rebuilt.Load()}
}

// fail takes the log directory offline, unless err is damage in this log. The caller must have
// changed nothing that would break a retry.
func (l *Log) fail(err error) error {
	if err != nil && l.damage.ScheduleScan(err) {
		return l.damage.Retriable(err)
	}
	return l.parent.Fail(err)
}

// CorruptionError reports invalid content in a file of a log: File, Position and Cause.
type CorruptionError = fileformat.CorruptionError

// IsDamage reports whether an error came from a damaged file and not from a failed log directory.
// The operation can be retried.
func IsDamage(err error) bool { return damage.Is(err) }

func (l *Log) saveDamage() error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.Err(); err != nil {
		return err
	}
	return l.saveDamageLocked()
}

// saveDamageLocked writes the damage list if it has changed. The caller holds flushMu.
func (l *Log) saveDamageLocked() error {
	list := l.damage.List()
	if l.damageBelowStart.Swap(false) {
		if err := l.env.writeStart(l); err != nil {
			l.damageBelowStart.Store(true)
			return err
		}
	}
	return l.fail(l.damage.Save(list))
}
