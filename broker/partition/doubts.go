package partition

// A doubt marks a replica that may lack committed records at the end of its log. This file decides,
// without I/O, which replicas are in doubt; incomplete_logs.go acts on the doubts, and
// logdir_generation.go stores them.
//
// Doubts are raised at startup, from the state of the log directories. A crash raises one unless the
// log reaches the end that the previous process had (package logends), or had flushed all committed
// records (flush_record.go). A doubt ends when the replica is seen outside the ISR, which it can
// rejoin only by catching up, or when the controller has compared its log with the others.

import (
	"maps"
	"slices"

	"barnabas/broker/partition/logends"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/storage/commitlog"
)

// lossDoubts records which of this broker's replicas may lack committed records.
type lossDoubts struct {
	byPartition map[topicref.TopicPartition]logreport.Doubt // has no entries with logreport.None
	// forMissingLogs is the doubt that applies to replicas without a log. It is cleared by the
	// first LeaderAndIsr request, which names all replicas of the broker.
	forMissingLogs logreport.Doubt
	// flushed has the replicas with a flush record. A false entry is a revoked record that may still
	// be on disk.
	flushed    map[topicref.TopicPartition]bool
	allFlushed bool
	// lostWrites is set if a log may have lost unflushed records, even uncommitted ones. The first
	// LeaderAndIsr request clears it, and leaves in resuming the replicas for which it still matters.
	lostWrites bool
	resuming   map[topicref.TopicPartition]bool
	// lostMemory narrows lostWrites to a crash that also took the log ends, as a power loss does.
	lostMemory bool
	unsaved    bool
}

// foundLog describes a log found at startup.
type foundLog struct {
	tp       topicref.TopicPartition
	dir      string
	end      int64
	recovery commitlog.Recovery
}

// Recorded is what is known of a starting broker from outside its log directories.
type Recorded struct {
	Generation int64 // generation of its log directories; 0 if Kafka or an older release ran last
	HasTopics  bool  // the cluster has topics, so the broker may have had replicas
	// OlderZooKeeper is set if ZooKeeper is an earlier copy, whose ISRs the broker may have left since.
	OlderZooKeeper bool

	LogEnds *logends.Previous // where the logs of the previous process ended
}

// doubtsAtStart derives the doubts from the state of the log directories at startup.
func doubtsAtStart(dirs []commitlog.DirAtStart, logs []foundLog, recorded Recorded) lossDoubts {
	d := lossDoubts{byPartition: map[topicref.TopicPartition]logreport.Doubt{}}
	d.flushed, d.allFlushed = flushRecordsIn(dirs)
	ofDir, generations := map[string]logreport.Doubt{}, map[string]int64{}
	var newest commitlog.ReplicaState
	for _, dir := range dirs {
		generations[dir.Path] = dir.State.Generation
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
	d.forMissingLogs, d.lostWrites = max(d.forMissingLogs, logreport.Doubt(newest.Absent)), newest.LostWrites
	for _, tp := range slices.SortedFunc(maps.Keys(newest.Doubts), topicref.TopicPartition.Compare) {
		d.raise(tp, logreport.Doubt(newest.Doubts[tp]))
	}
	hosted, anyKnown := make(map[topicref.TopicPartition]bool, len(logs)), false
	for _, l := range logs {
		hosted[l.tp] = true
		if recorded.OlderZooKeeper {
			d.raise(l.tp, logreport.Unverified)
		}
		end, known := recorded.LogEnds.End(generations[l.dir], l.tp.Topic, l.tp.Partition)
		whole := known && l.end >= end && (recorded.LogEnds.Exact() || l.recovery.Truncated == 0)
		shortened := recorded.LogEnds.Shortened(generations[l.dir], l.tp.Topic, l.tp.Partition, l.end)
		anyKnown = anyKnown || known
		d.lostWrites = d.lostWrites || ofDir[l.dir] == logreport.Crashed && !whole
		switch {
		case ofDir[l.dir] == logreport.Suspect && !shortened:
			d.raise(l.tp, logreport.Outdated)
		case ofDir[l.dir] == logreport.Crashed && shortened:
			d.raise(l.tp, logreport.Shortened)
		case ofDir[l.dir] != logreport.Crashed || !whole && !d.allFlushed && !d.flushed[l.tp]:
			d.raise(l.tp, ofDir[l.dir])
		}
		// A damaged batch above the recovery point looks like a torn write, but it may have been
		// committed after the last checkpoint.
		if l.recovery.Truncated > 0 && !whole || l.recovery.LostCommitted() {
			d.raise(l.tp, logreport.Suspect)
		}
	}
	d.lostMemory = newest.LostWrites || d.lostWrites && !anyKnown && recorded.Generation > 0
	for _, dir := range dirs {
		for _, tp := range dir.Missing {
			if !hosted[tp] { // a log found in another directory was moved, not lost
				d.raise(tp, logreport.Suspect)
			}
		}
	}
	return d
}

// flushRecordsIn returns the flush records on which all directories agree. One that was offline has
// missed the later changes.
func flushRecordsIn(dirs []commitlog.DirAtStart) (flushed map[topicref.TopicPartition]bool, all bool) {
	flushed = map[topicref.TopicPartition]bool{}
	for _, dir := range dirs {
		for _, tp := range dir.State.Flushed {
			flushed[tp] = !slices.ContainsFunc(dirs, func(o commitlog.DirAtStart) bool {
				_, found := slices.BinarySearchFunc(o.State.Flushed, tp, topicref.TopicPartition.Compare)
				return !found
			})
		}
	}
	return flushed, !slices.ContainsFunc(dirs, func(o commitlog.DirAtStart) bool { return !o.State.AllFlushed })
}

// setFlushed adds or revokes a replica's flush record.
func (d *lossDoubts) setFlushed(tp topicref.TopicPartition, flushed bool) {
	if _, recorded := d.flushed[tp]; recorded || flushed {
		d.flushed[tp] = flushed
	}
}

// reviewFlushRecord precedes each role change. It revokes the flush record of a replica that is to
// follow.
func (d *lossDoubts) reviewFlushRecord(self int32, o *LeaderAndISRPartition) {
	tp := topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition}
	if _, o.flushRecorded = d.flushed[tp]; o.flushRecorded && o.Leader != self && o.Leader != None {
		d.flushed[tp], d.unsaved = false, true
	}
}

// reviewResumption notes whether a request may make a replica that lost unflushed records the leader
// in an epoch that it has led before. Its log cannot tell, since all records of that epoch may be
// gone. A controller that saw the restart has started a new epoch, so only a state that an earlier
// controller wrote can have the old one.
//
// The controller itself starts a new epoch for the last ISR member, unless that is the only replica.
// That one needs it too: a mirror or a consumer may have the lost records, and compares by epoch.
func (d *lossDoubts) reviewResumption(self, controllerEpoch int32, o *LeaderAndISRPartition) {
	tp := topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition}
	only := len(o.Replicas) == 1 && d.lostMemory && o.controllerComparesLogs // Kafka's would not elect it again
	o.mayResume = (d.lostWrites || d.resuming[tp]) && o.Leader == self && (len(o.ISR) > 1 || only) && o.ControllerEpoch < controllerEpoch
	if !o.mayResume {
		delete(d.resuming, tp)
		return
	}
	if d.resuming == nil {
		d.resuming = map[topicref.TopicPartition]bool{}
	}
	d.resuming[tp] = true
}

// forgetRevoked forgets the revoked flush records that are not in saved, the state now on disk.
func (d *lossDoubts) forgetRevoked(saved commitlog.ReplicaState) {
	//purecore:anyorder each entry is judged by itself
	for tp, flushed := range d.flushed {
		if _, onDisk := slices.BinarySearchFunc(saved.Flushed, tp, topicref.TopicPartition.Compare); !flushed && !onDisk {
			delete(d.flushed, tp)
		}
	}
}

func (d *lossDoubts) raise(tp topicref.TopicPartition, to logreport.Doubt) {
	if to = to.And(d.byPartition[tp]); to != d.byPartition[tp] {
		d.byPartition[tp], d.unsaved = to, true
	}
}

func (d *lossDoubts) drop(tp topicref.TopicPartition) {
	if d.byPartition[tp] != logreport.None {
		delete(d.byPartition, tp)
		d.unsaved = true
	}
}

// applyState updates the doubt about a partition from a LeaderAndIsr request.
func (d *lossDoubts) applyState(self int32, o *LeaderAndISRPartition, hasLog bool) {
	tp := topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition}
	if !hasLog {
		d.raise(tp, d.forMissingLogs)
	}
	d.reviewFlushRecord(self, o)
	switch doubt := d.byPartition[tp]; {
	case doubt == logreport.None:
	case o.IsNew && o.LeaderEpoch == 0, o.Compared, !slices.Contains(o.ISR, self), isOnlyCopy(self, o):
		d.drop(tp)
	case doubt.Level() == logreport.Suspect:
	case !o.controllerComparesLogs:
		d.drop(tp) // this controller does not compare logs, so nothing can verify the replica
	default:
		d.raise(tp, logreport.Unverified)
	}
}

// isEmptied reports whether a request names the only replica of a partition that has had a leader
// before, and the log directories show that its missing log was lost. It must precede applyState.
func (d *lossDoubts) isEmptied(self int32, o *LeaderAndISRPartition, hasLog bool) bool {
	doubt := d.byPartition[topicref.TopicPartition{Topic: o.Topic, Partition: o.Partition}].And(d.forMissingLogs)
	return !hasLog && doubt.Level() == logreport.Suspect && !o.IsNew && slices.Contains(o.ISR, self) && isOnlyCopy(self, o)
}

// isOnlyCopy reports whether no other replica was ever relied on for the partition's records.
func isOnlyCopy(self int32, o *LeaderAndISRPartition) bool {
	return len(o.ISR) == 1 && replicasWithoutAdding(o) < 2 && !slices.Contains(o.Adding, self)
}

// finishRequest is called after the last partition of a LeaderAndIsr request, and drops the doubts
// about replicas that no longer exist. named holds the request's partitions that are in doubt.
func (d *lossDoubts) finishRequest(named map[topicref.TopicPartition]logreport.Doubt, mayExist func(topicref.TopicPartition) bool) {
	if d.forMissingLogs != logreport.None || d.lostWrites {
		d.forMissingLogs, d.lostWrites, d.unsaved = logreport.None, false, true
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
	s := commitlog.ReplicaState{Generation: generation, Absent: int8(d.forMissingLogs), Doubts: make(map[topicref.TopicPartition]int8, len(d.byPartition))}
	//purecore:anyorder a copy
	for tp, doubt := range d.byPartition {
		s.Doubts[tp] = int8(doubt)
	}
	s.AllFlushed, s.LostWrites = d.allFlushed, d.lostWrites || len(d.resuming) > 0
	s.Flushed = slices.DeleteFunc(slices.SortedFunc(maps.Keys(d.flushed), topicref.TopicPartition.Compare),
		func(tp topicref.TopicPartition) bool { return !d.flushed[tp] })
	return s
}
