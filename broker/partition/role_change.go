package partition

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/lists"
	"barnabas/internal/storage/commitlog"
)

// This file changes the role of one replica.

// becomeLeader takes leadership in the request's epoch.
func (p *Partition) becomeLeader(o *LeaderAndISRPartition) error {
	p.io.Lock()
	s, err := p.becomeLeaderLocked(o)
	p.io.Unlock()
	if err != nil {
		return err
	}
	p.performActions(s)
	return nil
}

// becomeLeaderLocked has the three steps of Kafka's makeLeader, which are numbered, and Barnabas's
// additions between them. The caller holds io for writing.
func (p *Partition) becomeLeaderLocked(o *LeaderAndISRPartition) (actions, error) {
	// 1. Open or create the log.
	if err := p.makeLogLocked(o); err != nil {
		return actions{}, err
	}
	log := p.role.log
	p.endRecopy()

	// A log that may lack committed records does not lead, and offsets that the election did not count
	// are removed.
	if err := p.m.refuseIncompleteLog(log, o); err != nil {
		return actions{}, err
	}
	if err := p.truncateToReportedEnd(log, o); err != nil {
		return actions{}, err
	}
	p.setPolicy(log, o)
	if err := o.mirrorRules().prepareRole(p, log, o); err != nil {
		return actions{}, err
	}

	// 2. Record where the new leader epoch starts.
	if err := p.startEpoch(log, o); err != nil {
		return actions{}, err
	}
	if err := log.PrepareToLead(); err != nil {
		return actions{}, err
	}
	end := log.EndPosition()

	restoreHighWatermark(log)

	// 3. Take the ISR and the assignment, and try to raise the high watermark.
	return p.lead(log, o, end), nil
}

// startEpoch prepares the log for a leader epoch of this replica. The caller holds io for writing.
func (p *Partition) startEpoch(log *commitlog.Log, o *LeaderAndISRPartition) error {
	handled, err := o.mirrorRules().startEpoch(p, log, o)
	if handled {
		return err
	}
	return assignEpochStart(log, o.LeaderEpoch)
}

func assignEpochStart(log *commitlog.Log, leaderEpoch int32) error {
	if err := log.AssignEpochStart(leaderEpoch, log.EndOffset()); err != nil {
		return fmt.Errorf("record the start offset of leader epoch %d: %w", leaderEpoch, err)
	}
	return nil
}

// restoreHighWatermark raises a new leader's high watermark to the one that its log is presumed to have
// had. Below min.insync.replicas the high watermark would not rise again by itself.
func restoreHighWatermark(log *commitlog.Log) {
	if presumed := log.PresumedHighWatermark(); presumed > log.HighWatermark() {
		log.SetHighWatermark(presumed)
	}
}

// lead changes the role. end is the log end. The caller holds io for writing.
func (p *Partition) lead(log *commitlog.Log, o *LeaderAndISRPartition, end commitlog.Position) actions {
	log.HighWatermarkPosition() // may read the log, and then keeps the result for the call under the locks
	now := p.m.cfg.Now()
	p.role.Lock()
	defer p.role.Unlock()
	p.state.Lock()
	defer p.state.Unlock()
	wasAlone := p.state.isOnlyISRMember() && o.LeaderEpoch == p.state.leaderEpoch+1
	p.noteElectionLocked(now, log, o)

	p.role.mirrorRules = o.mirrorRules()
	p.state.lead(now, o, end, log.HighWatermarkPosition(), log.RecoveryPoint())
	p.leadership.Store(int64(o.LeaderEpoch) + 1)
	p.state.flushRecorded = o.flushRecorded
	p.noteISRLocked(wasAlone)
	p.reportChange()

	s := actions{highWatermark: p.state.maybeRaiseHighWatermark(now, end, log.Config().MinInsync)}
	p.applyStep(log, &s)
	p.m.stateChanges.WithField("partition", p.tp.String()).Debugf(
		"Leader in leader epoch %d from offset %d, partition epoch %d, high watermark %d, ISR %s, replicas %s",
		o.LeaderEpoch, end.Offset, o.PartitionEpoch, p.state.hw.Offset, lists.Join(o.ISR), lists.Join(o.Replicas))
	return s
}

// noteElectionLocked records an election for LeaderSince and for OnState. The caller holds role and
// state, and has not changed the role yet.
func (p *Partition) noteElectionLocked(now time.Time, log *commitlog.Log, o *LeaderAndISRPartition) {
	if p.state.role != roleLeader && o.LeaderEpoch > 0 && p.m.hasFollowed.Load() {
		p.leaderSince.Store(&now)
	}
	resumed := len(o.Replicas) == 1 && o.LeaderEpoch == lastRecordEpoch(log)
	if !resumed {
		p.noteStateLocked(log, p.state.hw.Offset)
	}
}

// lastRecordEpoch returns the leader epoch of the log's last record, or 0 without one.
func lastRecordEpoch(log *commitlog.Log) int32 {
	epoch, _ := log.EpochAt(log.EndOffset() - 1)
	return max(epoch, 0)
}

// noteStateLocked reports a new leader epoch, a smaller ISR or the end of a commit limit to OnState.
// Later records depend on it, and so do those that a leader has not committed before. The caller
// holds state.
func (p *Partition) noteStateLocked(log *commitlog.Log, committed int64) {
	if p.m.cfg.OnState == nil {
		return
	}
	end := log.EndOffset()
	if p.state.role != roleLeader {
		committed = end
	}
	p.m.cfg.OnState(p.tp, committed, end)
}

// becomeFollower makes the replica follow the request's leader.
func (p *Partition) becomeFollower(o *LeaderAndISRPartition) error {
	p.io.Lock()
	defer p.io.Unlock()
	p.leaderSince.Store(nil)
	p.reportedEnd.Store(nil)
	p.m.hasFollowed.Store(true)
	if err := p.makeLogLocked(o); err != nil {
		return err
	}
	if err := p.m.refuseIncompleteLog(p.role.log, o); err != nil {
		return err
	}
	p.setPolicy(p.role.log, o)
	if err := o.mirrorRules().prepareRole(p, p.role.log, o); err != nil {
		return err
	}
	p.reviewRecopy(o)
	p.follow(o)
	p.m.stateChanges.WithField("partition", p.tp.String()).Debugf("Follower of broker %d in leader epoch %d, log end offset %d, high watermark %d",
		o.Leader, o.LeaderEpoch, p.role.log.EndOffset(), p.role.log.HighWatermark())
	if o.Leader != None {
		p.recopyIfIncomplete()
	}
	return nil
}

// follow changes the role. The caller holds io for writing.
func (p *Partition) follow(o *LeaderAndISRPartition) {
	p.role.Lock()
	defer p.role.Unlock()
	if p.state.role == roleLeader {
		p.role.term++
	}
	p.role.keepsTruncated, p.role.mirrorRules = o.topicHasLosses, o.mirrorRules()
	p.role.isrAtEpochStart = o.ISR
	p.state.Lock()
	defer p.state.Unlock()
	p.state.follow(o)
	p.noteStateLocked(p.role.log, None)
	p.leadership.Store(0)
	p.reportChange()
}

func (p *Partition) makeLog(o *LeaderAndISRPartition) error {
	p.io.Lock()
	defer p.io.Unlock()
	return p.makeLogLocked(o)
}

// makeLogLocked opens or creates the partition's log. While a log directory is offline only a
// partition that is known to be new gets a new log: an older partition's log may be in the offline
// directory (hazard H45). The caller holds io for writing.
func (p *Partition) makeLogLocked(o *LeaderAndISRPartition) error {
	if p.role.dead != nil {
		return p.role.dead
	}
	m := p.m
	if p.role.log == nil {
		if m.logs.Get(p.tp) == nil && !o.IsNew {
			if dir := m.logs.OfflineDir(); dir != "" {
				return fmt.Errorf("log directory %s is offline and may hold the log: %w", dir, kerr.KafkaStorageError)
			}
		}
		if m.cfg.BeforeLog != nil {
			m.cfg.BeforeLog(p.tp.Topic, o.TopicID)
		}
		if m.refusesTiered(p.tp) {
			return errTiered
		}
		log, err := m.logs.GetOrCreate(p.tp, o.TopicID, false)
		if err != nil {
			return fmt.Errorf("open log: %w", err)
		}
		p.role.Lock()
		p.role.log = log
		p.role.logEnd = m.cfg.LogEnds.Track(p.tp.Topic, p.tp.Partition, log.EndOffset())
		p.resumeMoveLocked()
		p.role.Unlock()
	}
	if err := p.role.log.Err(); err != nil {
		return err
	}
	m.clearLossOutsideISR(p.role.log, o)
	if !o.TopicID.IsZero() && p.role.log.TopicID().IsZero() {
		return p.role.log.SetTopicID(o.TopicID)
	}
	return nil
}
