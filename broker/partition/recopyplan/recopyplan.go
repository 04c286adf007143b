// Package recopyplan decides, without I/O, which recopies of a log directory use its disk space.
//
// A recopy writes a new copy of a compacted log beside the old one, which may have the only good copy of a
// record. So recopies need space that the broker's other topics must not lack:
//
//   - Together they plan with half of the spare space. Only a recopy that runs alone may take all of it.
//   - When space gets short, the leftovers of earlier recopies go first, and then all copies but one.
//   - The last one gives up its old log if that is safe and helps. Otherwise it is abandoned for a while.
//
// The size of a copy is unknown until it is complete. The old log's size serves for planning, but only a
// write that does not fit is a reason to give up the old log.
package recopyplan

import (
	"cmp"
	"slices"
	"time"
)

// Phase is how far a recopy is.
type Phase int8

// The phases.
const (
	Waiting   Phase = iota // there is no copy
	Copying                // the copy is unfinished
	Refilling              // the old log was given up, and the replica fetches into its emptied log
	Complete               // the copy waits for its sync
	Prepared               // the copy is durable, and may be renamed
	Replaced               // the copy is the log, but the checkpoints have the old log's offsets
)

// Leader is what the leader's last response has said about its log.
type Leader int8

// The reports.
const (
	Unheard Leader = iota // no response yet
	Silent                // no report, as from Kafka
	Damaged
	Intact
)

// Recopy is the state of one recopy.
type Recopy struct {
	Phase Phase
	// Urgent is set if the partition is below min.insync.replicas, or its writes wait for this replica.
	Urgent   bool
	OldBytes int64 // the size of the old log
	Bytes    int64 // what has been fetched
	Refused  int64 // the size of the append that did not fit; nothing is fetched until that is decided
	Leader   Leader
	// Blocked is set for a waiting recopy that lacks disk space, also without any other recopy.
	Blocked bool

	advanced time.Time // when it began, or last got records
	setbacks int       // how often its copy was deleted
	alone    bool      // space got short beside other copies, so it waits for them
	retryAt  time.Time // it does not begin before this time, unless the spare space reaches retrySpare
	// retrySpare is not 0 after it was abandoned for lack of space. Without a retryAt, only space helps.
	retrySpare int64
}

const (
	// A copy without new records for this long no longer keeps others waiting. Each setback doubles the
	// time, so that two slow copies cannot displace each other forever.
	stalledAfter = 30 * time.Second
	// Some file systems report the space of deleted files only seconds later.
	settleTime   = 5 * time.Second
	smallestCopy = 64 << 10 // files take whole blocks
	maxDoublings = 6
)

func (r *Recopy) doubled(d time.Duration) time.Duration { return d << min(r.setbacks, maxDoublings) }

func (r *Recopy) stalled(now time.Time) bool { return now.Sub(r.advanced) >= r.doubled(stalledAfter) }

// remaining estimates what the recopy has yet to write.
func (r *Recopy) remaining() int64 { return max(r.OldBytes-r.Bytes, 0) + smallestCopy }

// Begin records that an empty copy exists.
func (r *Recopy) Begin(now time.Time) {
	r.Phase, r.Leader, r.Blocked = Copying, Unheard, false
	r.advanced, r.retryAt, r.retrySpare = now, time.Time{}, 0
}

// Fetched records a response of the leader, after which the copy has the given size.
func (r *Recopy) Fetched(now time.Time, leader Leader, bytes int64) {
	if bytes != r.Bytes {
		r.advanced = now
	}
	r.Leader, r.Bytes = leader, bytes
}

// Fail records that the copy was deleted after an error.
func (r *Recopy) Fail(now time.Time) {
	r.retryAt = now.Add(r.doubled(time.Second))
	r.restart()
}

// Yield records that the copy was deleted in favour of another.
func (r *Recopy) Yield() {
	r.alone = true
	r.restart()
}

// Abandon records that the last copy was deleted, although spare bytes were left beside it.
func (r *Recopy) Abandon(now time.Time, spare int64) {
	r.retrySpare = max(spare+r.Bytes, 0) + max(r.Bytes/4, r.Refused, smallestCopy)
	if r.Leader != Silent { // a leader does not tell a waiting replica that it has been repaired
		r.retryAt = now.Add(r.doubled(time.Minute))
	}
	r.Blocked = true
	r.Yield()
}

// GiveUp records that both the copy and the old log were deleted.
func (r *Recopy) GiveUp(now time.Time) {
	r.Phase, r.Bytes, r.Refused, r.advanced = Refilling, 0, 0, now
}

// NewLeaderEpoch ends the wait of a recopy that was abandoned. The leader may have restarted, so its last
// report no longer counts.
func (r *Recopy) NewLeaderEpoch() {
	r.Leader, r.Refused = Unheard, 0
	r.retryAt, r.retrySpare = time.Time{}, 0
}

// Fetches reports whether the replica may fetch.
func (r *Recopy) Fetches() bool { return r.Phase == Copying && r.Refused == 0 || r.Phase == Refilling }

func (r *Recopy) restart() {
	r.Phase, r.Bytes, r.Refused = Waiting, 0, 0
	r.setbacks++
}

func (r *Recopy) mayBegin(now time.Time, spare int64) bool {
	if r.retrySpare == 0 {
		return !now.Before(r.retryAt)
	}
	return spare >= r.retrySpare || !r.retryAt.IsZero() && !now.Before(r.retryAt)
}

// Disk is the state of a log directory.
type Disk struct {
	Spare     int64     // what may be written without coming near a refusal of writes; may be negative
	Full      bool      // it refuses writes
	Leftovers int64     // the bytes of replaced logs and deleted copies that are still there
	Freed     time.Time // when leftovers were last removed
}

// Action is what happens to a recopy.
type Action int8

// The actions. The caller performs one, and then calls the method of Recopy with the same name, if any.
const (
	Begin   Action = iota
	Resume         // let it fetch the refused records again
	Block          // it cannot begin, because the disk is full
	Unblock        // it now waits only for other recopies
	Yield
	Abandon
	GiveUp
)

// Step is an action on the recopy with an index.
type Step struct {
	Index  int
	Action Action
}

// Plan is what to do now. After RemoveLeftovers, the caller measures the disk and decides again.
type Plan struct {
	RemoveLeftovers bool
	Steps           []Step
}

func (p *Plan) add(i int, a Action) { p.Steps = append(p.Steps, Step{i, a}) }

// Decide plans for the recopies of one log directory, which are in the order of their creation.
func Decide(now time.Time, disk Disk, recopies []Recopy) Plan {
	short := disk.Full || disk.Spare < 0 || slices.ContainsFunc(recopies, func(r Recopy) bool { return r.Refused > disk.Spare })
	switch {
	case disk.Leftovers > 0 && (short || slices.ContainsFunc(recopies, func(r Recopy) bool { return r.Blocked })):
		return Plan{RemoveLeftovers: true}
	case short && slices.ContainsFunc(recopies, func(r Recopy) bool { return r.Phase == Copying }):
		return makeSpace(now, disk, recopies)
	}
	return admit(now, disk, recopies)
}

func indexesIn(phase Phase, recopies []Recopy) (indexes []int) {
	for i := range recopies {
		if recopies[i].Phase == phase {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// trueFirst orders true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// makeSpace deletes all unfinished copies but one, and then decides about that one.
func makeSpace(now time.Time, disk Disk, recopies []Recopy) (p Plan) {
	unfinished := indexesIn(Copying, recopies)
	slices.SortStableFunc(unfinished, func(i, j int) int {
		a, b := &recopies[i], &recopies[j]
		return cmp.Or(trueFirst(!a.stalled(now), !b.stalled(now)), trueFirst(a.Urgent, b.Urgent), cmp.Compare(b.Bytes, a.Bytes))
	})
	for _, i := range unfinished[1:] {
		p.add(i, Yield)
	}
	replacing := slices.ContainsFunc(recopies, func(r Recopy) bool { return r.Phase == Complete || r.Phase == Prepared })
	settling := !disk.Full && now.Sub(disk.Freed) < settleTime
	if len(unfinished) > 1 || replacing || settling {
		return p // more space is about to be free
	}
	last := &recopies[unfinished[0]]
	doesNotFit := last.Refused > 0 && last.Refused > disk.Spare
	helps := disk.Spare+last.Bytes+last.OldBytes > 0
	switch {
	case doesNotFit && last.Leader == Intact && helps:
		p.add(unfinished[0], GiveUp)
	case doesNotFit, disk.Full, last.stalled(now):
		p.add(unfinished[0], Abandon)
	}
	return p
}

// admit lets copies go on and begin, the urgent ones first.
func admit(now time.Time, disk Disk, recopies []Recopy) (p Plan) {
	var held, planned int64
	var running, urgentRunning bool
	for i := range recopies {
		r := &recopies[i]
		if r.Refused > 0 {
			p.add(i, Resume)
		}
		fetches := r.Phase == Copying || r.Phase == Refilling
		if r.Phase == Waiting || r.Phase == Replaced || fetches && r.stalled(now) {
			continue
		}
		running, urgentRunning = true, urgentRunning || r.Urgent
		if fetches {
			planned += r.remaining()
		}
		if r.Phase != Refilling {
			held += r.Bytes
		}
	}
	// Halved one by one, since the spare space of a disk of unknown size is the largest integer.
	budget := disk.Spare/2 - held/2 - disk.Leftovers/2 - planned
	waiting := indexesIn(Waiting, recopies)
	slices.SortStableFunc(waiting, func(i, j int) int { return trueFirst(recopies[i].Urgent, recopies[j].Urgent) })
	urgentWaits := false
	for _, i := range waiting {
		r := &recopies[i]
		first := !running || r.Urgent && !urgentRunning
		fits := r.remaining() <= budget && !r.alone
		switch {
		case disk.Full:
			if !r.Blocked {
				p.add(i, Block)
			}
		case !r.mayBegin(now, disk.Spare):
		case r.remaining() > budget && disk.Leftovers > 0:
			return Plan{RemoveLeftovers: true}
		case first || fits && (r.Urgent || !urgentWaits):
			p.add(i, Begin)
			running, urgentRunning = true, urgentRunning || r.Urgent
			budget -= r.remaining()
		default:
			urgentWaits = urgentWaits || r.Urgent
			if r.Blocked {
				p.add(i, Unblock)
			}
		}
	}
	return p
}
