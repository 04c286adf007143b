package remoterecovery

import (
	"cmp"
	"slices"

	"barnabas/broker/tiering/tier"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/tools/workflow/recovery"
)

// metadata is what the records of __remote_log_metadata say of each segment.
type metadata map[tier.Partition]map[tier.ID]recorded

type recorded struct {
	state     tier.State
	lastEpoch int32
	start     int64
	newestMs  int64
	rebuilt   bool // its first record is from RebuildMetadata
}

// apply applies the value of a record. Like a broker, it skips one that cannot be decoded. Unlike a
// broker, it remembers every deleted segment.
func (m metadata) apply(value []byte) {
	r, err := tier.Decode(value)
	if err != nil {
		return
	}
	switch s, known := m[r.Partition][r.Segment.ID]; {
	case r.Kind == tier.DeletePartition:
		for id := range m[r.Partition] {
			m[r.Partition][id] = recorded{state: tier.DeleteStarted}
		}
	case r.Kind == tier.AddSegment && !known:
		if m[r.Partition] == nil {
			m[r.Partition] = map[tier.ID]recorded{}
		}
		m[r.Partition][r.Segment.ID] = recorded{tier.CopyStarted, r.Segment.LastEpoch(), r.Segment.Start, r.Segment.MaxTimestamp, r.Segment.Broker == noBroker}
	case r.Kind == tier.UpdateSegment && known:
		s.state = max(s.state, r.Segment.State)
		m[r.Partition][r.Segment.ID] = s
	}
}

// Summarize implements recovery.Tiering.
func (Tiering) Summarize(log *commitlog.Log) (partitions []recovery.RemotePartition, _ error) {
	m := metadata{}
	err := m.readLog(log)
	for p, segments := range m {
		summary, finished := recovery.RemotePartition{Topic: p.Topic, TopicID: p.TopicID.String(), Partition: p.Index}, false
		var first int64
		for _, s := range segments {
			summary.HighestEpoch = max(summary.HighestEpoch, s.lastEpoch)
			if s.state == tier.CopyFinished && (!finished || s.start < first) {
				finished, first, summary.OldestMs = true, s.start, max(0, s.newestMs)
			}
		}
		if finished {
			partitions = append(partitions, summary)
		}
	}
	slices.SortFunc(partitions, func(a, b recovery.RemotePartition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.TopicID, b.TopicID), cmp.Compare(a.Partition, b.Partition))
	})
	return partitions, err
}

func (m metadata) readLog(log *commitlog.Log) error {
	for next := log.LocalStartOffset(); next < log.EndOffset(); {
		read, err := log.Read(next, commitlog.ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: log.EndOffset()})
		if err != nil || read.Bytes == 0 {
			return err
		}
		data, err := read.Range.ReadAll()
		read.Range.Release()
		if err != nil {
			return err
		}
		// The range may end inside a batch, but its first one is whole.
		for first := true; len(data) > 0; first = false {
			var e record.Entry
			if e, data, err = record.NextEntry(data); err != nil && first {
				return err
			} else if err != nil {
				break
			}
			for r, err := range e.Records(log.Limits()) {
				if err == nil && !e.IsControl() {
					m.apply(r.Value)
				}
			}
			next = e.LastOffset() + 1
		}
	}
	return nil
}
