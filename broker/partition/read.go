package partition

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/commitlog"
	"barnabas/broker/vfs"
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
// The log's offsets are taken once, before the read. So a consumer never gets records above the
// high watermark that its response reports (hazard H42), and an append that happens during a
// follower's fetch does not keep that follower out of sync.
func (p *Partition) read(
	now time.Time, req *FetchRequest, r fetchClient, in *FetchPartition, out *FetchResult, maxBytes int32, oneBatch,
	record bool,
) commitlog.Position {
	p.role.RLock()
	log, err := p.localLog(in.CurrentLeaderEpoch, r.leaderOnly)
	if err == nil && !in.TopicID.IsZero() {
		if id := log.TopicID(); !id.IsZero() && id != in.TopicID {
			err = kerr.InconsistentTopicID
		}
	}
	if err == nil && r.follower {
		err = p.admitFollower(req, in)
	}
	if err != nil {
		p.role.RUnlock()
		p.setFetchError(out, err)
		return unknown
	}

	if preferred, ok := p.preferredReplica(req, r, in, log, now); ok {
		out.PreferredReadReplica = preferred
		out.HighWatermark, out.LogStartOffset, out.LastStableOffset = log.HighWatermark(), log.StartOffset(), log.LastStableOffset()
		p.role.RUnlock()
		return unknown
	}

	hw, start, stable, end := log.HighWatermark(), log.StartOffset(), log.LastStableOffset(), log.EndPosition()
	upTo := end.Offset
	switch r.bound {
	case toHighWatermark:
		upTo = hw
	case toLastStable:
		upTo = stable
	}
	if !r.follower && in.FetchOffset >= upTo && p.mayMissRecords() {
		p.role.RUnlock()
		out.clear(kerr.NotLeaderForPartition)
		return unknown
	}
	if p.isThrottled(log, r, req.ReplicaID) {
		upTo = min(upTo, in.FetchOffset)
	}
	var found commitlog.ReadResult
	copiedIn := p.copiedIn()
	valid := p.readUnlocked(func() {
		found, err = p.readLog(log, in, out, upTo, maxBytes, oneBatch, req.Version, copiedIn)
		for err == nil && r.bound == toLastStable && out.Records.Length > 0 {
			out.Aborted, err = found.AbortedTransactions(in.FetchOffset, upTo)
			decided := decidedBelow(err, upTo)
			if decided <= in.FetchOffset || decided >= upTo {
				break
			}
			// Serve the records before the transaction whose outcome is hidden by damage.
			out.Records.Release()
			out.Records = vfs.FileRange{}
			upTo = decided
			found, err = p.readLog(log, in, out, upTo, maxBytes, oneBatch, req.Version, copiedIn)
		}
	})
	if valid && err == nil && r.follower && in.FetchOffset < end.Offset {
		err = p.admitFollower(req, in) // the follower may have restarted while the read hung
	}
	if !valid || err != nil {
		out.Records.Release()
		out.Records = vfs.FileRange{}
	}
	if !valid {
		p.role.RUnlock()
		out.clear(nil)
		return p.read(now, req, r, in, out, maxBytes, oneBatch, record)
	}
	if r.follower && copiedIn != None {
		late := p.isLateFetch(req, in, out.DivergingEpoch >= 0 || errors.Is(err, kerr.OffsetOutOfRange))
		record = record && !late
	}
	if err != nil && errors.Is(err, kerr.OffsetMovedToTieredStorage) {
		out.HighWatermark, out.LogStartOffset, out.LastStableOffset, out.readEpoch = hw, start, stable, p.state.leaderEpoch
		p.role.RUnlock()
		p.belowLocalStart(req, r, out)
		return unknown
	}
	if err != nil {
		// A follower also responds OFFSET_OUT_OF_RANGE to an offset beyond its log, as in Kafka.
		// KIP-392 specifies OFFSET_NOT_AVAILABLE, but clients would retry that on the follower
		// forever and never reset their offset (hazard H39).
		p.role.RUnlock()
		p.setFetchError(out, err)
		return unknown
	}
	out.HighWatermark, out.LogStartOffset, out.LastStableOffset = hw, start, stable
	out.readEpoch = p.state.leaderEpoch
	if r.bound == toLastStable && out.Aborted == nil {
		out.Aborted = []commitlog.AbortedTxn{}
	}
	out.LowAcks = r.follower && out.Records.Length > 0 && p.hasLowAcksFrom(now, in.FetchOffset)

	var s actions
	if record && r.follower && out.DivergingEpoch < 0 {
		position := found.StartPos
		if position.Offset != in.FetchOffset {
			position = commitlog.Position{Offset: in.FetchOffset, SegmentBase: -1}
		}
		minISR := p.minISR()
		p.state.Lock()
		s = p.state.recordFollowerFetch(now, req.ReplicaID, position, in.LogStartOffset, req.ReplicaEpoch, end, minISR)
		p.applyStep(log, &s)
		p.state.Unlock()
	}
	p.role.RUnlock()
	out.committedMore, s.highWatermark = s.highWatermark && s.broken == nil, false // readAll wakes
	p.performActions(s)
	return found.StartPos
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
	version int16, copiedIn int32,
) (commitlog.ReadResult, error) {
	nowhere := commitlog.ReadResult{StartPos: unknown}
	if in.LastFetchedEpoch >= 0 {
		epoch, endOffset, err := endOffsetForEpoch(log, in.LastFetchedEpoch, copiedIn)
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
	out.Aborted, out.LowAcks = nil, false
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
