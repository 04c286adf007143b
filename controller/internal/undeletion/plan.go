package undeletion

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"barnabas/controller/internal/logcheck"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension/logreport"
	"barnabas/internal/protocol/undelete"
	"barnabas/internal/storage/record"
	"barnabas/zkstate"
)

// This file decides, in pure functions, how a deleted topic comes back.

// returning is the plan for one partition.
type returning struct {
	undelete.Restored
	leaderEpoch int32          // above those of the logs; the markers are written in it
	commit      map[int64]bool // the outcome of each open transaction
	reset       bool           // see undelete.Markers.ResetProducers
	loss        string         // why the partition may lack committed records
	undecided   []int64        // the producers whose transaction has no known outcome
}

// ending says what is appended to the restored logs.
type ending struct {
	outcomes       []undelete.Outcome
	unknown        string // see undelete.Command.OpenTransactions
	resetProducers bool
}

// planReturn chooses the ISR of a partition from the logs that its replicas have restored.
//
// A whole log of an ISR member has all committed records. Without one, any replica may be the only
// one with some of them, and the most complete log may still lack some.
func planReturn(id int32, p undelete.Partition, logs map[int32]undelete.Log, live []int32, e ending) returning {
	r := returning{Restored: undelete.Restored{Partition: id}, leaderEpoch: p.LeaderEpoch + 1, commit: map[int64]bool{}}
	reports := map[int32]logreport.Log{}
	present := lists.Filter(p.Replicas, func(b int32) bool { _, has := logs[b]; return has })
	var committed int64
	for _, b := range present {
		l := logreport.Log{End: logs[b].End, HighWatermark: min(logs[b].HighWatermark, logs[b].End)}
		for _, e := range logs[b].Epochs {
			l.Epochs, r.leaderEpoch = append(l.Epochs, logreport.Epoch(e)), max(r.leaderEpoch, e.Epoch+1)
		}
		reports[b], committed = l, max(committed, logs[b].HighWatermark)
	}
	if len(present) == 0 {
		if r.ISR = lists.Filter(p.Replicas, func(b int32) bool { return slices.Contains(live, b) }); len(r.ISR) == 0 {
			r.ISR = p.Replicas
		}
		if p.LeaderEpoch >= 0 {
			r.loss = "has no log: " + whyMissing(p.Replicas, live)
		}
		return r
	}
	whole := lists.Filter(present, func(b int32) bool { return logs[b].Whole && slices.Contains(p.ISR, b) })
	among := whole
	if len(whole) == 0 {
		among = present
	}
	best, equal := logcheck.MostComplete(among, reports)
	r.End, r.ISR = logs[best].End, equal
	switch missing := lists.Without(p.Replicas, present); {
	case len(whole) > 0:
	case len(missing) > 0:
		r.loss = "may lack records: " + whyMissing(missing, live)
	case committed > r.End:
		r.loss = fmt.Sprintf("ends at offset %d, but offsets below %d were committed", r.End, committed)
	case p.LeaderEpoch >= 0:
		r.loss = "may lack records: every ISR member may have lost some, as in a power loss"
	}
	for _, producer := range logs[best].Open {
		commit, known := outcomeOf(e.outcomes, id, producer)
		if !known && e.unknown == "" {
			r.undecided = append(r.undecided, producer)
			continue
		}
		if r.commit[producer] = commit || !known && e.unknown == undelete.Commit; r.commit[producer] {
			r.Committed++
		} else {
			r.Aborted++
		}
		r.End++
	}
	if e.resetProducers && r.End > 0 {
		// This step makes the leader write the reset with the first new batch, unless markers come first.
		r.leaderEpoch += record.MinProducerResetEpoch
		if r.reset = r.needsMarkers(); r.reset {
			r.End++
		}
	}
	if r.needsMarkers() {
		r.ISR = []int32{best} // only it gets them
	}
	return r
}

func (r returning) needsMarkers() bool { return len(r.commit) > 0 }

func whyMissing(replicas, live []int32) string {
	if down := lists.Without(replicas, live); len(down) > 0 {
		return "brokers that are down: " + lists.Join(down)
	}
	return "brokers that have not kept it, as when short of disk space or on Apache Kafka: " + lists.Join(replicas)
}

// outcomeOf returns how a transaction has ended. Outcomes that contradict each other say nothing.
func outcomeOf(outcomes []undelete.Outcome, partition int32, producer int64) (commit, known bool) {
	commit = slices.Contains(outcomes, undelete.Outcome{Partition: partition, ProducerID: producer, Commit: true})
	abort := slices.Contains(outcomes, undelete.Outcome{Partition: partition, ProducerID: producer})
	return commit && !abort, commit != abort
}

// savedNotes is what the coordinators have saved of a deleted topic.
type savedNotes struct {
	undelete.Note
	unsaved    int // the partitions of __consumer_offsets that no note has completely
	unreadable int // notes

	names    map[string]bool // of the znodes that were read
	seen     map[groupPartition]bool
	complete map[int32]bool
	newestAt time.Time // when a coordinator last showed that it is saving offsets
}

type groupPartition struct {
	group     string
	partition int32
}

// merge adds later notes of a record. The earliest note that has a group's offset counts.
func (all *savedNotes) merge(notes []zkstate.Result, offsetsPartitions int) {
	if all.seen == nil {
		all.seen = map[groupPartition]bool{}
		all.complete = map[int32]bool{}
	}
	for _, r := range notes {
		var n undelete.Note
		if r.Err != nil || json.Unmarshal(r.Data, &n) != nil || n.Version != undelete.Version {
			all.unreadable++
			continue
		}
		for _, o := range n.Offsets {
			if k := (groupPartition{string(o.Group), o.Partition}); !all.seen[k] {
				all.seen[k] = true
				all.Offsets = append(all.Offsets, o)
			}
		}
		for _, p := range n.Complete {
			all.complete[p] = true
		}
		all.Outcomes = append(all.Outcomes, n.Outcomes...)
	}
	all.unsaved = max(offsetsPartitions-len(all.complete), 0)
}

// moreMayCome reports whether to wait for further notes. Some coordinators never write one, as on
// Apache Kafka, so the wait ends when none has come for a while. That is longer if there are many
// offsets, which keep the coordinators busy.
func (n savedNotes) moreMayCome(now time.Time) bool {
	const perOffset = 100 * time.Microsecond
	patience := min(coordinatorPatience+time.Duration(len(n.Offsets))*perOffset, brokerPatience/2)
	return n.unsaved > 0 && now.Sub(n.newestAt).Abs() < patience
}

// inSteps splits offsets into at least one step, each with about offsetsPerStep. A group stays in one
// step, since a broker reports only which groups it has restored.
func inSteps(offsets []undelete.Offset) (steps [][]undelete.Offset) {
	slices.SortStableFunc(offsets, func(a, b undelete.Offset) int { return bytes.Compare(a.Group, b.Group) })
	from := 0
	for i := range offsets {
		if i-from >= offsetsPerStep && !bytes.Equal(offsets[i].Group, offsets[i-1].Group) {
			steps = append(steps, offsets[from:i])
			from = i
		}
	}
	return append(steps, offsets[from:])
}

// gaps says why groups may lack their offsets. An unreadable note may be the first part of one that
// claims to be complete.
func (n savedNotes) gaps(topicID string, offsetsPartitions int) (why []string) {
	if n.unreadable > 0 {
		why = append(why, fmt.Sprintf("groups may lack their offsets: %d of the znodes below %s could not be read", n.unreadable, undelete.Path(topicID)))
	}
	if n.unsaved > 0 {
		why = append(why, fmt.Sprintf("groups may lack their offsets: none were saved for %d of the %s of %s, "+
			"as when their coordinators are down or on Apache Kafka", n.unsaved, phrase.Count(offsetsPartitions, "partition"), offsetsTopic))
	}
	return why
}
