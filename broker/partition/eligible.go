package partition

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/elr"
	"barnabas/internal/protocol/refusal"
	"barnabas/internal/storage/commitlog"
)

// limitNotRemoved is the error message for an acks=1 write that a commit limit has stopped.
const limitNotRemoved = "The ISR is below min.insync.replicas, and replicas outside it are eligible leaders. " +
	"The leader accepts acks=1 writes once the controller has ended that eligibility, which needs ZooKeeper."

// The errors for such a write. Producers retry both.
var (
	errLimitBeforeAppend = refusal.New(kerr.NotEnoughReplicas, limitNotRemoved)
	errLimitAfterAppend  = refusal.New(kerr.NotEnoughReplicasAfterAppend, limitNotRemoved)
)

// reviewLimitLocked follows each step of the core; see commit_limit.go. The caller holds role and state.
func (p *Partition) reviewLimitLocked(log *commitlog.Log) *ISRChange {
	c, minISR := &p.state.core, log.Config().MinInsync
	if c.role != roleLeader || c.limit == nil && !c.underMinISR(minISR) {
		return nil
	}
	controller := p.m.limitsController.Load()
	if p.role.mirrorRules.mayGiveUpRecords() {
		controller = 0 // a copy has the source's leader epochs, and may give up committed records
	}
	return c.reviewLimit(p.m.cfg.Now(), log, minISR, controller)
}

// renewLimits sends the commit limits to a new controller, or removes them if it takes none.
func (m *Manager) renewLimits(req *LeaderAndISR) {
	var controller int32
	if req.TakesLimits && !m.cfg.NoEligibleReplicas {
		controller = req.ControllerEpoch
	}
	if m.limitsController.Swap(controller) != controller {
		for _, p := range m.All() {
			p.reviewLimit()
		}
	}
}

// reviewLimit is for the changes that are no step of the core.
func (p *Partition) reviewLimit() { p.asLeader(func(*commitlog.Log) actions { return actions{} }) }

// afterLimitRefusal is called when a commit limit has refused a write before its append. It ends
// the wait of earlier writes, and requests the removal again if the controller has rejected it.
func (p *Partition) afterLimitRefusal() {
	p.state.Lock()
	logged := p.state.refusalLogged
	p.state.refusalLogged = true
	p.state.Unlock()
	if !logged {
		p.m.cfg.Log.WithField("partition", p.tp.String()).Warn("Refusing acks=1 writes. " + limitNotRemoved)
	}
	p.producers.Wake()
	p.reviewLimit()
}

// hasLowAcksFrom reports whether a follower that fetches from offset is told of a write with low
// acks. The caller holds role.
func (p *Partition) hasLowAcksFrom(now time.Time, offset int64) bool {
	if p.minISR() < 2 {
		return false // no leader stores a limit, so the followers need not decode the field
	}
	p.state.Lock()
	defer p.state.Unlock()
	return p.state.hasLowAcksFrom(now, offset)
}

// noteFetchedLowAcks notes that the leader has recently accepted a write with low acks.
func (p *Partition) noteFetchedLowAcks() {
	p.state.Lock()
	defer p.state.Unlock()
	p.state.lowAcksAt = p.m.cfg.Now()
}

// becomeEligible reports whether a log has all records below the commit limit of a leaderless
// partition. If so, it takes over the last leader's high watermark and log start offset, as a fetch
// would have. A leader below min.insync.replicas could not raise the high watermark by itself.
func (m *Manager) becomeEligible(log *commitlog.Log, o *LeaderAndISRPartition) bool {
	p := m.lookup(log.TP())
	applies := o.Limit != nil && !o.mirrorRules().mayGiveUpRecords() && !m.doubtState.olderZooKeeper.Load()
	if m.cfg.NoEligibleReplicas || !applies || p == nil || !hasAllBelow(log, o.Limit) {
		return false
	}
	p.io.Lock()
	defer p.io.Unlock()
	start := o.Limit.LogStart
	if committed := max(start, o.Limit.HighWatermark); committed > log.HighWatermark() {
		log.SetHighWatermark(committed)
	}
	if start <= log.StartOffset() {
		return true
	}
	_, err := log.AdvanceStartOffset(start, "leader offset increment")
	return err == nil
}

// hasAllBelow relies on the rule that two logs with the same leader epoch at an offset are equal up
// to that offset. So it does not matter how the broker stopped, or whether its disk was restored.
func hasAllBelow(log *commitlog.Log, limit *elr.Limit) bool {
	intact := log.Err() == nil && !lacksRecords(log) && !log.LacksCommitted()
	if !intact || log.EndOffset() < limit.Offset || log.HighWatermark() > limit.Offset {
		return false
	}
	if epoch, known := log.EpochAt(limit.Offset - 1); known && limit.LastEpoch != None {
		return epoch == limit.LastEpoch
	}
	return limit.LogStart == limit.Offset && log.HighWatermark() == limit.Offset // all records are deleted
}
