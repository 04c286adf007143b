package fetcher

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"barnabas/broker/diskspace"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

// core is the state machine of one connection to one leader. It does no I/O: next returns the next
// action, the handle* methods take responses and return log operations (op), and done takes their
// results. Time is passed in; nothing depends on the order of a map.
//
// Each partition is in one of four states:
//
//	truncating  the log may hold what the leader does not have; ask where the
//	            leader's epochs end and truncate, again if need be (KIP-101, KIP-279)
//	locating    the leader does not have the offset: ask for its log end, then for
//	            its log start
//	restarting  the leader has the offset only in remote storage (tiered.go)
//	fetching    records are asked for from offset on
//
// In any state a partition may also be delayed after an error, or paused by its replica.
//
// From IBP 2.7 on there is no truncating before fetching: each fetch says which epoch the
// follower's last record has, and the leader's response says where the logs diverge (KIP-595). A
// response with a diverging epoch only truncates; in particular, it does not move the high
// watermark (H05).
//
// Every response is compared with the leader epoch and offset of its request. A response from an
// earlier epoch is dropped (H04).
type core struct {
	versions
	self    int32
	backoff time.Duration
	parts   map[topicref.TopicPartition]*followedPartition
	turn    int64 // counter for part.turn; a partition that got records moves to the end
	session session
	limits  limits
	pollAt  time.Time // when the paused partitions are next asked whether they may fetch

	// These indexes save each request from walking over all partitions.
	unready partSet                            // partitions that were not ready at their last touch call
	behind  partSet                            // partitions that lagged at their last touch call
	topics  map[topicref.TopicID]followedTopic // topics without an id share the zero id
}

type partSet = map[topicref.TopicPartition]*followedPartition

type followedTopic struct {
	name  string
	parts int
}

// limits are the size and wait limits of a fetch request.
type limits struct {
	maxBytes, partitionMax, minBytes int32
	maxWait                          time.Duration
}

type state int8

const (
	fetching state = iota
	truncating
	locatingEnd
	locatingStart
	restarting
)

// followedPartition is one followed partition.
type followedPartition struct {
	tp                   topicref.TopicPartition
	id                   topicref.TopicID
	handle               follower // used only by the loop in shell.go
	leaderEpoch          int32
	state                state
	offset               int64 // the fetch offset; in state truncating, the fallback truncation offset
	lastEpoch            int32 // leader epoch of the last record before offset; -1: unknown
	logStart             int64
	logEnd               int64
	leaderEnd            int64     // the leader's log end offset, set in state locatingStart
	delayedUntil         time.Time // the partition is left out of requests until then; zero: no delay
	heldByThrottle       bool      // delayed by the throttle
	failures, longDelays int       // consecutive errors, for the backoff
	lag                  int64     // records behind the leader's high watermark in its last response
	resync               bool      // the log's offsets must be read again before the next request
	fetchOrder           int64
	removed              bool        // the core no longer follows it; if it is added again, it gets a new followedPartition
	inSessionChanged     bool        // the partition is in session.changed
	sent                 fetchParams // what the leader has cached, if session.has reports the partition
	sentIn               int64       // the session's generation when sent was set; 0: none

	restart       *restart // set in state restarting
	restartFailed bool     // the last restart failed to read remote storage, which was logged
}

// ready reports whether the partition can be fetched.
func (p *followedPartition) ready() bool {
	return p.state == fetching && p.delayedUntil.IsZero() && !p.resync
}

func newCore(v versions, self int32, backoff time.Duration, l limits) *core {
	return &core{versions: v, self: self, backoff: backoff, limits: l, session: newSession(),
		parts: partSet{}, unready: partSet{}, behind: partSet{}, topics: map[topicref.TopicID]followedTopic{}}
}

// add starts following a partition, or continues in a new leader epoch. Within the same epoch only
// the topic id can change. s holds the log's offsets.
//
// Every new epoch needs the truncation step, even with the same leader: the follower may have
// missed an epoch in between (H03).
func (c *core) add(handle follower, tp topicref.TopicPartition, id topicref.TopicID, epoch int32, s partition.FollowerState) {
	p, known := c.parts[tp]
	if known {
		c.countTopic(p, -1)
	} else {
		p = &followedPartition{tp: tp}
		c.parts[tp] = p
	}
	p.id = id
	c.countTopic(p, 1)
	if known && p.leaderEpoch == epoch {
		c.markChanged(p)
		return
	}
	p.handle, p.leaderEpoch = handle, epoch
	p.delayedUntil, p.failures, p.longDelays = time.Time{}, 0, 0
	c.start(p, s)
	c.moveToEnd(p)
}

// start sets a partition's initial state from its log's offsets.
func (c *core) start(p *followedPartition, s partition.FollowerState) {
	p.resync, p.restart = false, nil
	p.logStart, p.logEnd = s.Start, s.End
	p.lastEpoch = -1
	if c.truncateOnFetch && s.LatestEpoch >= 0 {
		p.state, p.offset, p.lastEpoch = fetching, s.End, s.LatestEpoch
	} else {
		p.state, p.offset = truncating, s.HighWatermark
		if s.LatestEpoch >= 0 {
			p.lastEpoch = s.LatestEpoch
		}
	}
	c.markChanged(p)
}

// remove stops following a partition.
func (c *core) remove(tp topicref.TopicPartition) {
	if p := c.parts[tp]; p != nil {
		p.removed = true
		delete(c.parts, tp)
		delete(c.unready, tp)
		delete(c.behind, tp)
		c.countTopic(p, -1)
		c.session.forget(p)
	}
}

// markChanged marks a partition as possibly changed, so that the next incremental fetch checks it.
// It must be called whenever the partition's readiness or lag changes.
func (c *core) markChanged(p *followedPartition) {
	setMembership(c.unready, p, !p.ready())
	setMembership(c.behind, p, p.lag > 0)
	c.session.markChanged(p)
}

func setMembership(set partSet, p *followedPartition, member bool) {
	if member {
		set[p.tp] = p
	} else {
		delete(set, p.tp)
	}
}

// countTopic adds n to the number of followed partitions that have p's topic id.
func (c *core) countTopic(p *followedPartition, n int) {
	if parts := c.topics[p.id].parts + n; parts > 0 {
		c.topics[p.id] = followedTopic{p.tp.Topic, parts}
	} else {
		delete(c.topics, p.id)
	}
}

func (c *core) moveToEnd(p *followedPartition) {
	c.turn++
	p.fetchOrder = c.turn
}

// maxBackoffDoublings is the maximum number of times that a delay doubles on consecutive errors.
const maxBackoffDoublings = 6

// fullDiskDoublings limits the delay while the disk is full. Each fetch is wasted then, but it brings
// the log start offset, and the first after the disk is freed must come soon.
const fullDiskDoublings = 2

// delay keeps a partition out of requests for a while, after a request failed or the leader
// returned an error for the partition. The first delay is short, because acks=all producers wait
// meanwhile, and often the leader has merely received its LeaderAndIsr request just after the
// follower. No delay exceeds the fetch backoff, because a follower that keeps waiting after an
// outage drops out of the ISR needlessly.
func (c *core) delay(now time.Time, p *followedPartition) {
	c.delayFor(now, p, c.backoff>>max(maxBackoffDoublings-p.failures, 0))
	p.failures++
}

// delayLong delays a partition after an error that a retry is unlikely to fix. The delay starts at
// the fetch backoff and doubles each time, up to a minute.
func (c *core) delayLong(now time.Time, p *followedPartition) {
	c.delayFor(now, p, min(c.backoff<<min(p.longDelays, maxBackoffDoublings), max(time.Minute, c.backoff)))
	p.longDelays++
}

// pausePoll is how often a paused partition is asked whether it may fetch. That takes no lock of its log.
const pausePoll = 100 * time.Millisecond

// pause keeps a partition out of requests until its replica returns offsets again. All paused partitions are
// asked together, so that thousands of them wake the fetcher no more often than one. The session forgets the
// partition, since the leader must respond for it again even at the same offset.
func (c *core) pause(now time.Time, p *followedPartition) {
	if !now.Before(c.pollAt) || c.pollAt.Sub(now) > pausePoll {
		c.pollAt = now.Add(min(c.backoff, pausePoll))
	}
	p.resync = true
	c.session.forget(p)
	c.delayFor(now, p, c.pollAt.Sub(now))
}

func (c *core) delayFor(now time.Time, p *followedPartition, wait time.Duration) {
	p.delayedUntil, p.heldByThrottle = now.Add(wait), false
	c.moveToEnd(p)
	c.markChanged(p)
}

// delayThrottled leaves lagging throttled partitions out of requests until the given time. That
// does not count as a failure. A partition that has caught up is not held back.
func (c *core) delayThrottled(until time.Time, throttled func(*followedPartition) bool) {
	for _, p := range c.behind {
		if p.ready() && throttled(p) {
			p.delayedUntil, p.heldByThrottle = until, true
			c.markChanged(p)
		}
	}
}

// shortenThrottleDelays makes the throttle's delays end no later than until, and ends them at once
// for partitions that are no longer throttled. It reports whether any partition is still delayed.
func (c *core) shortenThrottleDelays(now, until time.Time, throttled func(*followedPartition) bool) (holding bool) {
	for _, p := range c.unready {
		switch {
		case !p.heldByThrottle || !p.delayedUntil.After(now):
		case !throttled(p):
			p.delayedUntil = now
		default:
			holding = true
			if p.delayedUntil.After(until) {
				p.delayedUntil = until
			}
		}
	}
	return holding
}

// inFetchOrder returns the partitions of a set for which want is true, in the order in which they
// are to be fetched.
func inFetchOrder(set partSet, want func(*followedPartition) bool) []*followedPartition {
	var ps []*followedPartition
	for _, p := range set {
		if want(p) {
			ps = append(ps, p)
		}
	}
	slices.SortFunc(ps, func(a, b *followedPartition) int { return cmp.Compare(a.fetchOrder, b.fetchOrder) })
	return ps
}

// action is what the loop does next. Exactly one kind of action is set.
type action struct {
	resync   []*followedPartition // read these logs' offsets and call start
	truncate []op                 // truncate these logs without a request
	epochs   []*followedPartition // send OffsetForLeaderEpoch for these
	locate   []*followedPartition // send ListOffsets for these
	latest   bool                 // with locate: ask for the log end offset instead of the log start
	restarts []*restart           // send the request for these restarts' next step
	load     []*restart           // download the state for these from remote storage
	fetch    *fetchRequest        // send this Fetch request
	sleep    *time.Duration       // sleep this long, or until woken; negative: no time limit
}

// next returns the action to take at now.
func (c *core) next(now time.Time) action {
	var soonest time.Time
	var resync, truncateLocally, needEpochs, ends, starts bool
	step := awaitState
	for _, p := range c.unready {
		if !p.delayedUntil.IsZero() {
			if now.Before(p.delayedUntil) {
				if soonest.IsZero() || p.delayedUntil.Before(soonest) {
					soonest = p.delayedUntil
				}
				continue
			}
			p.delayedUntil = time.Time{}
			c.markChanged(p)
		}
		switch {
		case p.resync:
			resync = true
		case p.state == truncating && c.epochLookup && p.lastEpoch >= 0:
			needEpochs = true
		case p.state == truncating:
			truncateLocally = true
		case p.state == locatingEnd:
			ends = true
		case p.state == locatingStart:
			starts = true
		case p.state == restarting:
			step = min(step, p.restart.step)
		}
	}
	is := func(s state) func(*followedPartition) bool {
		return func(p *followedPartition) bool { return p.state == s && p.delayedUntil.IsZero() && !p.resync }
	}
	switch {
	case resync:
		return action{resync: inFetchOrder(c.unready, func(p *followedPartition) bool { return p.resync && p.delayedUntil.IsZero() })}
	case truncateLocally:
		var ops []op
		for _, p := range inFetchOrder(c.unready, is(truncating)) {
			if !c.epochLookup || p.lastEpoch < 0 {
				ops = append(ops, op{part: p, epoch: p.leaderEpoch, kind: truncateAt, offset: p.offset, finished: true})
			}
		}
		return action{truncate: ops}
	case needEpochs:
		return action{epochs: inFetchOrder(c.unready, is(truncating))}
	case ends:
		return action{locate: inFetchOrder(c.unready, is(locatingEnd)), latest: true}
	case starts:
		return action{locate: inFetchOrder(c.unready, is(locatingStart))}
	case step < awaitState:
		return c.restartAction(step)
	}
	return c.fetchOrSleep(now, soonest)
}

// fetchOrSleep returns the action when no partition needs truncation or an offset lookup. soonest
// is when the first delay ends, if any.
func (c *core) fetchOrSleep(now, soonest time.Time) action {
	if req := c.buildFetch(); req != nil {
		return action{fetch: req}
	}
	sleep := time.Duration(-1)
	if !soonest.IsZero() {
		sleep = soonest.Sub(now)
	}
	return action{sleep: &sleep}
}

// opKind is what an op does to a log.
type opKind int8

const (
	appendRecords     opKind = iota
	truncateAt               // truncate to op.offset
	truncateByEpoch          // truncate to where epoch op.leaderFound ends in both logs
	truncateFully            // remove everything and restart at offset
	restartFromRemote        // like truncateFully, but with the state in op.remote
)

// op is one operation on one follower's log.
type op struct {
	part   *followedPartition
	epoch  int32 // the leader epoch that the operation is valid for
	kind   opKind
	offset int64 // the fetch offset for appendRecords; otherwise the offset to truncate to

	fetched  partition.Fetched // the records to append, for appendRecords
	finished bool              // for truncateAt: fetching may begin after this truncation

	epochFromLeader int32 // for truncateByEpoch: the epoch in the leader's response
	leaderEnd       int64

	remote *partition.RemoteStart
}

// isCurrent reports whether the op's partition is still followed in the op's leader epoch.
func (o *op) isCurrent() bool { return !o.part.removed && o.part.leaderEpoch == o.epoch }

// recordOpResult records the result of an op. s holds the log's new offsets.
func (c *core) recordOpResult(now time.Time, o *op, s partition.FollowerState, finished bool, err error) {
	if !o.isCurrent() {
		return
	}
	p := o.part
	if errors.Is(err, partition.ErrPaused) {
		c.pause(now, p)
		return
	}
	if err != nil {
		p.resync = true
		if errors.Is(err, diskspace.ErrFull) {
			p.longDelays = min(p.longDelays, fullDiskDoublings)
		}
		c.delayLong(now, p)
		return
	}
	p.failures, p.longDelays = 0, 0
	p.logStart, p.logEnd = s.Start, s.End
	if o.kind == appendRecords {
		p.lag = max(0, p.lag-(s.End-p.offset))
		if s.End != p.offset {
			p.offset, p.lastEpoch = s.End, s.LatestEpoch
			c.moveToEnd(p)
		}
		// If the response had no records, lastEpoch must keep its value (H08).
		c.markChanged(p)
		return
	}
	if o.kind == restartFromRemote {
		p.lag = max(0, p.lag-(s.End-p.offset))
	}
	p.offset, p.lastEpoch = s.End, s.LatestEpoch
	p.state = truncating
	if finished || c.truncateOnFetch {
		p.state = fetching
	}
	c.markChanged(p)
}

// truncationOffset decides where to truncate a follower's log, from the leader's end offset for an
// epoch (KIP-101, KIP-279, H02) and the follower's own end offset for the epoch that the leader
// found. finished means that the logs agree below the offset; otherwise the request is repeated
// with the new latest epoch.
//
//   - the leader found no epoch: fallback, the high watermark
//   - the leader's response version has no epoch: the leader's offset
//   - the follower has the found epoch: the smaller of both end offsets
//   - the follower has only an older epoch: the end of that epoch, then repeat
//   - the follower has no epoch that old: the leader's offset
func truncationOffset(leaderFound int32, leaderEnd int64, ownFound int32, ownEnd, logEnd, fallback int64) (offset int64, finished bool) {
	switch {
	case leaderEnd < 0:
		return fallback, true
	case leaderFound < 0, ownFound < 0:
		return min(leaderEnd, logEnd), true
	case ownFound != leaderFound:
		return min(ownEnd, logEnd), false
	}
	return min(ownEnd, leaderEnd, logEnd), true
}
