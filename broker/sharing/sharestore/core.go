// Package sharestore is the core of the share coordinator: the delivery state in one partition of
// __share_group_state. It does no I/O.
//
// Invariants:
//
//   - memory holds only committed state, and each key has at most one append in flight
//   - every operation but Read succeeds only through an append, which proves the leadership
//   - a failed append may be in the log, so the key's next record is a snapshot or a tombstone
//   - the log is deleted only below an offset after which every key has a committed snapshot
package sharestore

import (
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/coordinator"
	"barnabas/internal/protocol/sharestate"
)

// Config configures a Core.
type Config struct {
	UpdatesPerSnapshot int
	// PruneRecords is how many records cause a Prune, which bounds the time of a load.
	PruneRecords int
	// LeaderEpoch returns the leader epoch of a partition in the metadata, or sharestate.None.
	LeaderEpoch func(sharestate.Key) int32
}

// Core implements coordinator.Core.
type Core struct {
	cfg      Config
	entries  map[sharestate.Key]*entry
	out      coordinator.Effects
	unloaded bool

	end        int64 // the offset after the last committed record
	records    int   // since the last Prune
	pruning    bool
	pruneBelow int64 // 0 if there is nothing to delete
}

type entry struct {
	state     *sharestate.State // nil if there is none; never modified in place
	updates   int               // since the last snapshot
	uncertain bool              // the last append has failed
	claimed   bool              // a leader has used the state since the load
	writing   bool
	waiting   []request
}

type request struct {
	op   *sharestate.Operation // nil repeats the state as a snapshot
	done func(sharestate.Result)
}

// NewCore returns a Core without state.
func NewCore(cfg Config) *Core { return &Core{cfg: cfg, entries: map[sharestate.Key]*entry{}} }

// Tick does nothing, since the core has no timers.
func (c *Core) Tick(int64) {}

// Next implements coordinator.Core.
func (c *Core) Next() (int64, bool) { return 0, false }

// Shift implements coordinator.Core.
func (c *Core) Shift(int64) {}

// Unload implements coordinator.Core. Waiting operations fail when the append before them ends.
func (c *Core) Unload(int64) { c.unloaded = true }

// Take returns the effects since the last call, and the offset below which the log can be deleted
// once it is flushed, or 0.
func (c *Core) Take() (out coordinator.Effects, pruneBelow int64) {
	out, pruneBelow = c.out, c.pruneBelow
	c.out, c.pruneBelow = coordinator.Effects{}, 0
	return out, pruneBelow
}

// Do runs an operation. The call of reply is one of the effects.
func (c *Core) Do(nowMs int64, op *sharestate.Operation, reply func(sharestate.Result)) {
	c.submit(nowMs, op.Key, request{op, func(r sharestate.Result) {
		c.out.Answers = append(c.out.Answers, func() { reply(r) })
	}})
}

func (c *Core) submit(nowMs int64, key sharestate.Key, r request) {
	e := c.entries[key]
	if e == nil {
		e = &entry{}
		c.entries[key] = e
	}
	e.waiting = append(e.waiting, r)
	c.runWaiting(nowMs, key, e)
}

func (c *Core) runWaiting(nowMs int64, key sharestate.Key, e *entry) {
	for !e.writing && len(e.waiting) > 0 {
		r := e.waiting[0]
		e.waiting = slices.Delete(e.waiting, 0, 1)
		if next, err := c.decide(nowMs, e, r.op); err != nil || r.is(sharestate.Read) {
			r.done(sharestate.Result{Err: err, State: next})
		} else {
			c.write(nowMs, key, e, r, next)
		}
	}
	if e.state == nil && !e.writing && !e.uncertain {
		delete(c.entries, key)
	}
}

func (r request) is(a sharestate.Action) bool { return r.op != nil && r.op.Action == a }

// decide returns the state after an operation, as a copy.
func (c *Core) decide(nowMs int64, e *entry, op *sharestate.Operation) (*sharestate.State, error) {
	if c.unloaded {
		return nil, kerr.NotCoordinator
	}
	var s *sharestate.State
	if e.state != nil {
		s = new(*e.state)
	}
	if op == nil {
		return s, nil
	}
	switch arg := &op.State; op.Action {
	case sharestate.Read:
	case sharestate.Create, sharestate.Reset:
		byLeader := arg.LeaderEpoch > 0 // after a truncation, which another one may follow
		if byLeader && s != nil && arg.LeaderEpoch < s.LeaderEpoch {
			return nil, kerr.FencedLeaderEpoch
		}
		if s == nil || op.Action == sharestate.Reset && arg.StateEpoch > s.StateEpoch {
			return resetState(nowMs, s, arg), nil
		}
		if op.Action == sharestate.Reset && (arg.StateEpoch != s.StateEpoch || arg.Start != s.Start) {
			return nil, kerr.FencedStateEpoch
		}
	case sharestate.Delete:
		if s != nil && s.CreateMs != arg.CreateMs {
			return nil, kerr.FencedStateEpoch
		}
		return nil, nil
	case sharestate.Claim:
		if s == nil {
			return nil, kerr.GroupIDNotFound
		}
		// Leader epochs go back when ZooKeeper is restored or rebuilt, which restarts all brokers.
		if arg.LeaderEpoch < s.LeaderEpoch && (e.claimed || arg.LeaderEpoch != c.cfg.LeaderEpoch(op.Key)) {
			return nil, kerr.FencedLeaderEpoch
		}
		s.LeaderEpoch, e.claimed = arg.LeaderEpoch, true
	case sharestate.Write:
		// The state epoch restarts after a deletion, so the creation time has to match too.
		if s == nil || s.StateEpoch != arg.StateEpoch || s.CreateMs != arg.CreateMs {
			return nil, kerr.FencedStateEpoch
		}
		if arg.LeaderEpoch < s.LeaderEpoch {
			return nil, kerr.FencedLeaderEpoch
		}
		s.Apply(arg)
		s.DateLosses(e.state, nowMs)
		e.claimed = true
	case sharestate.Forget:
		if s == nil {
			return nil, kerr.GroupIDNotFound
		}
		if len(arg.Exhausted) != 1 {
			return nil, kerr.InvalidRequest
		}
		s.Forget(arg.Exhausted[0], arg.Redriven.Records)
	default:
		return nil, kerr.InvalidRequest
	}
	return s, nil
}

// resetState returns the state that a Create or a Reset puts in the place of old, which may be nil.
func resetState(nowMs int64, old, arg *sharestate.State) *sharestate.State {
	s := &sharestate.State{
		StateEpoch: arg.StateEpoch, Start: max(arg.Start, sharestate.None), CreateMs: nowMs,
		LeaderEpoch: sharestate.None, LogEpoch: sharestate.None,
	}
	if old != nil && s.Start != sharestate.None { // the later records are delivered again
		s.Exhausted = old.Exhausted.Without(s.Start, math.MaxInt64)
	}
	if len(s.Exhausted) > 0 {
		s.Redriven.From = s.Start
	}
	switch {
	case arg.LeaderEpoch == sharestate.None: // a request without epochs has zeros, and matches no case
		s.LogEpoch = arg.LogEpoch
		s.Floor = arg.Floor
	case arg.LeaderEpoch > 0:
		s.LeaderEpoch = arg.LeaderEpoch
		s.LogEpoch = arg.LogEpoch
		if old != nil { // no operator has seen the counts and chosen to start again
			s.Dead = old.Dead
			s.Unsent = old.Unsent
			s.Losses = old.Losses
			s.Redriven = sharestate.Redriven{Records: old.Redriven.Records, From: min(old.Redriven.From, max(s.Start, 0))}
		}
	}
	return s
}

func (c *Core) write(nowMs int64, key sharestate.Key, e *entry, r request, next *sharestate.State) {
	kind, value := sharestate.Snapshot, []byte(nil)
	if r.is(sharestate.Write) && !e.uncertain && e.updates < c.cfg.UpdatesPerSnapshot {
		update := r.op.State
		update.SnapshotEpoch = next.SnapshotEpoch
		update.Losses = next.Losses
		kind, value = sharestate.Update, sharestate.EncodeValue(sharestate.Update, &update, next.Finished())
		e.updates++
	} else if next != nil {
		if e.state != nil {
			next.SnapshotEpoch = e.state.SnapshotEpoch + 1
		}
		next.WriteMs, e.updates = nowMs, 0
		value = sharestate.EncodeValue(kind, next, next.Finished())
	}
	e.writing = true
	records := []coordinator.KeyValue{{Key: sharestate.EncodeKey(kind, key), Value: value}}
	c.out.Appends = append(c.out.Appends, &coordinator.Append{Records: records, Done: func(nowMs, offset int64, err error) {
		var result sharestate.Result
		if e.writing, e.uncertain = false, err != nil; err != nil {
			result.Err = err
		} else if e.state, c.end = next, max(c.end, offset+1); r.is(sharestate.Claim) {
			result.State = next
		}
		if r.op != nil && err == nil {
			c.records++
		}
		r.done(result)
		c.runWaiting(nowMs, key, e)
		if c.records > c.cfg.PruneRecords+len(c.entries) {
			c.Prune(nowMs)
		}
	}})
}

// Prune writes a snapshot of every key, after which the older records can be deleted.
func (c *Core) Prune(nowMs int64) {
	if c.pruning || c.records <= 0 {
		return
	}
	c.pruning, c.records = true, 0
	below, left := c.end, len(c.entries)+1
	done := func(r sharestate.Result) {
		if r.Err != nil {
			below, c.records = 0, max(c.records, 1)
		}
		if left--; left == 0 {
			c.pruning, c.pruneBelow = false, below
		}
	}
	for _, key := range slices.SortedFunc(maps.Keys(c.entries), sharestate.Key.Compare) {
		c.submit(nowMs, key, request{done: done})
	}
	done(sharestate.Result{})
}
