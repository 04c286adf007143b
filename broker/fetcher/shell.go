package fetcher

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/diskspace"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/base/wait"
	"barnabas/internal/host/netloop"
	"barnabas/internal/storage/commitlog"
)

// loop is the goroutine of one connection to one leader.
type loop struct {
	cfg       *Config
	key       fetcherKey
	transport Transport
	turns     *catchUpTurns // shared by a Manager's loops; nil without a goroutine
	writers   *dirWriters   // likewise
	log       *logrus.Entry
	cancel    context.CancelFunc
	wakeup    chan struct{} // signals that partitions were added or removed
	onLoaded  func()        // set by Driven.OnWake

	// coroutine is set if a network loop may run the fetcher, which must then leave before any wait.
	coroutine *netloop.Coroutine
	// fetchCtx never ends, so the transport need not watch it for each fetch. stop closes the transport instead.
	fetchCtx context.Context

	failures []string // errors of the previous request; used by the loop's goroutine only

	// applying is held while logs are appended to and truncated. It is locked before mu.
	applying        sync.Mutex
	appendsAreQuick bool // see concurrent_appends.go; guarded by applying

	// mu guards the core. It is not held during a request or an operation on a log, so that a hung
	// disk does not keep partitions from being added and removed.
	mu struct {
		sync.Mutex
		core    *core
		recheck time.Time // when to recompute the delay of throttled partitions; zero: never
	}
}

// startLoop connects to a leader, and starts the loop's goroutine.
func (m *Manager) startLoop(k fetcherKey) *loop {
	l := newUnstartedLoop(&m.cfg, k, m.versions, m.cfg.Dial(k.leader, k.number))
	l.turns, l.writers = m.turns, m.writers
	ctx, cancel := context.WithCancel(context.Background())
	l.cancel = cancel
	m.running.Go(func() { m.cfg.Loops.Run(ctx, l.run) })
	return l
}

// newUnstartedLoop returns a loop without starting its goroutine.
func newUnstartedLoop(cfg *Config, k fetcherKey, v versions, link Transport) *loop {
	l := &loop{
		cfg: cfg, key: k, transport: link, wakeup: make(chan struct{}, 1),
		log: cfg.Log.WithFields(logrus.Fields{"leader": k.leader.ID, "fetcher": k.number}),
	}
	l.mu.core = newCore(v, cfg.BrokerID, cfg.Backoff, limits{
		maxBytes: cfg.MaxBytes, partitionMax: cfg.PartitionMax, minBytes: cfg.MinBytes, maxWait: cfg.MaxWait,
	})
	return l
}

// add gives partitions to the loop.
func (l *loop) add(from []partition.FetchFrom) {
	l.mu.Lock()
	for _, f := range from {
		s, err := f.Partition.FollowerState(f.LeaderEpoch)
		paused := errors.Is(err, partition.ErrPaused)
		if err != nil && !paused {
			// The next LeaderAndIsr request for this partition adds it again.
			l.logFor(f.Partition.TP()).WithError(err).Warn("Cannot start fetching the partition")
			continue
		}
		l.mu.core.add(f.Partition, f.Partition.TP(), f.TopicID, f.LeaderEpoch, s)
		if paused {
			l.mu.core.pause(l.cfg.Now(), l.mu.core.parts[f.Partition.TP()])
		}
	}
	l.mu.Unlock()
	l.wake()
}

// remove removes partitions, and reports how many are left.
func (l *loop) remove(tps []topicref.TopicPartition) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, tp := range tps {
		l.mu.core.remove(tp)
	}
	return len(l.mu.core.parts)
}

// awaitLogOps waits for the log operations that have begun.
func (l *loop) awaitLogOps() {
	l.applying.Lock()
	defer l.applying.Unlock()
}

// maxLag returns the largest lag behind the leader, and the number of partitions.
func (l *loop) maxLag() (lag int64, partitions int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.mu.core.behind {
		lag = max(lag, p.lag)
	}
	return lag, len(l.mu.core.parts)
}

func (l *loop) logFor(tp topicref.TopicPartition) *logrus.Entry {
	return l.log.WithField("partition", tp.String())
}

func (l *loop) wake() {
	wait.Signal(l.wakeup)
}

// stop makes the goroutine end after the log operation that it may be in.
func (l *loop) stop() {
	l.cancel()
	l.transport.Close()
}

// unlocked runs an operation on a log. The caller holds l.mu before and after, and must then check
// that the partition is still followed in the same leader epoch.
func (l *loop) unlocked(operation func()) {
	l.mu.Unlock()
	defer l.mu.Lock()
	operation()
}

func (l *loop) run(ctx context.Context) {
	l.coroutine = netloop.CoroutineOf(ctx)
	l.fetchCtx = context.WithoutCancel(ctx)
	defer l.coroutine.Leave()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for ctx.Err() == nil {
		l.mu.Lock()
		holding := l.recheckThrottleDelays()
		a := l.mu.core.next(l.cfg.Now())
		l.mu.Unlock()
		if a.fetch == nil {
			l.coroutine.Leave()
		}
		switch {
		case a.sleep != nil:
			sleep := *a.sleep
			if sleep < 0 {
				sleep = time.Hour
			}
			if holding {
				sleep = min(sleep, throttleRecheckInterval)
			}
			timer.Reset(sleep)
			select {
			case <-ctx.Done():
			case <-timer.C:
			case <-l.wakeup:
			}
		case a.resync != nil:
			l.rereadLogOffsets(a.resync)
		case a.truncate != nil:
			l.applyOps(a.truncate)
		case a.load != nil:
			l.load(a.load)
		default:
			l.roundTrip(ctx, a)
		}
	}
}

// rereadLogOffsets rereads the offsets of logs after an error or a pause.
func (l *loop) rereadLogOffsets(ps []*followedPartition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range ps {
		if p.removed {
			continue
		}
		var s partition.FollowerState
		var err error
		replica, epoch := p.handle, p.leaderEpoch
		l.unlocked(func() { s, err = replica.FollowerState(epoch) })
		if p.removed || p.leaderEpoch != epoch {
			continue
		}
		switch {
		case errors.Is(err, partition.ErrPaused):
			l.mu.core.pause(l.cfg.Now(), p)
		case err != nil:
			l.drop(p, err)
		default:
			l.mu.core.start(p, s)
		}
	}
}

// drop stops fetching a partition until the next LeaderAndIsr request. It is called when the
// partition's log is offline, or when its leader epoch has changed.
func (l *loop) drop(p *followedPartition, err error) {
	l.mu.core.remove(p.tp)
	if !errors.Is(err, partition.ErrStale) {
		l.logFor(p.tp).WithError(err).Error("Stopped fetching the partition after an error")
	}
}

// roundTrip sends one request to the leader and handles the response.
func (l *loop) roundTrip(ctx context.Context, a action) {
	req := l.request(a)
	if a.fetch == nil {
		response, err := l.transport.Do(ctx, req)
		if errs := l.handleResponse(a, req, response, err); ctx.Err() == nil {
			l.logErrors(errs)
		}
		return
	}
	resp, release, err := l.transport.Fetch(l.fetchCtx, a.fetch.req)
	received := time.Now()
	endTurn := l.turns.take(ctx, resp)
	errs := l.handleResponse(a, req, resp, err)
	endTurn()
	l.coroutine.Handled(time.Since(received))
	if ctx.Err() == nil {
		l.logErrors(errs)
	}
	if err == nil && release != nil {
		release()
	}
}

// request builds the request for an action.
func (l *loop) request(a action) kmsg.Request {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case a.epochs != nil:
		return l.mu.core.epochRequest(a.epochs)
	case a.locate != nil:
		return l.mu.core.offsetsRequest(a.locate, a.latest)
	case a.restarts != nil:
		return l.mu.core.restartRequest(a.restarts)
	}
	req := a.fetch.req
	if l.cfg.BrokerEpoch != nil && req.Version >= replicaStateVersion {
		req.ReplicaState.Epoch = l.cfg.BrokerEpoch()
	}
	return req
}

// handleResponse passes a response to the core and performs the resulting log operations.
func (l *loop) handleResponse(a action, sent kmsg.Request, response kmsg.Response, err error) []partitionError {
	l.applying.Lock()
	defer l.applying.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	now, c := l.cfg.Now(), l.mu.core
	if a.restarts != nil {
		return c.handleRestarts(now, a.restarts, response, err)
	}
	var ops []op
	var errs []partitionError
	switch req := sent.(type) {
	case *kmsg.OffsetForLeaderEpochRequest:
		resp, ok := response.(*kmsg.OffsetForLeaderEpochResponse)
		ops, errs = c.handleEpochs(now, req, resp, orNoResponse(err, ok))
	case *kmsg.ListOffsetsRequest:
		resp, ok := response.(*kmsg.ListOffsetsResponse)
		ops, errs = c.handleOffsets(now, req, a.latest, resp, orNoResponse(err, ok))
	default:
		resp, ok := response.(*kmsg.FetchResponse)
		ops, errs = c.handleFetch(now, a.fetch, resp, orNoResponse(err, ok))
	}
	l.applyOpsLocked(ops)
	return errs
}

func orNoResponse(err error, responded bool) error {
	if err == nil && !responded {
		return errNoResponse
	}
	return err
}

// logErrors logs the errors that the leader returned. An error that recurs for several partitions,
// or in consecutive requests, is logged only once.
func (l *loop) logErrors(errs []partitionError) {
	logged := l.failures
	l.failures = nil
	slices.SortStableFunc(errs, func(a, b partitionError) int { return strings.Compare(a.err.Error(), b.err.Error()) })
	for i := 0; i < len(errs); {
		j := i + 1
		for j < len(errs) && errs[j].err.Error() == errs[i].err.Error() {
			j++
		}
		entry := l.logFor(errs[i].tp).WithError(errs[i].err)
		if j-i > 1 {
			entry = entry.WithField("partitions", j-i)
		}
		cause := errs[i].err.Error()
		l.failures = append(l.failures, cause)
		if !slices.Contains(logged, cause) {
			entry.Log(failureLevel(errs[i].err), "Error fetching from the leader; retrying after a backoff")
		}
		i = j
	}
}

func (l *loop) applyOps(ops []op) {
	l.applying.Lock()
	defer l.applying.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.applyOpsLocked(ops)
}

// applyOpsLocked performs log operations. An error in one log does not stop the others.
func (l *loop) applyOpsLocked(ops []op) {
	throttled, began := false, l.cfg.Now()
	applied := l.appendConcurrently(ops)
	for i := range ops {
		o := &ops[i]
		if !o.isCurrent() {
			continue
		}
		var r opResult
		if applied != nil && applied[i] != nil {
			r = *applied[i]
		} else {
			if o.kind != appendRecords {
				l.coroutine.Leave()
			}
			replica := o.part.handle
			l.unlocked(func() { r.state, r.finished, r.err = l.applyLogOp(replica, o) })
			if !o.isCurrent() {
				continue
			}
		}
		err := r.err
		offline := errors.Is(err, kerr.KafkaStorageError) && !commitlog.IsDamage(err)
		switch {
		case errors.Is(err, partition.ErrStale), offline, errors.Is(err, kerr.NotLeaderForPartition):
			l.drop(o.part, err)
			continue
		case errors.Is(err, partition.ErrPaused), errors.Is(err, diskspace.ErrFull): // a full disk is logged once
		case err != nil:
			l.logFor(o.part.tp).WithError(err).Errorf("Cannot append to or truncate the log at offset %d; retrying", o.offset)
		}
		l.mu.core.recordOpResult(l.cfg.Now(), o, r.state, r.finished, err)
		if o.kind == appendRecords && l.cfg.Throttle != nil && len(o.fetched.Records) > 0 && o.part.handle.FollowerThrottled() {
			l.cfg.Throttle.Take(l.cfg.Now(), int64(len(o.fetched.Records)))
			throttled = true
		}
	}
	l.noteAppendTime(ops, l.cfg.Now().Sub(began), applied != nil)
	if throttled {
		l.applyFollowerThrottle()
	}
}

// applyFollowerThrottle delays lagging throttled partitions if the follower throttle is exceeded.
func (l *loop) applyFollowerThrottle() {
	now := l.cfg.Now()
	if wait := l.cfg.Throttle.Wait(now); wait > 0 {
		l.mu.core.delayThrottled(now.Add(wait), func(p *followedPartition) bool { return p.handle.FollowerThrottled() })
		if l.mu.recheck.IsZero() {
			l.mu.recheck = now.Add(throttleRecheckInterval)
		}
	}
}

// throttleRecheckInterval is how soon a raised or removed throttle takes effect. Without rechecks,
// a delay computed at a low rate could last hours.
const throttleRecheckInterval = time.Second

// recheckThrottleDelays shortens the delays of throttled partitions if the rate now allows it, and
// reports whether any partition is still delayed.
func (l *loop) recheckThrottleDelays() bool {
	if l.mu.recheck.IsZero() {
		return false
	}
	if now := l.cfg.Now(); !now.Before(l.mu.recheck) {
		l.mu.recheck = time.Time{}
		if l.mu.core.shortenThrottleDelays(now, now.Add(l.cfg.Throttle.Wait(now)), func(p *followedPartition) bool { return p.handle.FollowerThrottled() }) {
			l.mu.recheck = now.Add(throttleRecheckInterval)
		}
	}
	return !l.mu.recheck.IsZero()
}

// applyLogOp performs one log operation. finished means that the follower's log no longer diverges
// from the leader's.
func (l *loop) applyLogOp(p follower, o *op) (s partition.FollowerState, finished bool, err error) {
	switch o.kind {
	case appendRecords:
		s, err = p.AppendFetched(o.fetched)
		return s, true, err
	case truncateAt:
		s, err = p.TruncateTo(o.epoch, o.offset)
		return s, o.finished, err
	case truncateFully:
		s, err = p.TruncateFully(o.epoch, o.offset)
		return s, true, err
	case restartFromRemote:
		if s, err = p.RestartFromRemote(o.epoch, *o.remote); err == nil {
			l.logFor(o.part.tp).Infof("Fetching from offset %d; offsets %d to %d are in remote storage", s.End, s.Start, s.End-1)
		}
		return s, true, err
	}
	if s, err = p.FollowerState(o.epoch); err != nil {
		return s, false, err
	}
	ownFound, ownEnd := int32(-1), int64(-1)
	if o.epochFromLeader >= 0 {
		if ownFound, ownEnd, err = p.EndOffsetForEpoch(o.epoch, o.epochFromLeader); err != nil {
			return s, false, err
		}
	}
	offset, finished := truncationOffset(o.epochFromLeader, o.leaderEnd, ownFound, ownEnd, s.End, min(o.offset, s.End))
	s, err = p.TruncateTo(o.epoch, offset)
	return s, finished, err
}

// failureLevel returns the log level for a fetch error: info for the errors that accompany every
// leader change or new replica.
func failureLevel(err error) logrus.Level {
	for _, routine := range []error{kerr.FencedLeaderEpoch, kerr.UnknownLeaderEpoch, kerr.NotLeaderForPartition, kerr.OffsetOutOfRange} {
		if errors.Is(err, routine) {
			return logrus.InfoLevel
		}
	}
	return logrus.WarnLevel
}
