package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/plan"
)

// Piece is the result of one Fetch request for a partition.
type Piece struct {
	Records []*kgo.Record // includes transaction markers (Attrs.IsControl) and aborted records
	Next    int64         // the next offset to fetch, past any compacted records
	End     int64         // the high watermark
}

// decompressor is shared, since it reuses its buffers.
var decompressor = kgo.DefaultDecompressor()

const fetchWaitMs = 500 // how long a Fetch waits for the first byte

// fetchByTopicName limits Fetch to version 12, the last with topic names. It works with or without
// topic ids.
type fetchByTopicName struct{ *kmsg.FetchRequest }

func (fetchByTopicName) MaxVersion() int16 { return 12 }

// Read fetches records from a partition's leader, starting at an offset: at most maxBytes, but at
// least one batch. It waits briefly if there are none.
func (c *Cluster) Read(ctx context.Context, leader int32, p plan.Partition, from int64, maxBytes int32) (Piece, error) {
	req := fetchRequest(p, from, maxBytes)
	req.MaxWaitMillis, req.MinBytes = fetchWaitMs, 1
	got, err := c.fetch(ctx, leader, req)
	if err != nil {
		return Piece{}, err
	}
	read, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{KeepControlRecords: true,
		Offset: from, Topic: p.Topic, Partition: p.ID}, got, decompressor, nil)
	return Piece{read.Records, next, got.HighWatermark}, read.Err
}

// Aborted reports for each offset whether the record there belongs to an aborted transaction. The
// offsets must be ascending and be those of transactional records. An offset is missing from the
// result if it is not below the last stable offset, or if its record was deleted. After an error,
// the result has the offsets that were checked until then.
func (c *Cluster) Aborted(ctx context.Context, leader int32, p plan.Partition, offsets []int64) (map[int64]bool, error) {
	const near, nearBytes = 1000, 1 << 20
	aborted := map[int64]bool{}
	for len(offsets) > 0 {
		maxBytes := int32(1) // a broker returns at least one whole batch, whatever maxBytes is
		if len(offsets) > 1 && offsets[1]-offsets[0] < near {
			maxBytes = nearBytes
		}
		req := fetchRequest(p, offsets[0], maxBytes)
		req.IsolationLevel = 1 // only read_committed gets the list of aborted transactions
		got, err := c.fetch(ctx, leader, req)
		if err != nil {
			return aborted, err
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: offsets[0], Topic: p.Topic, Partition: p.ID}
		all, next := kgo.ProcessFetchPartition(opts, got, decompressor, nil)
		opts.IsolationLevel = kgo.ReadCommitted()
		committed, _ := kgo.ProcessFetchPartition(opts, got, decompressor, nil)
		if err := cmp.Or(all.Err, committed.Err); err != nil || next <= offsets[0] {
			return aborted, err
		}
		for ; len(offsets) > 0 && offsets[0] < next; offsets = offsets[1:] {
			if hasOffset(all.Records, offsets[0]) {
				aborted[offsets[0]] = !hasOffset(committed.Records, offsets[0])
			}
		}
	}
	return aborted, nil
}

// AbortedSource is what WithoutAborted needs of a [Cluster].
type AbortedSource interface {
	Aborted(ctx context.Context, leader int32, p plan.Partition, offsets []int64) (map[int64]bool, error)
}

// WithoutAborted removes the records of aborted transactions from records below the last stable
// offset. It fails with a retriable error if an outcome is unknown, as on a new leader whose last
// stable offset is still behind.
func WithoutAborted(ctx context.Context, src AbortedSource, leader int32, p plan.Partition, records []*kgo.Record) ([]*kgo.Record, error) {
	var offsets []int64
	for _, r := range records {
		if r.Attrs.IsTransactional() && !r.Attrs.IsControl() {
			offsets = append(offsets, r.Offset)
		}
	}
	if offsets == nil {
		return records, nil
	}
	aborted, err := src.Aborted(ctx, leader, p, offsets)
	if err == nil && len(aborted) < len(offsets) {
		err = kerr.OffsetNotAvailable
	}
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return aborted[r.Offset] }), err
}

func hasOffset(records []*kgo.Record, offset int64) bool {
	i := sort.Search(len(records), func(i int) bool { return records[i].Offset >= offset })
	return i < len(records) && records[i].Offset == offset
}

// fetchRequest builds a Fetch request for one partition that does not wait for records.
func fetchRequest(p plan.Partition, from int64, maxBytes int32) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.ReplicaID, req.MaxBytes, req.SessionEpoch = -1, maxBytes, -1
	t := kmsg.NewFetchRequestTopic()
	t.Topic = p.Topic
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.Partition, partition.FetchOffset, partition.PartitionMaxBytes, partition.CurrentLeaderEpoch = p.ID, from, maxBytes, -1
	t.Partitions = append(t.Partitions, partition)
	req.Topics = append(req.Topics, t)
	return req
}

// ErrThrottled is wrapped in the error of Fetch if its context ended while the broker was
// throttling the client.
var ErrThrottled = errors.New("a consumer quota throttles this client")

// Fetch sends a Fetch request, with topic names and without a fetch session, and repeats it while
// the broker throttles it. A throttled response has no topics (KIP-219). send has to be a method of
// a kgo broker, since that waits for the throttle time before it sends the next request.
func Fetch(ctx context.Context, send func(context.Context, kmsg.Request) (kmsg.Response, error), req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	for attempt, throttled := *req, false; ; throttled = true {
		// Send a copy, since kgo may still read a request after its context has ended.
		sent := attempt
		response, err := send(ctx, fetchByTopicName{&sent})
		if err != nil && throttled && ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w", ErrThrottled, err)
		}
		if err != nil {
			return nil, err
		}
		resp := response.(*kmsg.FetchResponse)
		if resp.ErrorCode != 0 || resp.ThrottleMillis <= 0 || len(resp.Topics) > 0 {
			return resp, nil
		}
		// Ask for less: the broker sends a response only if all of it fits in the quota, which
		// other clients may share.
		attempt.MaxBytes = max(attempt.MaxBytes/2, 1)
	}
}

func (c *Cluster) fetch(ctx context.Context, leader int32, req *kmsg.FetchRequest) (*kmsg.FetchResponseTopicPartition, error) {
	resp, err := Fetch(ctx, c.client.Broker(int(leader)).RetriableRequest, req)
	if err != nil && err.Error() == "unknown broker" { // franz-go does not export this error
		return nil, fmt.Errorf("broker %d has left the cluster: %w", leader, kerr.LeaderNotAvailable)
	}
	if err != nil {
		return nil, err
	}
	if err := ErrorOf(resp.ErrorCode, nil); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, kerr.UnknownTopicOrPartition
	}
	got := &resp.Topics[0].Partitions[0]
	return got, ErrorOf(got.ErrorCode, nil)
}
