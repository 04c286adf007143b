package liveness

import (
	"slices"
	"time"
)

// Writes is the progress of one kind of work in a log directory: writes, syncs, reads, or the
// controller requests that its replicas depend on.
type Writes struct {
	Dir      string
	Pending  int
	Finished uint64 // only its changes matter
	Round    uint64 // changes unless an old write is still pending
	// Patience multiplies the timeout for this kind.
	Patience int
	// MayBeSlow is for work that takes seconds on a healthy broker too, such as cold reads. It is a
	// stall only if Round stands still for Patience timeouts.
	MayBeSlow bool
}

const (
	// A write is allowed this part of the timeout.
	writesPerTimeout = 3
	// More pending writes than this are a queue, and a disk that works it off is only overloaded.
	mostPending = 8
	// One write may take this many timeouts while others finish.
	longestWrite = 3
	// A failing disk is fast now and then. So a stall ends only after a timeout without slow
	// writes, and each stall within stallMemory timeouts of the last doubles that, up to
	// longestHold.
	longestHold = 16
	stallMemory = 100
)

// disk finds a directory stalled when its writes have, on average, taken more than their allowance
// for a whole timeout. That covers a disk that hangs and one that takes seconds for each write.
// A single file that hangs takes longer to notice.
type disk struct {
	Writes
	excess  time.Duration // the time spent in writes, less the allowance of those that finished
	slowFor time.Duration // with writes pending, since excess was last 0
	oldest  time.Duration // how long the oldest write has been pending, at least
	wellFor time.Duration // since it was last slow
	hold    time.Duration
	stalled bool
	slowing bool // it is slow enough for a stall, or will be in a third of the timeout
}

func (d *disk) observe(now Writes, passed, timeout time.Duration) {
	left := d.timeLeft(now, passed, timeout*time.Duration(now.Patience))
	d.slowing = left <= timeout/noticesPerTimeout
	if left > 0 {
		d.wellFor += passed
		d.stalled = d.stalled && d.wellFor < d.hold
		return
	}
	if d.wellFor > stallMemory*timeout {
		d.hold = 0
	}
	if !d.stalled {
		d.hold = min(max(2*d.hold, timeout), longestHold*timeout)
	}
	d.stalled, d.wellFor = true, 0
}

// timeLeft returns how much longer the disk has to be slow for a stall.
func (d *disk) timeLeft(now Writes, passed, timeout time.Duration) time.Duration {
	allowance, pending := timeout/writesPerTimeout, time.Duration(min(d.Pending, mostPending))
	if pending > 0 {
		// The limit lets a few fast writes, or an idle timeout, end a long stall.
		d.excess = min(d.excess+pending*passed, timeout+pending*allowance)
		d.slowFor += passed
	} else {
		d.excess -= passed
	}
	finished := time.Duration(min(now.Finished-d.Finished, 100*mostPending))
	d.excess -= finished * allowance
	if d.excess <= 0 {
		d.excess, d.slowFor = 0, 0
	}
	d.oldest += passed
	if now.Pending == 0 || now.Round != d.Round {
		d.oldest = 0
	}
	d.Writes = now
	if now.MayBeSlow {
		return timeout - d.oldest
	}
	return min(timeout-d.slowFor, longestWrite*timeout-d.oldest)
}

// disks are all that one broker watches. When most brokers stall together, their shared storage is
// at fault and elections would not help. Their reports never come and go at the same moment, so a
// broker gives notice of a stall before it reports one, and remembers that its stall was shared.
type disks struct {
	all []disk
	// sharedFor is how much longer a disk has to hang, after the other brokers have recovered, before
	// that is this broker's own fault.
	sharedFor time.Duration
}

func (ds *disks) observe(writes []Writes, passed, timeout time.Duration, mostStalled bool) {
	if ds.all == nil {
		ds.all = make([]disk, len(writes))
	}
	for i, now := range writes {
		ds.all[i].observe(now, passed, timeout)
	}
	switch {
	case !slices.ContainsFunc(ds.all, func(d disk) bool { return d.stalled || d.slowing }):
		ds.sharedFor = 0
	case mostStalled:
		ds.sharedFor = timeout
	case slices.ContainsFunc(ds.all, func(d disk) bool { return d.slowing && d.Pending > 0 }):
		ds.sharedFor -= passed
	}
}

func (ds *disks) report(r *Report) {
	for _, d := range ds.all {
		if d.stalled && !slices.Contains(r.Stalled, d.Dir) {
			r.Stalled = append(r.Stalled, d.Dir)
		}
	}
	r.Stalling = len(r.Stalled) == 0 && slices.ContainsFunc(ds.all, func(d disk) bool { return d.slowing })
	r.StallShared = len(r.Stalled) > 0 && ds.sharedFor > 0
}

// mostStalled tells whether more than half of the brokers with replicas are among ids and report a
// stall or give notice of one.
func (rs Reports) mostStalled(ids []int32) bool {
	stalled := where(ids, func(id int32) bool { return len(rs[id].Stalled) > 0 || rs[id].Stalling })
	return 2*len(stalled) > len(where(rs.ids(), func(id int32) bool { return !rs[id].Empty }))
}
