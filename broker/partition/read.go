package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/vfs"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
)

// readLimit is the offset up to which a fetch may read.
type readLimit int8

const (
	toHighWatermark readLimit = iota // consumers
	toLastStable                     // consumers with read_committed
	toLogEnd                         // followers
)

// fetchClient describes the client of a fetch.
type fetchClient struct {
	bound      readLimit
	leaderOnly bool // only the leader may serve this client
	follower   bool // the client is a follower of the partition
}

func fetchClientOf(req *FetchRequest) fetchClient {
	if req.ReplicaID >= 0 {
		return fetchClient{bound: toLogEnd, leaderOnly: true, follower: true}
	}
	r := fetchClient{leaderOnly: req.Version < 11} // KIP-392: followers serve consumers from v11
	if req.ReadCommitted {
		r.bound = toLastStable
	}
	return r
}

// position returns the bound with its segment position, for counting bytes.
func (b readLimit) position(log *commitlog.Log) commitlog.Position {
	switch b {
	case toLogEnd:
		return log.EndPosition()
	case toLastStable:
		return log.LastStablePosition()
	}
	return log.HighWatermarkPosition()
}

// partitionRead is the read of one partition of a fetch.
type partitionRead struct {
	now      time.Time
	client   fetchClient
	maxBytes int32 // what is left of the request's size
	oneBatch bool  // at least one whole batch is returned
	first    bool  // the fetch has not waited yet, so a follower's position is new

	// The steps set these while they hold role.
	log        *commitlog.Log
	offsets    offsetSnapshot
	upTo       int64
	epochs     servedEpochs
	join       int64 // see joinOffsetToReport
	isMirrored bool
}

// errRoleChanged means that the log or the leader epoch has changed during a read.
var errRoleChanged = errors.New("the role has changed during the read")

// read reads one partition of a fetch, and returns the log position of the fetch offset. If that offset
// is in remote storage, it sets out.remote and leaves the records to the caller.
func (p *Partition) read(r *partitionRead, req *FetchRequest, in *FetchPartition, out *FetchResult) commitlog.Position {
	for {
		position, s, err := p.readSteps(r, req, in, out)
		switch err {
		case nil:
			out.committedMore, s.highWatermark = s.highWatermark && s.broken == nil, false // readAll wakes
			p.performActions(s)
			return position
		case errRoleChanged:
			out.clear(nil)
		default:
			p.setFetchError(out, err)
			return unknown
		}
	}
}

// readSteps has Kafka's steps, which are numbered, and Barnabas's additions between them.
func (p *Partition) readSteps(r *partitionRead, req *FetchRequest, in *FetchPartition, out *FetchResult) (_ commitlog.Position, s actions, err error) {
	p.role.RLock()
	defer p.role.RUnlock()

	// 1. Check the role, the leader epoch, the topic id and the follower.
	if r.log, err = p.logForFetch(req, r.client, in); err != nil {
		return unknown, s, err
	}

	// 2. Send a consumer to a closer replica.
	if preferred, ok := p.preferredReplica(req, r.client, in, r.log, r.now); ok {
		out.PreferredReadReplica = preferred
		out.HighWatermark, out.LogStartOffset, out.LastStableOffset = r.log.HighWatermark(), r.log.StartOffset(), r.log.LastStableOffset()
		return unknown, s, nil
	}

	// 3. Decide how far the client may read.
	r.offsets = snapshotOffsets(r.log)
	r.upTo = r.offsets.upTo(r.client.bound)
	if p.isThrottled(r.log, r.client, req.ReplicaID) {
		r.upTo = min(r.upTo, in.FetchOffset)
	}

	// A consumer does not wait at the end of a replica that may be cut off (replaced.go). The response
	// names no leader, since the known one may be outdated.
	if !r.client.follower && in.FetchOffset >= r.upTo && p.mayMissRecords() {
		out.clear(kerr.NotLeaderForPartition)
		return unknown, s, nil
	}

	// 4. Compare leader epochs, and read.
	found, err := p.readRecords(r, req, in, out)
	if err == errRoleChanged {
		return unknown, s, err
	}

	// A late fetch of a mirrored partition does not count in step 7.
	late := r.client.follower && r.epochs.isLateFetch(p, req, in, out, err)

	// 5. Leave an offset below the local log to remote storage.
	if errors.Is(err, kerr.OffsetMovedToTieredStorage) {
		out.setOffsets(r.offsets, p.state.leaderEpoch)
		p.belowLocalStart(req, r.client, out)
		return unknown, s, nil
	}

	// 6. Return the error, or the log's offsets with the records.
	if err != nil {
		// A follower also responds OFFSET_OUT_OF_RANGE to an offset beyond its log, as in Kafka.
		// KIP-392 specifies OFFSET_NOT_AVAILABLE, but clients would retry that on the follower
		// forever and never reset their offset (hazard H39).
		return unknown, s, err
	}
	out.setOffsets(r.offsets, p.state.leaderEpoch)
	if r.client.bound == toLastStable && out.Aborted == nil {
		out.Aborted = []commitlog.AbortedTxn{}
	}

	// A follower is told of writes with acks=0 or acks=1 (commit_limit.go), and when late batches arrived.
	out.LowAcks = r.client.follower && out.Records.Length > 0 && p.hasLowAcksFrom(r.now, in.FetchOffset)
	if (r.client.follower || req.WantsArrivals) && out.Records.Length > 0 {
		out.ArrivedMs = found.ArrivedMs()
	}

	// 7. Record a follower's position, which may raise the high watermark and expand the ISR.
	if r.first && r.client.follower && !late && out.DivergingEpoch < 0 {
		s = p.recordFollowerFetch(r.now, r.log, req, in, found.StartPos, r.offsets.end)
	}
	return found.StartPos, s, nil
}

// readRecords is step 4. The caller holds role, which is released during the read so that a hung disk
// blocks no role change. After an error, out has no records.
func (p *Partition) readRecords(r *partitionRead, req *FetchRequest, in *FetchPartition, out *FetchResult) (found commitlog.ReadResult, err error) {
	r.epochs, r.isMirrored = p.role.mirrorRules.servedEpochs(p), p.role.mirrorRules.mayGiveUpRecords()
	r.join = p.joinOffsetToReport(r.log, r.client, in, r.offsets.highWatermark)
	valid := p.readUnlocked(func() {
		switch {
		case r.join != None:
			found, err = r.readWithPurges(req.Version, in, out)
		case r.client.bound == toLastStable:
			found, err = r.readCommitted(req.Version, in, out)
		default:
			found, err = r.readLog(req.Version, in, out)
		}
	})
	switch {
	case !valid:
		err = errRoleChanged
	case err == nil && r.client.follower && in.FetchOffset < r.offsets.end.Offset:
		err = p.admitFollower(req, in) // it may have restarted meanwhile
	}
	if err != nil {
		out.dropRecords()
	}
	return found, err
}

// readCommitted is readLog with the aborted transactions. If damage hides the outcome of a transaction,
// it serves the records before that transaction.
func (r *partitionRead) readCommitted(version int16, in *FetchPartition, out *FetchResult) (commitlog.ReadResult, error) {
	for {
		found, err := r.readLog(version, in, out)
		if err != nil || out.Records.Length == 0 {
			return found, err
		}
		out.Aborted, err = found.AbortedTransactions(in.FetchOffset, r.upTo)
		decided := decidedBelow(err, r.upTo)
		if decided <= in.FetchOffset || decided >= r.upTo {
			return found, err
		}
		out.dropRecords()
		r.upTo = decided
	}
}

// logForFetch returns the log, if this replica may serve the fetch. The caller holds role.
func (p *Partition) logForFetch(req *FetchRequest, r fetchClient, in *FetchPartition) (*commitlog.Log, error) {
	log, err := p.localLog(in.CurrentLeaderEpoch, r.leaderOnly)
	if err != nil {
		return nil, err
	}
	if !in.TopicID.IsZero() {
		if id := log.TopicID(); !id.IsZero() && id != in.TopicID {
			return nil, kerr.InconsistentTopicID
		}
	}
	if r.follower {
		return log, p.admitFollower(req, in)
	}
	return log, nil
}

// offsetSnapshot has a log's offsets, taken once before a read. So a consumer never gets records above
// the high watermark that its response reports (hazard H42), and an append that happens during a
// follower's fetch does not keep that follower out of sync.
type offsetSnapshot struct {
	highWatermark, start, lastStable int64
	end                              commitlog.Position
}

func snapshotOffsets(log *commitlog.Log) offsetSnapshot {
	return offsetSnapshot{highWatermark: log.HighWatermark(), start: log.StartOffset(), lastStable: log.LastStableOffset(), end: log.EndPosition()}
}

func (s offsetSnapshot) upTo(bound readLimit) int64 {
	switch bound {
	case toHighWatermark:
		return s.highWatermark
	case toLastStable:
		return s.lastStable
	}
	return s.end.Offset
}

func (out *FetchResult) setOffsets(s offsetSnapshot, leaderEpoch int32) {
	out.HighWatermark, out.LogStartOffset, out.LastStableOffset = s.highWatermark, s.start, s.lastStable
	out.readEpoch = leaderEpoch
}

func (out *FetchResult) dropRecords() {
	out.Records.Release()
	out.Records = vfs.FileRange{}
}

// recordFollowerFetch passes a follower's fetch to the core. The read began at position, and end is
// the log end before the read. The caller holds role.
func (p *Partition) recordFollowerFetch(now time.Time, log *commitlog.Log, req *FetchRequest, in *FetchPartition, position, end commitlog.Position) actions {
	if position.Offset != in.FetchOffset {
		position = commitlog.Position{Offset: in.FetchOffset, SegmentBase: -1}
	}
	minISR := p.minISR()
	p.state.Lock()
	defer p.state.Unlock()
	s := p.state.recordFollowerFetch(now, req.ReplicaID, position, in.LogStartOffset, req.ReplicaEpoch, end, minISR)
	p.applyStep(log, &s)
	return s
}

// decidedBelow returns the offset up to which a read avoids an error of AbortedTransactions, or upTo
// if err names none.
func decidedBelow(err error, upTo int64) int64 {
	type undecided interface {
		error
		DecidedBelow() int64
	}
	if u, ok := errors.AsType[undecided](err); ok {
		return u.DecidedBelow()
	}
	return upTo
}

// isResultCurrent reports whether the result of an earlier read at the log end is still current.
func (p *Partition) isResultCurrent(r fetchClient, in *FetchPartition, out *FetchResult) bool {
	p.role.RLock()
	defer p.role.RUnlock()
	log, err := p.localLog(in.CurrentLeaderEpoch, r.leaderOnly)
	return err == nil && log.EndOffset() == in.FetchOffset && p.sameOffsets(log, out)
}

// sameOffsets reports whether the leader epoch and the offsets of a result are still current. The
// caller holds role.
func (p *Partition) sameOffsets(log *commitlog.Log, out *FetchResult) bool {
	return p.state.leaderEpoch == out.readEpoch && log.Err() == nil &&
		log.HighWatermark() == out.HighWatermark && log.StartOffset() == out.LogStartOffset && log.LastStableOffset() == out.LastStableOffset
}

// readLog compares epochs if the request asks for it (KIP-595), then reads.
func (r *partitionRead) readLog(version int16, in *FetchPartition, out *FetchResult) (commitlog.ReadResult, error) {
	nowhere := commitlog.ReadResult{StartPos: unknown}
	if in.LastFetchedEpoch >= 0 {
		epoch, endOffset, err := r.epochs.endOffsetFor(r.log, in.LastFetchedEpoch)
		if err != nil {
			return nowhere, err
		}
		if epoch < 0 || endOffset < 0 {
			return nowhere, kerr.OffsetOutOfRange
		}
		if in.FetchOffset < r.log.StartOffset() {
			return nowhere, kerr.OffsetOutOfRange
		}
		if epoch < in.LastFetchedEpoch || endOffset < in.FetchOffset {
			out.DivergingEpoch, out.DivergingEndOffset = epoch, endOffset
			return nowhere, nil
		}
	}
	res, err := r.log.Read(in.FetchOffset, commitlog.ReadOptions{MaxBytes: int(r.maxBytes), MinOneBatch: r.oneBatch, UpTo: r.upTo})
	if err != nil {
		return nowhere, err
	}
	if res.FirstEntryIncomplete && version > 2 {
		// Do not send a partial batch: since KIP-74, clients can get one whole batch of any size.
		res.Range.Release()
		return res, nil
	}
	out.Records = res.Range
	return res, nil
}

// admitFollower checks that the fetching broker is an assigned replica and that its broker epoch is
// current. The caller holds role.
func (p *Partition) admitFollower(req *FetchRequest, in *FetchPartition) error {
	p.state.Lock()
	defer p.state.Unlock()
	if findRemote(p.state.remotes, req.ReplicaID) < 0 {
		if in.CurrentLeaderEpoch >= 0 {
			return fmt.Errorf("broker %d is not an assigned replica: %w", req.ReplicaID, kerr.UnknownLeaderEpoch)
		}
		return fmt.Errorf("broker %d is not an assigned replica: %w", req.ReplicaID, kerr.NotLeaderForPartition)
	}
	if p.state.isStaleBrokerEpoch(req.ReplicaID, req.ReplicaEpoch) {
		return fmt.Errorf("replica %d fetched with a stale broker epoch: %w", req.ReplicaID, kerr.NotLeaderForPartition)
	}
	return nil
}

// setFetchError sets out to an error result.
func (p *Partition) setFetchError(out *FetchResult, err error) {
	out.clear(err)
	if errors.Is(err, kerr.NotLeaderForPartition) || errors.Is(err, kerr.FencedLeaderEpoch) {
		out.LeaderID, out.LeaderEpoch = p.leaderHint()
	}
}

// clear sets the fields of a result without records.
func (out *FetchResult) clear(err error) {
	out.Err, out.remote = err, notRemote
	out.HighWatermark, out.LastStableOffset, out.LogStartOffset = None, None, None
	out.Aborted, out.FollowerExtras = nil, wire.FollowerExtras{}
	out.PreferredReadReplica = None
	out.DivergingEpoch, out.DivergingEndOffset = None, None
	out.LeaderID, out.LeaderEpoch = None, None
}

// preferredReplica lets the selector choose where a consumer should read (KIP-392). Only members of
// the ISR whose log holds the wanted offset are offered. The caller holds role.
func (p *Partition) preferredReplica(req *FetchRequest, r fetchClient, in *FetchPartition, log *commitlog.Log, now time.Time) (int32, bool) {
	if p.m.cfg.Selector == nil || r.follower || r.leaderOnly || req.ReplicaID == DebuggingConsumer || p.state.role != roleLeader {
		return None, false
	}
	p.state.Lock()
	c := &p.state.core
	views := []ReplicaView{{ID: c.self, Rack: c.brokers[c.self].Rack, LogEndOffset: log.EndOffset()}}
	for i := range c.remotes {
		f := &c.remotes[i]
		b, alive := c.brokers[f.id]
		if !alive || !c.inMaximalISR(f.id) || f.end.Offset < in.FetchOffset || f.logStart > in.FetchOffset {
			continue
		}
		views = append(views, ReplicaView{ID: f.id, Rack: b.Rack, LogEndOffset: f.end.Offset, CaughtUpAgoMs: now.Sub(f.caughtUpAt()).Milliseconds()})
	}
	self := c.self
	p.state.Unlock()
	id, ok := p.m.cfg.Selector.Select(Reader{RackID: req.RackID, ClientID: req.ClientID, ClientAddr: req.ClientAddr}, self, views)
	return id, ok && id != self
}
