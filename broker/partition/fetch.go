package partition

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/purgatory"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
)

// Fetch reads from some partitions and responds
//
//   - at once when at least MinBytes were found, when MaxWait is zero, when no partition was
//     requested, when any partition has an error or a diverging epoch, or when the reader should go
//     to another replica
//   - else when MinBytes can be read up to the reader's bound, when one of those
//     happens, or when MaxWait is over, whichever is first
//   - sooner for a follower that has yet to fetch another partition in a new leader epoch
//     (first_fetch.go)
//   - up to Config.Coalesce later for a follower of pipelined producers (coalesce.go)
//   - as soon as records from remote storage are there. A fetch without any records waits at least
//     remote.fetch.max.wait.ms for them; a download that takes longer serves a later fetch
//
// Sizes (KIP-74): the first partition with records returns at least one whole batch, however large.
// Later partitions are limited by their own MaxBytes and by the rest of the request's.
//
// A request in a session also waits for the session's idle partitions. The results
// of those that changed meanwhile follow the results of the listed ones.
//
// done is called exactly once, maybe before Fetch returns, with the results in
// request order; the caller releases their Records.
//
// A waiting fetch does not read again at each append. It remembers the segment position of each
// partition's read, so a wake-up costs one subtraction for the partition that changed. On
// completion it rereads only the partitions that changed, often one in a thousand.
func (m *Manager) Fetch(req *FetchRequest, done func([]FetchResult)) {
	n := len(req.Partitions)
	expected := n + req.Session.expectedAdditions()
	w := &fetchWait{
		m: m, req: req, partitions: slices.Clip(req.Partitions), reader: fetchClientOf(req), done: done,
		starts: make([]fetchStart, n, expected), results: make([]FetchResult, n, expected),
	}
	now := m.cfg.Now()
	session := req.Session.session
	if session != nil {
		req.Session.recordFetch(now, sessionReader{w.reader, req.ReplicaID, req.ReplicaEpoch, req.RackID})
	}
	wait, hold := req.MaxWait, time.Duration(0)
	if w.coalesces() {
		hold = session.rounds.hold(now, m.cfg.Coalesce)
		w.held = hold > 0
	}
	bytes, urgent := w.readAll(now, true)
	if bytes == 0 && w.downloading {
		wait = max(wait, m.cfg.Remote.MaxWait())
	}
	if urgent || wait <= 0 || len(req.Partitions)+req.Session.idle == 0 || bytes >= w.minBytes() {
		w.respond(now)
		return
	}
	lists := make([]*purgatory.List, 0, 3)
	for i := range w.results {
		out := &w.results[i]
		out.Records.Release()
		out.Records = vfs.FileRange{}
		switch {
		case session != nil:
		case w.reader.follower:
			lists = append(lists, &out.replica.followers)
		default:
			lists = append(lists, &out.replica.consumers)
		}
	}
	if session != nil {
		req.Session.subscribe(w)
		lists = append(lists, &session.waiting)
	}
	w.waitListCount = len(lists)
	switch {
	case !w.reader.follower:
	case m.newEpochs.awaitsFollower(now, req.ReplicaID):
		wait = min(wait, m.newEpochs.wait)
	default:
		lists = append(lists, &m.newEpochs.fetches)
		w.wakesOnNewEpoch = true
	}
	if req.Waiting != nil {
		lists = append(lists, req.Waiting)
	}
	if w.held {
		wait, w.afterHold = min(wait, hold), wait-hold
	}
	m.waiting.fetches.Park(w, &w.Wait, wait, lists...)
}

// fetchWait is a fetch in progress, which may have to wait for its MinBytes.
type fetchWait struct {
	purgatory.Wait
	m             *Manager
	req           *FetchRequest
	reader        fetchClient
	partitions    []FetchPartition // requested partitions, then idle ones that changed
	results       []FetchResult    // one per entry of partitions; holds no records while the fetch waits
	starts        []fetchStart     // one per entry of partitions
	readableBytes int64            // sum of starts[].bytes
	waitListCount int              // number of wait lists: one per partition, or one for a session
	// wakesOnNewEpoch is set if the fetch also waits in Manager.newEpochs, so that a new leader
	// epoch can end the wait. That wait list comes last: its index is waitListCount.
	wakesOnNewEpoch bool
	downloading     bool // a partition waits for remote storage
	// held is set if the response is held for coalescing, which hasUrgentRecords overrides.
	held, hasUrgentRecords bool
	afterHold              time.Duration // what is left of the fetch's wait when the hold ends
	waker                  commitWaker
	done                   func([]FetchResult)
}

// fetchStart is the read position and the readable bytes of one partition of a waiting fetch.
type fetchStart struct {
	at    commitlog.Position
	bytes int64 // bytes that were readable at the last check
}

// readAll reads each partition, limited by the bytes that remain of the request's MaxBytes. The
// result urgent is true if the response must not wait. A follower's position is recorded only at
// the first read, since it cannot change during the wait.
func (w *fetchWait) readAll(now time.Time, first bool) (bytes int64, urgent bool) {
	left := w.req.MaxBytes
	// Pending downloads count toward MaxBytes for the remote partitions after them. Otherwise a
	// fetch of many partitions would fill the cache with more than it can return.
	var pending int64
	oneBatch := w.req.Version > 2
	for i := range w.partitions {
		in, out := &w.partitions[i], &w.results[i]
		if !first && out.replica.isResultCurrent(w.reader, in, out) {
			continue
		}
		out.Topic, out.TopicID, out.Partition = in.Topic, in.TopicID, in.Partition
		out.clear(in.Err)
		if out.Err == nil {
			out.replica, out.Err = w.m.hostedPartition(topicref.TopicPartition{Topic: in.Topic, Partition: in.Partition})
		}
		if out.Err == nil {
			r := partitionRead{now: now, client: w.reader, maxBytes: min(left, in.MaxBytes), oneBatch: oneBatch, first: first}
			w.starts[i].at = out.replica.read(&r, w.req, in, out)
		}
		if out.committedMore {
			w.waker.producers(out.replica) // now, since the next read may wait for a disk
		}
		if out.remote == notRemote {
			urgent = urgent || out.Err != nil || out.DivergingEpoch >= 0 || out.PreferredReadReplica >= 0
		} else {
			room := max(0, int64(left)-pending)
			w.readRemote(in, out, int32(min(room, int64(in.MaxBytes))), oneBatch && (room > 0 || pending == 0))
			urgent = urgent || out.Records.Length > 0
			if out.remote == remotePending {
				w.downloading, pending = true, pending+int64(max(in.MaxBytes, 1))
			}
		}
		if n := out.Records.Length; n > 0 {
			w.hasUrgentRecords = w.hasUrgentRecords || out.replica.isUrgentFrom(in.FetchOffset)
			oneBatch = false
			bytes += n
			left = int32(max(0, int64(left)-n))
		}
	}
	for i := range w.results {
		if out := &w.results[i]; out.committedMore {
			out.committedMore = false
			w.waker.consumers(out.replica)
		}
	}
	w.waker.wait()
	return bytes, urgent
}

// respond updates the throttle and the metrics, and passes the results to done.
func (w *fetchWait) respond(now time.Time) {
	if w.coalesces() {
		w.req.Session.session.rounds.responded(now, w.m.cfg.Coalesce, minCoalescedRate(w.m.cfg.Flush), w.pipelinedBytes())
	}
	w.m.chargeThrottle(w.reader, w.results)
	w.m.countFetches(w.reader, w.results)
	if s := w.req.Session; s.session != nil {
		added := len(w.partitions) - len(w.req.Partitions)
		s.session.responses.Add(1)
		s.session.lastAdded.Store(int32(added))
		w.m.traffic.fetches.Add(int64(s.idle - added))
	}
	w.done(w.results)
}

// TryComplete implements purgatory.Operation.
func (w *fetchWait) TryComplete(place int) bool {
	switch {
	case place == purgatory.Everywhere:
		for slot := range w.partitions {
			if w.checkSlot(slot) {
				return true
			}
		}
		return w.req.Session.session != nil && w.checkChanged() || w.wakesOnNewEpoch && w.TryComplete(w.waitListCount)
	case place == w.waitListCount:
		return w.m.newEpochs.awaitsFollower(w.m.cfg.Now(), w.req.ReplicaID)
	case w.req.Session.session != nil:
		return w.checkChanged()
	}
	return w.checkSlot(place)
}

func (w *fetchWait) checkSlot(slot int) bool {
	if w.results[slot].remote != notRemote {
		return w.checkRemote(&w.partitions[slot], &w.results[slot])
	}
	return w.checkPartition(w.results[slot].replica, &w.partitions[slot], &w.starts[slot])
}

func (w *fetchWait) checkChanged() bool {
	slots, ok := w.req.Session.collectChangedSlots(w, make([]int, 0, 8))
	return !ok || slices.ContainsFunc(slots, w.checkSlot)
}

// grow makes space for n calls of add.
func (w *fetchWait) grow(n int) {
	if n == 0 {
		return
	}
	w.starts, w.results = slices.Grow(w.starts, n), slices.Grow(w.results, n)
	w.partitions = slices.Grow(w.partitions, cap(w.results)-len(w.results))
}

// add makes an idle partition of the session part of the fetch, and returns its index.
func (w *fetchWait) add(p *SessionPartition) int {
	at := p.at
	if p.replica.Log() != p.log {
		at.SegmentBase = -1 // the replica has moved to another log directory
	}
	w.partitions = append(w.partitions, p.params)
	w.starts = append(w.starts, fetchStart{at: at})
	w.results = append(w.results, FetchResult{replica: p.replica, HighWatermark: None})
	return len(w.partitions) - 1
}

// checkPartition counts the bytes that one partition could return now. It returns true if the fetch
// must complete, because MinBytes is reached or the partition has changed in a way that the client
// must learn.
func (w *fetchWait) checkPartition(p *Partition, in *FetchPartition, s *fetchStart) bool {
	p.role.RLock()
	log, err := p.localLog(in.CurrentLeaderEpoch, w.reader.leaderOnly)
	throttled := err == nil && p.isThrottled(log, w.reader, w.req.ReplicaID)
	p.role.RUnlock() // the position may have to be read; a role change meanwhile wakes the fetch again
	if err != nil {
		// After UNKNOWN_LEADER_EPOCH the fetch keeps waiting: the broker will learn the epoch and
		// wake it.
		return !errors.Is(err, kerr.UnknownLeaderEpoch)
	}
	if throttled {
		w.readableBytes -= s.bytes // a throttled partition does not count toward MinBytes; the others still do
		s.bytes = 0
		return w.readableBytes >= w.minBytes()
	}
	end := w.reader.bound.position(log)
	switch {
	case s.at.Offset > end.Offset:
		return true // the log was truncated below the fetch offset
	case s.at.Offset < end.Offset:
		bytes, same := end.BytesSince(s.at)
		if !same {
			return true // the segment rolled, or the position is unknown: read again
		}
		bytes = min(bytes, int64(in.MaxBytes))
		w.readableBytes += bytes - s.bytes
		s.bytes = bytes
		w.hasUrgentRecords = w.hasUrgentRecords || p.isUrgentFrom(in.FetchOffset)
	}
	if in.LastFetchedEpoch >= 0 {
		epoch, endOffset := log.EndOffsetForEpoch(in.LastFetchedEpoch)
		if epoch < in.LastFetchedEpoch || endOffset < in.FetchOffset {
			return true // the log was truncated and has grown in another epoch
		}
	}
	return w.readableBytes >= w.minBytes()
}

// Complete implements purgatory.Operation.
func (w *fetchWait) Complete(expired bool) {
	// Complete on another goroutine if the caller is a timer goroutine of the purgatory, or a
	// producer to just one of several fetched partitions: a read from a stalled disk must not block
	// that caller.
	if detach := w.m.cfg.Detach; detach != nil && (expired || max(len(w.results), w.req.Session.size) > 1) {
		detach(w.complete)
		return
	}
	w.complete()
}

func (w *fetchWait) complete() {
	if w.req.Session.session != nil {
		w.req.Session.collectChangedSlots(w, make([]int, 0, 8))
	}
	now := w.m.cfg.Now()
	w.readAll(now, false)
	w.respond(now)
}
