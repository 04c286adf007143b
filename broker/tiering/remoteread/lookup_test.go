package remoteread

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/fetcher"
	"barnabas/broker/partition"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

func (n *node) listOffset(ts int64) (found partition.FoundOffset, err error) {
	found.Timestamp, found.Offset, found.LeaderEpoch, err = n.m.ListOffset("t", 0, ts, false, -1, -1, 11)
	if lookup, ok := errors.AsType[*partition.RemoteLookup](err); ok {
		lookup.Start(func(f partition.FoundOffset, e error) { found, err = f, e })
		n.settle()
	}
	return found, err
}

func TestALookupByTimeOutlastsOnlyAShortOutage(t *testing.T) {
	for _, short := range []bool{true, false} {
		n := tieredLeader(t, history(4, 0, 3, 130, 100, false), 40, func(c *Config, _ *commitlog.Config) { c.Go = nil })
		n.store.down.Store(true)
		done := make(chan error, 1)
		n.r.FindTime(n.log, 0, n.log.LocalStartOffset(), 0, false, func(_ partition.FoundOffset, err error) { done <- err })
		require.Eventually(t, func() bool { return n.store.refused.Load() > 0 }, time.Minute, time.Millisecond)
		if short {
			n.store.down.Store(false)
			require.NoError(t, <-done)
		} else {
			n.pass(lookupRetryTime)
			require.ErrorIs(t, <-done, context.DeadlineExceeded)
		}
	}
}

func TestListOffsetsAgreesWithAScan(t *testing.T) {
	all := history(4, 0, 3, 130, 100, false)
	all[5].SetMaxTimestamp(began.UnixMilli()-10, true)
	all[70].SetMaxTimestamp(began.UnixMilli()-20, true)
	n := tieredLeader(t, all, 40, nil)
	check := func(ts int64, want partition.FoundOffset) {
		got, err := n.listOffset(ts)
		require.NoError(t, err)
		require.Equal(t, want, got, "time %d from offset %d", ts, n.log.StartOffset())
	}
	local := n.log.LocalStartOffset()
	for _, start := range []int64{0, all[6].LastOffset(), all[71].BaseOffset()} {
		_, err := n.log.AdvanceStartOffset(start, "test")
		require.NoError(t, err)
		var records []partition.FoundOffset
		newest := notFound
		for _, b := range all {
			for r := range b.Records(record.Limits{}) {
				if found := (partition.FoundOffset{Timestamp: r.Timestamp, Offset: r.Offset, LeaderEpoch: 3}); r.Offset >= start {
					if records = append(records, found); r.Timestamp > newest.Timestamp {
						newest = found
					}
				}
			}
		}
		for _, at := range records {
			check(at.Timestamp, records[slices.IndexFunc(records, func(r partition.FoundOffset) bool { return r.Timestamp >= at.Timestamp })])
		}
		check(newest.Timestamp+1, notFound)
		check(partition.TimeMax, newest)
		const earliestPendingUpload = -6
		for ts, offset := range map[int64]int64{
			partition.TimeEarliest: start, partition.TimeEarliestLocal: local, partition.TimeLatestTiered: local - 1, earliestPendingUpload: local,
		} {
			check(ts, partition.FoundOffset{Timestamp: -1, Offset: offset, LeaderEpoch: 3})
		}
	}
	n.store.down.Store(true)
	_, err := n.listOffset(0)
	require.ErrorIs(t, err, kerr.ReplicaNotAvailable)
}

// serve responds to a follower's request for partition t-0.
func (n *node) serve(req kmsg.Request) kmsg.Response {
	switch req := req.(type) {
	case *kmsg.ListOffsetsRequest:
		q, p := req.Topics[0].Partitions[0], kmsg.NewListOffsetsResponseTopicPartition()
		var err error
		_, p.Offset, p.LeaderEpoch, err = n.m.ListOffset("t", 0, q.Timestamp, false, req.ReplicaID, q.CurrentLeaderEpoch, req.Version)
		require.NoError(n.t, err)
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{
			{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{p}},
		}}
	case *kmsg.OffsetForLeaderEpochRequest:
		q, p := req.Topics[0].Partitions[0], kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
		p.LeaderEpoch, p.EndOffset, _ = n.m.OffsetForLeaderEpoch("t", 0, q.CurrentLeaderEpoch, q.LeaderEpoch)
		return &kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{
			{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{p}},
		}}
	}
	q, p := req.(*kmsg.FetchRequest).Topics[0].Partitions[0], kmsg.NewFetchResponseTopicPartition()
	read := request(q.FetchOffset, 1<<20)
	read.ReplicaID, read.Partitions[0].LastFetchedEpoch = 3, q.LastFetchedEpoch
	r, batches := n.fetch(read)
	if code, ok := errors.AsType[*kerr.Error](r.Err); ok {
		p.ErrorCode = code.Code
	}
	p.HighWatermark, p.LogStartOffset, p.RecordBatches = r.HighWatermark, r.LogStartOffset, slices.Concat(batches...)
	return &kmsg.FetchResponse{Version: 12, Topics: []kmsg.FetchResponseTopic{{Topic: "t", Partitions: []kmsg.FetchResponseTopicPartition{p}}}}
}

// join starts an empty follower, whose first reads from the store fail, and lets it catch up.
func join(t *testing.T, leader *node) *node {
	n := newNode(t, 3, leader.store, nil)
	n.elect(leader.id, 50)
	f, err := fetcher.NewDriven(fetcher.Config{BrokerID: 3, IBP: "2.8", Log: n.quiet, Now: n.now}, partition.Endpoint{ID: leader.id})
	require.NoError(t, err)
	f.Add([]partition.FetchFrom{{Partition: n.m.Partition("t", 0), LeaderEpoch: 50}})
	for step := 0; n.log.EndOffset() < leader.log.EndOffset(); step++ {
		require.Less(t, step, 100)
		n.store.down.Store(step < 15)
		if req, sleep := f.Next(); req != nil {
			f.Answer(leader.serve(req), nil)
		} else if !n.settle() {
			n.pass(sleep)
		}
	}
	require.Equal(t, leader.log.StartOffset(), n.log.StartOffset())
	require.Equal(t, leader.log.Epochs()[:len(leader.log.Epochs())-1], n.log.Epochs())
	require.Equal(t, leader.log.ProducerStates(), n.log.ProducerStates())
	require.Equal(t, leader.log.LastStableOffset(), n.log.LastStableOffset())
	return n
}

func TestAFollowerStartsFromRemoteStorage(t *testing.T) {
	first := history(5, 0, 0, 60, 50, true)
	second := history(6, first[59].NextOffset(), 2, 60, 50, true)
	all := slices.Concat(first, second)
	for name, c := range map[string]struct {
		perSegment, localFrom int // the leader's segments, and its first local batch
		keep                  int // the batches that an unclean election has left
		deleted               int64
		want                  int // the follower's first local batch
	}{
		"after the leader's own segment":  {25, 75, 120, 0, 75},
		"after OFFSET_OUT_OF_RANGE":       {25, 75, 120, 7, 75},
		"after another leader's segment":  {40, 80, 120, 0, 100},
		"at the start of an epoch":        {30, 60, 120, 0, 60},
		"in a segment that an epoch cuts": {40, 80, 90, 0, 80},
		"in the first segment":            {10, 10, 20, 0, 10},
	} {
		t.Run(name, func(t *testing.T) {
			uploader := newNode(t, 1, &store{}, nil)
			uploader.write(all, 25)
			uploader.upload()
			leader, written := newNode(t, 2, uploader.store, nil), all
			if c.keep < len(all) {
				written = slices.Concat(all[:c.keep], history(7, all[c.keep].BaseOffset(), 4, 30, 50, true))
			}
			leader.write(written, c.perSegment)
			leader.expireBelow(all[c.localFrom].BaseOffset())
			require.Equal(t, all[c.localFrom].BaseOffset(), leader.log.LocalStartOffset())
			_, err := leader.log.AdvanceStartOffset(c.deleted, "test")
			require.NoError(t, err)
			leader.elect(2, 50)

			n := join(t, leader)
			require.Equal(t, all[c.want].BaseOffset(), n.log.LocalStartOffset())
			for offset := c.deleted; offset < n.log.EndOffset(); {
				got, err := n.poll(offset)
				require.NoError(t, err)
				require.Equal(t, from(written, offset)[:len(got)], got)
				offset = got[len(got)-1].NextOffset()
			}
		})
	}
}

func TestAReadEndsWhereTheSegmentDivergesFromTheLog(t *testing.T) {
	old := history(1, 0, 0, 45, 50, false)
	uploader := newNode(t, 1, &store{}, nil)
	uploader.write(old, 40)
	uploader.upload()
	all := slices.Concat(old[:20], history(2, old[20].BaseOffset(), 1, 30, 50, false))
	n := newNode(t, 2, uploader.store, func(r *Config, _ *commitlog.Config) { r.BlockBytes = 1 << 20 })
	n.write(all, 15)
	n.upload()
	n.expireBelow(all[45].BaseOffset())
	got, err := n.poll(0)
	require.NoError(t, err)
	require.Equal(t, all[:20], got)
	got, err = n.poll(all[20].BaseOffset())
	require.NoError(t, err)
	require.Equal(t, all[20:30], got)
}
