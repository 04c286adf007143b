package partition

// What a replica's log must not delete, by the controller's state of its topic.

import "barnabas/internal/storage/commitlog"

// setPolicy gives a log the policy of its next role. applyDrills then decides whether it is frozen. The
// caller holds io for writing.
func (p *Partition) setPolicy(log *commitlog.Log, o *LeaderAndISRPartition) {
	isMirrored, loss := o.mirrorRules().hasMirroredRecords(o.LeaderEpoch), lossReport(o)
	log.ChangePolicy(func(policy *commitlog.Policy) {
		*policy = commitlog.Policy{Freeze: policy.Freeze, IsMirrored: isMirrored, Loss: loss, Owner: logOwner{p}}
	})
}

// lossReport returns the time of the findings about lost records of a partition.
func lossReport(o *LeaderAndISRPartition) commitlog.LossReport {
	if o.topicHasLosses {
		// Until `barnabas log clear-loss`, any file in the quarantine may belong to a recorded loss.
		return commitlog.LossReport{Known: true, Until: commitlog.Forever}
	}
	since, until := o.mirrorRules().gapReported(o.Partition)
	return commitlog.LossReport{Known: true, Since: since, Until: until}
}

// logOwner is a partition as its log sees it.
type logOwner struct{ p *Partition }

func (o logOwner) StartMoved()       { o.p.reportChange() }
func (o logOwner) HoldsPurges() bool { return o.p.holdsPurges() }
