package recovery

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/zkstate"
)

// Partition is the plan for one partition. The first member of the ISR to start becomes its leader.
type Partition struct {
	Partition   int32   `json:"partition"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	LeaderEpoch int32   `json:"leader_epoch"`
	EndOffset   int64   `json:"end_offset"`

	chosen brokerLog // the zero value if no report has a log
}

const (
	epochMargin = logreport.RecoveryEpochMargin
	// highestUsableEpoch leaves room for the margin, and for the elections after it.
	highestUsableEpoch = math.MaxInt32 - 2*epochMargin
)

func (l brokerLog) lastEpoch() int32 {
	if len(l.Epochs) == 0 {
		return -1
	}
	return l.Epochs[len(l.Epochs)-1].Epoch
}

func (l brokerLog) epochAt(offset int64) (epoch int32, known bool) {
	for _, e := range l.Epochs {
		if e.Start <= offset {
			epoch, known = e.Epoch, true
		}
	}
	return epoch, known
}

// hasCommittedOf reports whether l has the records that the other log has and knows as committed.
func (l brokerLog) hasCommittedOf(other brokerLog) bool {
	committed := max(other.Start, min(other.HighWatermark, other.End))
	ours, oursKnown := l.epochAt(committed - 1)
	theirs, theirsKnown := other.epochAt(committed - 1)
	return l.End >= committed && (!oursKnown || !theirsKnown || ours == theirs)
}

// lacksEpoch reports whether l would show records of the epoch if it had any, and shows none.
func (l brokerLog) lacksEpoch(epoch int32) bool {
	return len(l.Epochs) > 0 && l.Epochs[0].Epoch < epoch && !slices.ContainsFunc(l.Epochs, func(e Epoch) bool { return e.Epoch == epoch })
}

// divergesFrom returns the offset from which l has records that the other log lacks. Like a follower's
// truncation, it drops l's last epochs until the other log has one, and compares where that one ends.
func (l brokerLog) divergesFrom(other brokerLog) int64 {
	end, common := l.End, int32(-1)
	for _, e := range slices.Backward(l.Epochs) {
		if common = e.Epoch; !other.lacksEpoch(e.Epoch) {
			break
		}
		end = e.Start
	}
	theirEnd := other.End
	if i := slices.IndexFunc(other.Epochs, func(e Epoch) bool { return e.Epoch > common }); i >= 0 {
		if theirEnd = other.Epochs[i].Start; theirEnd <= other.Start || i == 0 && len(other.Epochs) == reportedEpochs {
			theirEnd = end // the other log no longer shows where that epoch ended
		}
	}
	return max(min(end, theirEnd), l.Start)
}

func compareLogs(a, b brokerLog) int {
	rank := func(bad bool) int {
		if bad {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(rank(a.Offline), rank(b.Offline)), cmp.Compare(a.lastEpoch(), b.lastEpoch()), cmp.Compare(a.End, b.End),
		cmp.Compare(rank(a.Damaged), rank(b.Damaged)))
}

// mostComplete returns the log with the highest last epoch, and of those the longest. As in the
// controller's comparison, a log that lacks another's committed records loses: a leader commits
// records of earlier epochs without writing in its own. If every log lacks some, safe is false.
func mostComplete(logs []brokerLog) (best brokerLog, safe bool) {
	if len(logs) == 0 {
		return best, false
	}
	complete := slices.DeleteFunc(slices.Clone(logs), func(l brokerLog) bool {
		return slices.ContainsFunc(logs, func(other brokerLog) bool { return !l.hasCommittedOf(other) })
	})
	if len(complete) == 0 {
		return slices.MaxFunc(logs, compareLogs), false
	}
	return slices.MaxFunc(complete, compareLogs), true
}

// planPartition chooses the replicas and the ISR. Only logs that equal the most complete one are in
// the ISR, so the order in which the brokers start does not matter.
func (p *planner) planPartition(topic string, index int32, logs []brokerLog, before zkstate.ReplicaAssignment, factor, shift int) Partition {
	part := Partition{Partition: index, Replicas: p.chooseReplicas(logs, before, factor, shift+int(index))}
	if len(logs) == 0 {
		// A replica on a lost broker is the only one that can still have records, so the partition waits.
		part.ISR = slices.DeleteFunc(slices.Clone(part.Replicas), func(id int32) bool { return p.reported[id] })
		if len(part.ISR) == 0 {
			part.ISR = part.Replicas
		} else {
			p.note("%s-%d has no log in a report. It is offline until %s is back.", topic, index, phrase.Brokers(part.ISR))
		}
		return part
	}
	best, safe := mostComplete(logs)
	if leader, given := p.Leaders[topicref.TopicPartition{Topic: topic, Partition: index}]; given {
		if i := slices.IndexFunc(logs, func(l brokerLog) bool { return l.broker == leader }); i >= 0 {
			best = logs[i]
		} else {
			p.refuse("--leader names broker %d for %s-%d, but it has no log of that partition", leader, topic, index)
		}
	} else if !safe {
		var found []string
		for _, l := range logs {
			found = append(found, fmt.Sprintf("broker %d ends at offset %d in leader epoch %d", l.broker, l.End, l.lastEpoch()))
		}
		p.refuse("the logs of %s-%d have different committed records, as after an unclean election: %s. Choose one with --leader %[1]s-%[2]d=BROKER",
			topic, index, strings.Join(found, ", "))
	}
	part.EndOffset, part.chosen = best.End, best
	for _, id := range part.Replicas {
		if slices.ContainsFunc(logs, func(l brokerLog) bool { return l.broker == id && compareLogs(l, best) == 0 }) {
			part.ISR = append(part.ISR, id)
		}
	}
	var committed int64
	for _, l := range logs {
		committed = max(committed, l.HighWatermark)
		if from := l.divergesFrom(best); from < l.End {
			p.note("Broker %d has offsets %d to %d of %s-%d that the chosen log lacks, and will move them to its quarantine. They were acknowledged "+
				"if it was the last ISR member; --leader %[4]s-%[5]d=%[1]d keeps them instead.", l.broker, from, l.End-1, topic, index)
		}
		if l.Offline {
			p.note("The log of %s-%d on broker %d cannot be loaded, and was not compared.", topic, index, l.broker)
		}
	}
	if committed > best.End {
		p.note("%s-%d ends at offset %d, but offsets below %d were committed. Those records are lost.", topic, index, best.End, committed)
	}
	return part
}

// chooseReplicas keeps ZooKeeper's assignment if it covers all logs. Otherwise the partition has been
// reassigned or is unknown, and its replicas are the brokers that have a log or may have one.
func (p *planner) chooseReplicas(logs []brokerLog, before zkstate.ReplicaAssignment, factor, shift int) []int32 {
	var holders []int32
	for i := range logs {
		holders = append(holders, logs[(i+shift)%len(logs)].broker)
	}
	added := slices.DeleteFunc(slices.Clone(holders), func(id int32) bool { return slices.Contains(before.Replicas, id) })
	switch {
	case len(logs) == 0 && len(before.Replicas) == 0:
		for i := range factor {
			added = append(added, p.reports[(i+shift)%len(p.reports)].Broker)
		}
		return added
	case len(logs) == 0 || len(added) == 0 && !before.Reassigning():
		return before.Replicas
	}
	kept := slices.DeleteFunc(slices.Clone(before.Replicas), func(id int32) bool { return p.reported[id] && !slices.Contains(holders, id) })
	return append(kept, added...)
}

// nextLeaderEpoch returns an epoch above those of the logs and of the remote segments.
func (p *planner) nextLeaderEpoch(topic string, index int32, logs []brokerLog, used int32) int32 {
	for _, l := range logs {
		used = max(used, l.HighestEpoch)
	}
	if topic == transactionsTopic { // its leader epochs are the coordinator epochs in transaction markers
		for _, r := range p.reports {
			used = max(used, r.CoordinatorEpoch)
		}
	}
	if used > highestUsableEpoch {
		p.refuse("%s-%d has leader epoch %d, which is too high to continue from; check its logs with 'barnabas log verify'", topic, index, used)
		return used
	}
	// An earlier recovery raised every partition's epoch. A log that is empty, or was not written
	// since, does not show that, and running clients would ignore the metadata of its partition.
	if p.earlierMargins > max(used, 0) {
		used = p.earlierMargins + max(used, 0)%epochMargin
	}
	return used + epochMargin
}

// earlierMargins returns how far earlier recoveries may have raised the leader epochs: the highest
// epoch of any log, rounded down to a multiple of the margin.
func earlierMargins(reports []Report) int32 {
	var highest int32
	for _, report := range reports {
		for _, r := range report.Replicas {
			if r.HighestEpoch <= highestUsableEpoch {
				highest = max(highest, r.HighestEpoch)
			}
		}
	}
	return highest - highest%epochMargin
}

// aboveStoredEpoch returns the leader epoch for a partition, given the state in ZooKeeper, and whether
// that state is the planned one already.
func (p *planner) aboveStoredEpoch(topic string, part Partition) (epoch int32, written bool) {
	stored, err := zkstate.DecodePartitionState(p.tree[zkstate.PartitionStatePath(topic, part.Partition)].Data)
	switch {
	case err != nil:
	case stored.LeaderEpoch >= part.LeaderEpoch && stored.Leader < 0 && slices.Equal(stored.ISR, part.ISR):
		return stored.LeaderEpoch, true
	// After an earlier recovery, an idle partition's epoch is far above those in its logs.
	case stored.LeaderEpoch > part.LeaderEpoch-epochMargin && stored.LeaderEpoch <= highestUsableEpoch:
		return stored.LeaderEpoch + epochMargin, false
	}
	return part.LeaderEpoch, false
}

// putState writes a state without a leader, as the controller does when all brokers have stopped.
func (p *planner) putState(topic string, part Partition) {
	p.put(zkstate.PartitionStatePath(topic, part.Partition),
		zkstate.PartitionState{ControllerEpoch: p.ControllerEpoch, Leader: -1, LeaderEpoch: part.LeaderEpoch, ISR: part.ISR}.Encode())
}
