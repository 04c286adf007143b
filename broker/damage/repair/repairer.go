package repair

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// Config is what a Repairer needs.
type Config struct {
	BrokerID int32
	Logs     *commitlog.Manager
	Dir      string // only the logs of this log directory are repaired; "" for all
	// Replicas returns a partition's assignment; nil while the metadata does not have it.
	Replicas func(topicref.TopicPartition) []int32
	// HandOver is called for a log whose damage another replica may not have.
	HandOver func(*commitlog.Log)
	Log      *logrus.Entry
}

const (
	// The pause after an attempt that left work doubles from firstPause to lastPause.
	firstPause = 100 * time.Millisecond
	lastPause  = 10 * time.Second

	// So many attempts do not conclude that there is no copy: a replica that is containing damage of
	// its own fails more offsets than it lacks.
	inconclusiveAttempts = 3

	// A copy above a replica's high watermark counts for so long. That replica may be unable to fetch,
	// and idempotent producers can be waiting for the repair.
	withheldWait = 30 * time.Second

	// An unconfirmed finding waits so many attempts, about 6 s, for replicas that do not respond.
	patientAttempts = 6

	// A replica that did not respond in time is left out for so long, so that it does not hold up
	// the repair of each log in turn.
	requestTimeout = 5 * time.Second
	timeoutPause   = 3 * requestTimeout

	// A repair's Fetch counts against consumer quotas. A replica counts as silent if it throttles
	// for longer or more often in a row, as it does when one batch exceeds the quota.
	longestThrottle = time.Minute
	mostThrottles   = 12
)

// Repairer has no goroutine, clock or connection: its owner carries its requests and tells it the
// time, so that a simulation can drive it too.
type Repairer struct {
	cfg      Config
	waiting  map[*commitlog.Log]*schedule
	timedOut map[int32]time.Time
	attempt  *attempt // nil between two logs
	comparer comparer // has the time that attempts leave
}

// schedule is when a log is tried again.
type schedule struct {
	due       time.Time
	attempts  int
	damage    []commitlog.Damage // after the last attempt
	lastErr   string             // logged once
	copy      *replacement
	notWhole  []int32   // the replicas from which a copy has failed, the latest last
	copyAfter time.Time // no second copy from one of those begins earlier

	withheldSince time.Time // of the last attempt
}

// attempt is one pass over a log's ranges.
type attempt struct {
	log    *commitlog.Log
	number int
	began  time.Time
	others int

	unasked []int32 // for their log start offset
	starts  []int64
	ends    map[int32]int64
	pending *int64 // the start offset of unasked[0], while its end offset is requested
	settled bool   // the start offsets have been acted on

	search search
	refill *commitlog.Refill
	next   int64 // the segments below this offset are done

	// withheldSince is the time from which each attempt has found a copy only above a high watermark.
	withheldSince time.Time

	fetched bool // the copy of a compacted log has grown
	throttle
}

func (a *attempt) fetch(offset int64, probe bool) kmsg.Request {
	if probe {
		return fetchRequest(a.log, offset, 1)
	}
	return fetchRequest(a.log, offset, a.maxBytes())
}

func pauseAfter(attempts int) time.Duration { return min(firstPause<<min(attempts, 10), lastPause) }

// New returns a Repairer.
func New(cfg Config) *Repairer {
	return &Repairer{cfg: cfg, waiting: map[*commitlog.Log]*schedule{}, timedOut: map[int32]time.Time{}}
}

// Next does what needs no other replica, and returns a request with the highest version to use.
// Without a request there is nothing to do for sleep or, if that is negative, until the logs
// signal. It must not be called while a request is out.
func (r *Repairer) Next(now time.Time) (broker int32, req kmsg.Request, sleep time.Duration) {
	for {
		if r.attempt == nil {
			sleep = r.begin(now)
		}
		if r.attempt == nil {
			broker, req, pause := r.stepComparison(now)
			if sleep < 0 || 0 <= pause && pause < sleep {
				sleep = pause
			}
			return broker, req, sleep
		}
		sleep = r.attempt.resumeAt.Sub(now)
		if sleep > 0 {
			r.contain(now) // the damage of other logs does not wait for the throttle
			return 0, nil, sleep
		}
		broker, req, err := r.step(now)
		if req != nil {
			return broker, req, 0
		}
		r.end(now, err)
	}
}

func (r *Repairer) isElsewhere(l *commitlog.Log) bool { return r.cfg.Dir != "" && !l.IsIn(r.cfg.Dir) }

// contain contains the damage of all logs but the attempt's, and returns the one that is due
// longest.
func (r *Repairer) contain(now time.Time) (next *commitlog.Log) {
	logs := slices.DeleteFunc(r.cfg.Logs.ToRepair(), r.isElsewhere)
	known := r.waiting
	r.waiting = make(map[*commitlog.Log]*schedule, len(logs))
	if a := r.attempt; a != nil {
		r.waiting[a.log] = known[a.log]
		logs = slices.DeleteFunc(slices.Clone(logs), func(l *commitlog.Log) bool { return l == a.log })
	}
	for _, l := range logs {
		s := cmp.Or(known[l], &schedule{})
		r.waiting[l] = s
		// Containing needs no other replica, so it does not wait for a long pause to end.
		if s.lastErr == "" || !now.Before(s.due) {
			r.note(l, l.Contain())
		}
		if damage := l.Damage(); len(damage) > len(s.damage) {
			*s = schedule{damage: damage, copy: s.copy, notWhole: s.notWhole, copyAfter: s.copyAfter}
		}
		if slices.ContainsFunc(s.damage, func(d commitlog.Damage) bool { return !d.NoCopy }) {
			r.cfg.HandOver(l)
		}
		if next == nil || s.due.Before(r.waiting[next].due) {
			next = l
		}
	}
	for l, s := range known {
		if r.waiting[l] == nil {
			s.dropCopy()
		}
	}
	return next
}

// begin begins an attempt on the log that is due longest.
func (r *Repairer) begin(now time.Time) (sleep time.Duration) {
	next := r.contain(now)
	if next == nil {
		return -1
	}
	s := r.waiting[next]
	if now.Before(s.due) {
		return s.due.Sub(now)
	}
	replicas := r.cfg.Replicas(next.TP())
	if replicas == nil {
		s.due = now.Add(firstPause)
		return 0
	}
	a := &attempt{log: next, number: s.attempts, began: now, ends: map[int32]int64{}}
	// The replicas from which no copy has failed are asked first.
	rank := func(id int32) int { return slices.Index(s.notWhole, id) }
	for _, id := range slices.SortedStableFunc(slices.Values(replicas), func(a, b int32) int { return cmp.Compare(rank(a), rank(b)) }) {
		switch {
		case id == r.cfg.BrokerID:
			continue
		case now.Before(r.timedOut[id]):
			a.search.silent++
		default:
			a.unasked = append(a.unasked, id)
		}
		a.others++
	}
	r.attempt = a
	return 0
}

func (r *Repairer) note(l *commitlog.Log, err error) {
	s := r.waiting[l]
	if err == nil || commitlog.IsInterrupted(err) || l.Err() != nil || err.Error() == s.lastErr {
		return
	}
	s.lastErr = err.Error()
	r.cfg.Log.WithField("partition", l.TP().String()).WithError(err).Warn("Cannot repair the log yet; retrying")
}

func (r *Repairer) end(now time.Time, err error) {
	a := r.attempt
	r.attempt = nil
	if a.refill != nil {
		a.refill.Close()
	}
	r.note(a.log, err)
	s := r.waiting[a.log]
	if !a.log.NeedsRepair() {
		s.dropCopy()
		delete(r.waiting, a.log)
		return
	}
	s.due, s.damage, s.withheldSince = now.Add(pauseAfter(s.attempts)), a.log.Damage(), a.withheldSince
	s.attempts++
}

// step returns the attempt's next request; none when the attempt is over.
func (r *Repairer) step(now time.Time) (int32, kmsg.Request, error) {
	a := r.attempt
	if r.waiting[a.log].copy != nil {
		return r.stepCopy(now)
	}
	if _, listed := a.log.FirstListed(); !listed && a.refill == nil {
		return 0, nil, nil
	}
	if len(a.unasked) > 0 {
		return a.unasked[0], a.boundsRequest(), nil
	}
	if !a.settled {
		a.settled = true
		if err := a.settleStart(); err != nil {
			return 0, nil, err
		}
	}
	for {
		if a.refill == nil {
			var err error
			a.refill, err = a.log.BeginRefill(a.next)
			if a.refill == nil {
				return 0, nil, err
			}
			a.search.want(0, 0)
		}
		from, to, more := a.refill.Wanted()
		if !more {
			if err := a.refill.Commit(); err != nil {
				return 0, nil, err
			}
			a.refill.Close()
			a.next, a.refill = a.refill.End(), nil
			continue
		}
		if from != a.search.from || to != a.search.to {
			a.search.want(from, to)
		}
		replica, offset, done := a.search.next()
		switch {
		case done == nil:
			return replica, a.fetch(offset, a.search.probing()), nil
		case done.sameGap && a.refill.SameGap(done.upTo):
		case a.others > 0 && a.number < patientAttempts && a.refill.Postpone():
		default:
			if err := a.leave(done.upTo, r.waiting[a.log]); err != nil {
				return 0, nil, err
			}
		}
	}
}

// leave handles the wanted offsets below upTo, which no replica has returned.
func (a *attempt) leave(upTo int64, s *schedule) error {
	noCopy := a.others == 0 || a.search.silent == 0 && a.number >= inconclusiveAttempts
	if noCopy && a.search.withheld {
		a.withheldSince = cmp.Or(s.withheldSince, a.began)
		if a.began.Sub(a.withheldSince) < withheldWait && a.refill.AwaitCopy(upTo) {
			return nil
		}
	}
	if noCopy {
		if restored, err := a.refill.RestoreEpoch(); restored || err != nil {
			return err
		}
	}
	a.refill.Leave(upTo, noCopy)
	return nil
}

// Respond brings the response to the last request, or the reason why there is none.
func (r *Repairer) Respond(now time.Time, resp kmsg.Response, err error) {
	a := r.attempt
	if a == nil {
		r.respondToComparison(now, resp, err)
		return
	}
	if r.waiting[a.log].copy != nil {
		if got, err := fetchedOf(resp, err); !a.waitsOut(now, err) {
			if goesOn, err := r.respondToCopy(now, got.RecordBatches, err); !goesOn {
				r.end(now, err)
			}
		}
		return
	}
	if len(a.unasked) > 0 {
		replica := a.unasked[0]
		if offset, err := offsetOf(resp, err); err == nil {
			a.addBound(offset)
		} else {
			a.unasked, a.pending = a.unasked[1:], nil
			a.search.silent++
			r.noteSilent(now, replica, err)
		}
		return
	}
	replica := a.search.replicas[0]
	got, err := fetchedOf(resp, err)
	if a.waitsOut(now, err) {
		return
	}
	if isAboveHighWatermark(got, err) && a.ends[replica] >= a.search.to {
		a.search.withheld = true
	}
	switch {
	case lacksOffset(err):
		a.search.lacks()
	case err != nil:
		a.search.isSilent()
		r.noteSilent(now, replica, err)
	case a.search.probing() && holds(got.RecordBatches, a.search.probe, a.log.Config().CleanupCompact):
		a.search.found()
	case a.search.probing():
		a.search.lacks()
	default:
		var gapEnd int64
		if a.refill.NeedsReplacement(got.RecordBatches) {
			err = r.beginCopy(now, replica, got.RecordBatches)
		} else {
			gapEnd, err = a.refill.Add(replica, got.RecordBatches)
		}
		switch {
		case errors.Is(err, commitlog.ErrBadCopy):
			r.cfg.Log.WithField("partition", a.log.TP().String()).Debugf("Cannot repair from broker %d: %v", replica, err)
			a.search.lacks()
		case err != nil:
			r.end(now, err)
		case gapEnd > 0:
			a.search.hasGap(gapEnd)
		}
	}
}

func (r *Repairer) noteSilent(now time.Time, replica int32, err error) {
	if errors.Is(err, context.DeadlineExceeded) {
		r.timedOut[replica] = now.Add(timeoutPause)
	}
	if _, is := errors.AsType[throttledError](err); is {
		r.note(r.attempt.log, err)
	}
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		r.note(r.attempt.log, errors.Join(errors.New("a repair from a Kafka broker needs Read on the topic"), err))
	}
}

// holds tells that the first batch is good and has the offset, or in a compacted log a later one.
func holds(records []byte, offset int64, compacted bool) bool {
	e, _, err := record.NextEntry(records)
	if err != nil {
		return false
	}
	b, v2 := e.Batch()
	return e.LastOffset() >= offset && (!v2 || b.CheckCRC() == nil && (compacted || b.BaseOffset() <= offset))
}
