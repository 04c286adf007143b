package backup

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/storage/record"
)

type place struct {
	topic     string
	partition int32
}

// log is a partition as Fetch responses have it.
type log struct {
	start, end int64
	batches    []record.Batch
}

// snapshot is what a cluster has.
type snapshot struct {
	logs   map[place]log
	groups map[string]map[place]int64
}

// snapshot reads the topics whose names end in a suffix, and leaves that out of their names.
func (s *site) snapshot(suffix ...string) (all snapshot) {
	ending := strings.Join(suffix, "")
	cluster.Eventually(s.t, patience, func() error {
		ctx := lane.Patience(s.t)
		all = snapshot{map[place]log{}, map[string]map[place]int64{}}
		metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, s.client)
		if err != nil {
			return err
		}
		for _, t := range metadata.Topics {
			if name, found := strings.CutSuffix(*t.Topic, ending); found && !t.IsInternal {
				for _, p := range t.Partitions {
					if all.logs[place{name, p.Partition}], err = s.fetch(t, p); err != nil {
						return fmt.Errorf("%s-%d: %w", *t.Topic, p.Partition, err)
					}
				}
			}
		}
		groups, err := s.admin.ListGroups(ctx)
		for _, group := range groups.Groups() {
			offsets, failure := s.admin.FetchOffsets(ctx, group)
			err, all.groups[group] = errors.Join(err, failure, offsets.Error()), map[place]int64{}
			offsets.Each(func(o kadm.OffsetResponse) {
				if name, found := strings.CutSuffix(o.Topic, ending); found {
					all.groups[group][place{name, o.Partition}] = o.At
				}
			})
		}
		return err
	})
	return all
}

func (s *site) fetch(t kmsg.MetadataResponseTopic, p kmsg.MetadataResponseTopicPartition) (l log, _ error) {
	ctx, leader := lane.Patience(s.t), s.client.Broker(int(p.Leader))
	for timestamp, offset := range map[int64]*int64{-2: &l.start, -1: &l.end} {
		req := kmsg.NewPtrListOffsetsRequest()
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: *t.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{
			{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}
		resp, err := req.RequestWith(ctx, leader)
		if err == nil {
			err, *offset = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode), resp.Topics[0].Partitions[0].Offset
		}
		if err != nil {
			return l, err
		}
	}
	for next := l.start; next < l.end; {
		req, from := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		from.Partition, from.FetchOffset, from.PartitionMaxBytes = p.Partition, next, 8<<20
		req.Topics = []kmsg.FetchRequestTopic{{Topic: *t.Topic, TopicID: t.TopicID, Partitions: []kmsg.FetchRequestTopicPartition{from}}}
		resp, err := req.RequestWith(ctx, leader)
		if err == nil {
			err = kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		}
		if err != nil {
			return l, err
		}
		for b, rest, err := record.Next(resp.Topics[0].Partitions[0].RecordBatches); err == nil && next < l.end; b, rest, err = record.Next(rest) {
			l.batches, next = append(l.batches, b), b.LastOffset()+1
		}
	}
	return l, nil
}

// withoutPromotion removes the markers that the end of a restore has appended, in a later leader epoch.
func (l log) withoutPromotion() log {
	for n := len(l.batches); n > 0 && l.batches[n-1].IsControl() && l.batches[n-1].PartitionLeaderEpoch() > 0; n-- {
		l.end, l.batches = l.batches[n-1].BaseOffset(), l.batches[:n-1]
	}
	return l
}

// requireBatches compares a restored log with the batches that the source has had at its offsets.
func (s *site) requireBatches(at place, got log, source []record.Batch) {
	want := slices.DeleteFunc(slices.Clone(source), func(b record.Batch) bool { return b.LastOffset() < got.start || b.BaseOffset() >= got.end })
	require.Equal(s.t, len(want), len(got.batches), "batches of %v from %d to %d", at, got.start, got.end)
	for i, b := range want {
		require.True(s.t, bytes.Equal(b, got.batches[i]), "%v at offset %d", at, b.BaseOffset())
	}
}

// entry is a record of a compacted topic. A tombstone has no value.
type entry struct{ key, value string }

func (s *site) entries(l log) map[int64]entry {
	all := map[int64]entry{}
	for _, b := range l.batches {
		for r, err := range b.Records(record.Limits{}) {
			require.NoError(s.t, err)
			all[r.Offset] = entry{string(r.Key), string(r.Value)}
		}
	}
	return all
}

// latest returns the value of each key below an offset.
func latest(entries map[int64]entry, end int64) map[string]string {
	table := map[string]string{}
	for _, offset := range slices.Sorted(maps.Keys(entries)) {
		if e := entries[offset]; offset < end {
			if table[e.key] = e.value; e.value == "" {
				delete(table, e.key)
			}
		}
	}
	return table
}

// requireEntries compares a restored compacted log with all that was written, and with what the source
// still had after the point.
func (s *site) requireEntries(got log, written map[int64]entry, later log) {
	restored := s.entries(got)
	for offset, e := range restored {
		require.Equal(s.t, written[offset], e, "prices at offset %d", offset)
	}
	for offset := range s.entries(later) {
		require.True(s.t, offset >= got.end || restored[offset] != entry{}, "prices lacks offset %d", offset)
	}
	require.Equal(s.t, latest(written, got.end), latest(restored, got.end))
}
