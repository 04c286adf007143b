package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/host/vfs"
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

// read reads one partition of a fetch. maxBytes is the request's remaining size; with oneBatch, at
// least one whole batch is returned. It returns the log position of the fetch offset. If that
// offset is in remote storage, it sets out.remote and leaves the records to the caller.
//
// Kafka's steps are numbered. The unnumbered ones are Barnabas's additions.
func (p *Partition) read(
	now time.Time, req *FetchRequest, r fetchClient, in *FetchPartition, out *FetchResult, maxBytes int32, oneBatch,
	record bool,
) commitlog.Position {
	// 1. Check the role, the leader epoch, the topic id and the follower.
	p.role.RLock()
	log, err := p.logForFetch(req, r, in)
	if err != nil {
		p.role.RUnlock()
		p.setFetchError(out, err)
		return unknown
	}

	// 2. Send a consumer to a closer replica.
	if preferred, ok := p.preferredReplica(req, r, in, log, now); ok {
		out.PreferredReadReplica = preferred
		out.HighWatermark, out.LogStartOffset, out.LastStableOffset = log.HighWatermark(), log.StartOffset(), log.LastStableOffset()
		p.role.RUnlock()
		return unknown
	}

	// 3. Decide how far the client may read.
	offsets := snapshotOffsets(log)
	upTo := offsets.upTo(r.bound)
	if p.isThrottled(log, r, req.ReplicaID) {
		upTo = min(upTo, in.FetchOffset)
	}

	// A consumer does not wait at the end of a replica that may be cut off (replaced.go).
	if !r.follower && in.FetchOffset >= upTo && p.mayMissRecords() {
		p.role.RUnlock()
		out.clear(kerr.NotLeaderForPartition)
		return unknown
	}

	// 4. Compare leader epochs, and read.
	epochs := p.role.copyRules.servedEpochs(p)
	var found commitlog.ReadResult
	join := p.joinOffsetToReport(log, r, in, offsets.highWatermark)
	isCopy := p.role.copyRules.mayGiveUpRecords()
	valid := p.readUnlocked(func() {
		purges := log.PurgesDuring(func() { found, err = p.readLog(log, in, out, upTo, maxBytes, oneBatch, req.Version, epochs) })
		if join != None && err == nil && out.DivergingEpoch < 0 {
			out.Purges = reportPurges(log, in, purges, offsets.highWatermark, join)
			// A mirror compares its last batch with the source's, so it must have none of its own.
			if end := offsets.end.Offset; found.StartPos.Offset >= end && !isCopy && (oneBatch || maxBytes >= emptyBatchBytes) {
				out.Records, err = batchForLastOffsets(log, out.Purges, end)
			}
			if out.Purges != nil && out.Records.Length > 0 {
				out.Purges.Epochs = epochsBetween(log, in.FetchOffset, purges.Compacted)
			}
		}
		for err == nil && r.bound == toLastStable && out.Records.Length > 0 {
			out.Aborted, err = found.AbortedTransactions(in.FetchOffset, upTo)
			decided := decidedBelow(err, upTo)
			if decided <= in.FetchOffset || decided >= upTo {
				break
			}
			// Barnabas serves the records before a transaction whose outcome is hidden by damage.
			out.dropRecords()
			upTo = decided
			found, err = p.readLog(log, in, out, upTo, maxBytes, oneBatch, req.Version, epochs)
		}
	})

	// The read held no lock, so that a hung disk blocks no role change. Meanwhile the follower may have
	// restarted, or the role may have changed.
	if valid && err == nil && r.follower && in.FetchOffset < offsets.end.Offset {
		err = p.admitFollower(req, in)
	}
	if !valid || err != nil {
		out.dropRecords()
	}
	if !valid {
		p.role.RUnlock()
		out.clear(nil)
		return p.read(now, req, r, in, out, maxBytes, oneBatch, record)
	}

	// A late fetch from a copy does not count in step 7.
	late := r.follower && epochs.isLateFetch(p, req, in, out, err)

	// 5. Leave an offset below the local log to remote storage.
	if errors.Is(err, kerr.OffsetMovedToTieredStorage) {
		out.setOffsets(offsets, p.state.leaderEpoch)
		p.role.RUnlock()
		p.belowLocalStart(req, r, out)
		return unknown
	}

	// 6. Return the error, or the log's offsets with the records.
	if err != nil {
		// A follower also responds OFFSET_OUT_OF_RANGE to an offset beyond its log, as in Kafka.
		// KIP-392 specifies OFFSET_NOT_AVAILABLE, but clients would retry that on the follower
		// forever and never reset their offset (hazard H39).
		p.role.RUnlock()
		p.setFetchError(out, err)
		return unknown
	}
	out.setOffsets(offsets, p.state.leaderEpoch)
	if r.bound == toLastStable && out.Aborted == nil {
		out.Aborted = []commitlog.AbortedTxn{}
	}

	// A follower is told of writes with acks=0 or acks=1 (commit_limit.go).
	out.LowAcks = r.follower && out.Records.Length > 0 && p.hasLowAcksFrom(now, in.FetchOffset)
	if (r.follower || req.WantsArrivals) && out.Records.Length > 0 {
		out.ArrivedMs = found.ArrivedMs()
	}

	// 7. Record a follower's position, which may raise the high watermark and expand the ISR.
	var s actions
	if record && r.follower && !late && out.DivergingEpoch < 0 {
		s = p.recordFollowerFetch(now, log, req, in, found.StartPos, offsets.end)
	}
	p.role.RUnlock()
	out.committedMore, s.highWatermark = s.highWatermark && s.broken == nil, false // readAll wakes
	p.performActions(s)
	return found.StartPos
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
func (p *Partition) readLog(
	log *commitlog.Log, in *FetchPartition, out *FetchResult, upTo int64, maxBytes int32, oneBatch bool,
	version int16, epochs servedEpochs,
) (commitlog.ReadResult, error) {
	nowhere := commitlog.ReadResult{StartPos: unknown}
	if in.LastFetchedEpoch >= 0 {
		epoch, endOffset, err := epochs.endOffsetFor(log, in.LastFetchedEpoch)
		if err != nil {
			return nowhere, err
		}
		if epoch < 0 || endOffset < 0 {
			return nowhere, kerr.OffsetOutOfRange
		}
		if in.FetchOffset < log.StartOffset() {
			return nowhere, kerr.OffsetOutOfRange
		}
		if epoch < in.LastFetchedEpoch || endOffset < in.FetchOffset {
			out.DivergingEpoch, out.DivergingEndOffset = epoch, endOffset
			return nowhere, nil
		}
	}
	res, err := log.Read(in.FetchOffset, commitlog.ReadOptions{MaxBytes: int(maxBytes), MinOneBatch: oneBatch, UpTo: upTo})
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
	out.Aborted, out.LowAcks, out.Purges = nil, false, nil
	out.ArrivedMs = 0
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
