package recovery

import (
	"slices"

	"barnabas/internal/protocol/extension"
	"barnabas/zkstate"
	"barnabas/zkstate/losses"
)

// lossOf reports whether the chosen log of a partition lacks committed records, or may. A high
// watermark is checkpointed late, so it cannot show that the end of another log was uncommitted.
func (p *planner) lossOf(part Partition, logs []brokerLog, before zkstate.ReplicaAssignment) (_ extension.Loss, found bool) {
	best := part.chosen
	if best.Replica == nil {
		return extension.Loss{}, false
	}
	loss := extension.Loss{Partition: part.Partition, Cause: extension.LossRecovery, Leader: best.broker, LeaderEpoch: part.LeaderEpoch,
		End: best.End, Absent: p.uncompared(logs, before)}
	for _, l := range logs {
		from := l.divergesFrom(best)
		if from >= l.End {
			if from = best.End; l.HighWatermark <= from {
				continue
			}
		}
		other := extension.Loss{End: from, Committed: l.HighWatermark}
		if found = true; other.Known() && !loss.Known() || other.Known() == loss.Known() && other.End <= loss.End {
			loss.End, loss.Committed = other.End, other.Committed
		}
	}
	return loss, found || len(loss.Absent) > 0
}

// uncompared returns the brokers that may have had a log of a partition that no report shows. Without
// an assignment in ZooKeeper, any broker may have been a replica.
func (p *planner) uncompared(logs []brokerLog, before zkstate.ReplicaAssignment) []int32 {
	brokers := slices.Clone(p.Lost)
	for _, r := range p.reports {
		if len(r.EmptyDirs) > 0 {
			brokers = append(brokers, r.Broker)
		}
	}
	brokers = slices.DeleteFunc(brokers, func(id int32) bool {
		return slices.ContainsFunc(logs, func(l brokerLog) bool { return l.broker == id }) ||
			len(before.Replicas) > 0 && !slices.Contains(before.Replicas, id)
	})
	for _, l := range logs {
		if l.Offline {
			brokers = append(brokers, l.broker)
		}
	}
	slices.Sort(brokers)
	return slices.Compact(brokers)
}

// putLosses records losses as the controller does, so that `barnabas health` reports them.
func (p *planner) putLosses(topic string, lost []extension.Loss) {
	if len(lost) == 0 {
		return
	}
	p.withLosses = append(p.withLosses, topic)
	for i := range lost {
		lost[i].Time = p.reports[0].ScannedMs
	}
	at := losses.Path(topic)
	read := zkstate.Result{Data: p.tree[at].Data}
	if !p.exists(at) {
		read.Err = zkstate.ErrNoNode
	}
	// A full znode only counts further losses, and would count them again in every run.
	if data := losses.Add(topic, read, lost).Data; len(losses.Decode(topic, data).Losses) > len(losses.Decode(topic, read.Data).Losses) {
		p.put(at, data)
	}
}
