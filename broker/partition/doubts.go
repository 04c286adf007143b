package partition

// A doubt marks a replica that may lack committed records at the end of its log. This file decides,
// without I/O, which replicas are in doubt; incomplete_logs.go acts on the doubts, and
// logdir_generation.go stores them.
//
// Doubts are raised at startup, from the state of the log directories. A doubt ends when the
// replica is seen outside the ISR, which it can rejoin only by catching up, or when the controller
// has compared its log with those of the other replicas.

import (
	"maps"
	"slices"

	"barnabas/broker/commitlog"
	"barnabas/internal/extension/logreport"
)

// lossDoubts records which of this broker's replicas may lack committed records.
type lossDoubts struct {
	byPartition map[commitlog.TopicPartition]logreport.Doubt // has no entries with logreport.None
	// forMissingLogs is the doubt that applies to replicas without a log. It is cleared by the
	// first LeaderAndIsr request, which names all replicas of the broker.
	forMissingLogs logreport.Doubt
	unsaved        bool
}

// foundLog describes a log found at startup.
type foundLog struct {
	tp       commitlog.TopicPartition
	dir      string
	recovery commitlog.Recovery
}

// Recorded is the state that ZooKeeper has stored about a starting broker.
type Recorded struct {
	Generation int64 // generation of its log directories; 0 if Kafka or an older release ran last
	HasTopics  bool  // the cluster has topics, so the broker may have had replicas
}

// doubtsAtStart derives the doubts from the state of the log directories at startup.
func doubtsAtStart(dirs []commitlog.DirAtStart, logs []foundLog, recorded Recorded) lossDoubts {
	d := lossDoubts{byPartition: map[commitlog.TopicPartition]logreport.Doubt{}}
	ofDir := map[string]logreport.Doubt{}
	var newest commitlog.ReplicaState
	for _, dir := range dirs {
		switch {
		case dir.State.Generation < recorded.Generation, dir.Blank && dir.State.Generation == 0 && recorded.HasTopics:
			ofDir[dir.Path] = logreport.Suspect
		// A directory without a clean-shutdown marker has crashed, unless it is blank and has no
		// generation: that is a first start.
		case !dir.Clean && (!dir.Blank || dir.State.Generation > 0):
			ofDir[dir.Path] = logreport.Crashed
		}
		d.forMissingLogs = max(d.forMissingLogs, ofDir[dir.Path])
		if dir.State.Generation > newest.Generation {
			newest = dir.State
		}
	}
	d.forMissingLogs = max(d.forMissingLogs, logreport.Doubt(newest.Absent))
	for _, tp := range slices.SortedFunc(maps.Keys(newest.Doubts), commitlog.TopicPartition.Compare) {
		d.raise(tp, logreport.Doubt(newest.Doubts[tp]))
	}
	hosted := make(map[commitlog.TopicPartition]bool, len(logs))
	for _, l := range logs {
		hosted[l.tp] = true
		d.raise(l.tp, ofDir[l.dir])
		// Any truncation during recovery raises a doubt. A damaged batch above the recovery point
		// looks like a torn write, but it may have been committed after the last checkpoint.
		if l.recovery.Truncated > 0 || l.recovery.LostCommitted() {
			d.raise(l.tp, logreport.Suspect)
		}
	}
	for _, dir := range dirs {
		for _, tp := range dir.Missing {
			if !hosted[tp] { // a log found in another directory was moved, not lost
				d.raise(tp, logreport.Suspect)
			}
		}
	}
	return d
}

func (d *lossDoubts) raise(tp commitlog.TopicPartition, to logreport.Doubt) {
	if to > d.byPartition[tp] {
		d.byPartition[tp], d.unsaved = to, true
	}
}

func (d *lossDoubts) drop(tp commitlog.TopicPartition) {
	if d.byPartition[tp] != logreport.None {
		delete(d.byPartition, tp)
		d.unsaved = true
	}
}

// applyState updates the doubt about a partition from a LeaderAndIsr request.
func (d *lossDoubts) applyState(self int32, o *LeaderAndISRPartition, hasLog bool) {
	tp := commitlog.TopicPartition{Topic: o.Topic, Partition: o.Partition}
	if !hasLog {
		d.raise(tp, d.forMissingLogs)
	}
	switch doubt := d.byPartition[tp]; {
	case doubt == logreport.None:
	case o.IsNew && o.LeaderEpoch == 0, o.Compared, !slices.Contains(o.ISR, self), isOnlyCopy(self, o):
		d.drop(tp)
	case doubt == logreport.Suspect:
	case !o.controllerComparesLogs:
		d.drop(tp) // this controller does not compare logs, so nothing can verify the replica
	case doubt == logreport.Crashed && len(o.ISR) == 1:
		// The checkpoints of the last ISR member cover all records that the other replicas have:
		// see NextGeneration.
		d.drop(tp)
	default:
		d.raise(tp, logreport.Unverified)
	}
}

// isOnlyCopy reports whether no other replica was ever relied on for the partition's records.
func isOnlyCopy(self int32, o *LeaderAndISRPartition) bool {
	return len(o.ISR) == 1 && replicasWithoutAdding(o) < 2 && !slices.Contains(o.Adding, self)
}

// finishRequest is called after the last partition of a LeaderAndIsr request, and drops the doubts
// about replicas that no longer exist. named holds the request's partitions that are in doubt.
func (d *lossDoubts) finishRequest(named map[commitlog.TopicPartition]logreport.Doubt, mayExist func(commitlog.TopicPartition) bool) {
	if d.forMissingLogs != logreport.None {
		d.forMissingLogs, d.unsaved = logreport.None, true
	}
	//purecore:anyorder each entry is judged by itself
	for tp := range d.byPartition {
		if named[tp] == logreport.None && !mayExist(tp) {
			d.drop(tp) // the partition was deleted, or is no longer assigned to this broker
		}
	}
}

// toReplicaState returns the state to write to the log directories.
func (d *lossDoubts) toReplicaState(generation int64) commitlog.ReplicaState {
	s := commitlog.ReplicaState{Generation: generation, Absent: int8(d.forMissingLogs), Doubts: make(map[commitlog.TopicPartition]int8, len(d.byPartition))}
	//purecore:anyorder a copy
	for tp, doubt := range d.byPartition {
		s.Doubts[tp] = int8(doubt)
	}
	return s
}
