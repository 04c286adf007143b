package partition

// This file is the one place where the rest of the package meets the mirror. A reader who follows an
// ordinary topic can skip each call of a mirrorRules method.
//
// The leader of a mirrored partition appends the source's batches as a follower would, with their
// offsets and leader epochs (mirrored.go), and refuses other writes. The leader's own epoch is above
// all of those and appears in no batch. The partition gives up records if its source has
// (realignment.go). A promotion makes it writable for good (promotion.go), and a drill for a while
// (drill.go).

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/commitlog"
)

// mirrorRules decides the appends, leader epochs and role changes of a mirrored partition. It is the
// zero value for an ordinary topic. Its methods then change nothing, unless the log's last leader epoch
// shows that the partition was mirrored and that this replica has yet to complete the promotion.
type mirrorRules struct{ mirror *mirrorstate.Topic }

// setMirrorRules gives a partition's state the rules that its request has for the topic.
func (m *Manager) setMirrorRules(req *LeaderAndISR, o *LeaderAndISRPartition) {
	o.Mirror = m.mirrorIn(req, o)
}

func (o *LeaderAndISRPartition) mirrorRules() mirrorRules { return mirrorRules{o.Mirror} }

// mirrorIn returns the znode of a request's mirrored topic, or nil.
func (m *Manager) mirrorIn(req *LeaderAndISR, o *LeaderAndISRPartition) *mirrorstate.Topic {
	if req.Mirrored == nil && m.cfg.MayBeMirrored != nil && m.cfg.MayBeMirrored(o.Topic) {
		return &mirrorstate.Topic{} // neither mirrored nor written to
	}
	if t := req.Mirrored[o.Topic]; t != nil && t.AppliesTo(o.TopicID) {
		return t
	}
	return nil
}

// isMirrored reports whether the log may have only the source's batches in a leader epoch.
func (r mirrorRules) isMirrored(leaderEpoch int32) bool {
	return r.mirror != nil && r.mirror.StateAt(leaderEpoch) != mirrorstate.Promoting
}

// mayGiveUpRecords reports whether a new leader epoch may truncate even committed records.
func (r mirrorRules) mayGiveUpRecords() bool { return r.mirror != nil }

// Appends and deletions.

// errReadOnlyMirror refuses a write. Kafka refuses writes to its internal topics with this code, so no
// client retries it.
var errReadOnlyMirror = fmt.Errorf("%.0wthe topic is a mirror of another cluster's, and read-only until it is promoted", kerr.InvalidTopicException)

// checkAppend returns the error for a write to the leader, or nil.
func (r mirrorRules) checkAppend(leaderEpoch int32) error {
	switch {
	case !r.isMirrored(leaderEpoch):
		return nil
	case r.mirror.State == mirrorstate.Promoting:
		return kerr.NotLeaderForPartition // until the controller has raised the leader epoch
	}
	return errReadOnlyMirror
}

// checkDeletion returns the error for a DeleteRecords request, or nil.
func (r mirrorRules) checkDeletion(leaderEpoch int32) error {
	if err := r.checkAppend(leaderEpoch); err != nil {
		return err
	}
	if r.mirror.InDrill() {
		return errInDrill
	}
	return nil
}

// hasMirroredRecords reports whether the log has the source's records and is going to follow the source,
// now or after a drill.
func (r mirrorRules) hasMirroredRecords(leaderEpoch int32) bool {
	return r.isMirrored(leaderEpoch) || r.mirror.InDrill()
}

// gapReported returns when the finding about a gap in a partition begins and ends, or zero times.
func (r mirrorRules) gapReported(partition int32) (since, until time.Time) {
	if r.mirror == nil {
		return time.Time{}, time.Time{}
	}
	for _, gap := range r.mirror.Gaps {
		if gap.Partition == partition {
			since = time.UnixMilli(gap.Time)
			return since, since.Add(mirrorstate.GapLifetime)
		}
	}
	return time.Time{}, time.Time{}
}

// Role changes. The caller holds io for writing.

// prepareRole is the step before each change of role.
func (r mirrorRules) prepareRole(p *Partition, log *commitlog.Log, o *LeaderAndISRPartition) error {
	return p.applyDrills(log, r.mirror, o)
}

// startEpoch prepares a log that is or was mirrored for a leader epoch of this replica. It
// returns false for an ordinary log, which it leaves alone.
func (r mirrorRules) startEpoch(p *Partition, log *commitlog.Log, o *LeaderAndISRPartition) (handled bool, err error) {
	switch {
	case r.isMirrored(o.LeaderEpoch):
		return true, p.realign(log, o)
	case defersReset(log, o.LeaderEpoch):
		return true, nil
	case !lacksMarkers(log, r.mirror, o.LeaderEpoch):
		return false, nil
	}
	if err := assignEpochStart(log, o.LeaderEpoch); err != nil {
		return true, err
	}
	return true, p.endSourceProducers(log, o.LeaderEpoch)
}

// A follower's truncations.

// committedMayDiverge reports whether even the committed records of a follower may differ from the
// leader's. latest is the last leader epoch in the follower's log.
func (r mirrorRules) committedMayDiverge(latest, leaderEpoch int32) bool {
	return r.isMirrored(leaderEpoch) || mirrorstate.PredatesPromotion(latest, leaderEpoch)
}

// mustForgetTransaction reports whether an empty log has an open transaction, for which the source
// may have deleted the marker.
func (r mirrorRules) mustForgetTransaction(log *commitlog.Log) bool {
	return r.mirror != nil && hasOpenTransaction(log)
}

// truncationOffset returns where a follower truncates whose log diverges from the leader's at offset.
func (r mirrorRules) truncationOffset(p *Partition, log *commitlog.Log, offset int64, leaderEpoch int32) int64 {
	if missedRealignment(log, r.mirror, p.tp.Partition, offset, leaderEpoch) {
		return beforeCompaction(log, offset)
	}
	return offset
}

// restoreStartOffset moves a log back to its start offset if a truncation has gone below it. The first
// batch then began below that offset, where the other mirrored replicas may end.
func (r mirrorRules) restoreStartOffset(log *commitlog.Log, start int64) error {
	if r.mirror == nil || log.EndOffset() >= start {
		return nil
	}
	return log.TruncateFullyAndStartAt(start, None)
}

// setAsideBeforeRestart keeps a follower's records if its leader has kept its own before it skipped
// deleted ones. Otherwise the last copy would have no replica. The caller holds truncating.
func (r mirrorRules) setAsideBeforeRestart(p *Partition, log *commitlog.Log) error {
	start, end := log.StartOffset(), log.EndOffset()
	if r.mirror == nil || start == end || log.Err() != nil {
		return nil
	}
	if !slices.ContainsFunc(r.mirror.Realignments, func(a mirrorstate.Realignment) bool {
		return a.Partition == p.tp.Partition && !a.Discard && end <= a.End && a.End < a.To
	}) {
		return nil
	}
	kept, err := log.SetAside(start)
	if kept != "" {
		p.m.cfg.Log.WithField("partition", p.tp.String()).Warnf(
			"Keeping offsets %d to %d, which the source has deleted, in %s; read them with 'barnabas log dump --records'", start, end-1, kept)
	}
	if commitlog.IsDamage(err) {
		return nil // no replica is left to repair from, so a retry would never end
	}
	return err
}

// Leader epochs in reads.

// servedEpochs responds to the leader epochs in requests. It stays valid without a lock.
type servedEpochs struct {
	// mirroredIn is the leader epoch if this replica leads a mirrored partition, or a promoted one
	// without new batches. It is None otherwise.
	mirroredIn int32
}

// servedEpochs returns those of a replica in its current role. The caller holds role.
func (r mirrorRules) servedEpochs(p *Partition) servedEpochs {
	if p.state.role == roleLeader && (r.isMirrored(p.state.leaderEpoch) || awaitsFirstBatch(p.role.log, p.state.leaderEpoch)) {
		return servedEpochs{p.state.leaderEpoch}
	}
	return servedEpochs{None}
}

// endOffsetFor returns what the log does, except that a mirrored leader also responds for the epochs
// up to its own, which the log lacks. Followers and consumers would take no result for a truncation.
func (e servedEpochs) endOffsetFor(log *commitlog.Log, epoch int32) (found int32, end int64, err error) {
	end = log.EndOffset() // read first: an append may start the requested epoch
	if latest, known := log.LatestEpoch(); epoch > e.mirroredIn || known && epoch <= latest {
		return log.ServedEndOffsetForEpoch(epoch)
	} else if known {
		return latest, end, nil
	}
	return epoch, end, nil
}

// isLateFetch reports whether a follower's fetch, which was read with the result out and err, says
// nothing about that follower's log. The caller holds role.
func (e servedEpochs) isLateFetch(p *Partition, req *FetchRequest, in *FetchPartition, out *FetchResult, err error) bool {
	if e.mirroredIn == None {
		return false
	}
	refused := out.DivergingEpoch >= 0 || errors.Is(err, kerr.OffsetOutOfRange)
	return p.precedesRefusedFetch(req, in, refused)
}

// refusedFetch is a fetch after which the follower truncates its log.
type refusedFetch struct {
	connection uint64
	offset     int64
}

// precedesRefusedFetch reports whether a fetch from a mirrored leader is an earlier attempt of one
// that was refused. The leader may have mirrored those records since, with the same leader epoch, so the fetch
// looks valid, although the follower no longer has them. The caller holds role.
func (p *Partition) precedesRefusedFetch(req *FetchRequest, in *FetchPartition, refused bool) bool {
	p.state.Lock()
	defer p.state.Unlock()
	i := findRemote(p.state.remotes, req.ReplicaID)
	if i < 0 {
		return false
	}
	last := &p.state.remotes[i].refused
	if refused && req.Connection > last.connection {
		*last = refusedFetch{req.Connection, in.FetchOffset}
	}
	return req.Connection < last.connection && in.FetchOffset == last.offset
}
