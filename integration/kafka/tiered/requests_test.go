package tiered

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

// The special timestamps of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	maxTimestamp  = -3
	earliestLocal = -4
	latestTiered  = -5
)

// request sends one request, at its version, to the leader of a topic's partition. Unlike a client,
// it retries nothing and hides no error code.
func request[R kmsg.Response](c *tieredCluster, topic string, req kmsg.Request) (resp R, err error) {
	leader := c.state(topic).Leader
	if leader < 1 {
		return resp, kerr.LeaderNotAvailable
	}
	conn, err := net.Dial("tcp", c.Brokers[leader-1].Addr)
	if err != nil {
		return resp, err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	if _, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1)); err != nil {
		return resp, err
	}
	var header [8]byte
	if _, err = io.ReadFull(conn, header[:]); err != nil {
		return resp, err
	}
	body := make([]byte, binary.BigEndian.Uint32(header[:])-4)
	if _, err = io.ReadFull(conn, body); err != nil {
		return resp, err
	}
	if req.IsFlexible() {
		body = body[1:] // the header has no tagged fields
	}
	resp = req.ResponseKind().(R)
	return resp, resp.ReadFrom(body)
}

// listOffsets retries a ListOffsets request until it gets no retriable error.
func (c *tieredCluster) listOffsets(topic string, version int16, timestamp int64) (p kmsg.ListOffsetsResponseTopicPartition) {
	c.t.Helper()
	asked := kmsg.NewListOffsetsRequestTopicPartition()
	asked.Timestamp, asked.MaxNumOffsets = timestamp, 1
	req := kmsg.NewPtrListOffsetsRequest()
	req.Version = version
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{asked}}}
	cluster.Eventually(c.t, patience, func() error {
		resp, err := request[*kmsg.ListOffsetsResponse](c, topic, req)
		if err != nil {
			return err
		}
		p = resp.Topics[0].Partitions[0]
		if err = kerr.ErrorForCode(p.ErrorCode); kerr.IsRetriable(err) {
			return err
		}
		return nil
	}, fmt.Sprintf("ListOffsets %d of %s", timestamp, topic))
	return p
}

func (c *tieredCluster) offset(topic string, timestamp int64) int64 {
	c.t.Helper()
	p := c.listOffsets(topic, 9, timestamp)
	if p.ErrorCode != 0 {
		c.t.Fatalf("ListOffsets %d of %s: %v", timestamp, topic, kerr.ErrorForCode(p.ErrorCode))
	}
	return p.Offset
}

// fetchRequest is a consumer's request for the same offset of each topic.
func fetchRequest(offset int64, topics ...string) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = 12, 500, 1, 1<<20, -1
	for _, topic := range topics {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	return req
}

// fetch retries a request for one partition until it gets records, or an error that is not retriable.
func (c *tieredCluster) fetch(req *kmsg.FetchRequest) (p kmsg.FetchResponseTopicPartition) {
	c.t.Helper()
	topic := req.Topics[0]
	cluster.Eventually(c.t, patience, func() error {
		resp, err := request[*kmsg.FetchResponse](c, topic.Topic, req)
		if err != nil {
			return err
		}
		p = resp.Topics[0].Partitions[0]
		if err = kerr.ErrorForCode(p.ErrorCode); kerr.IsRetriable(err) {
			return err
		}
		return unless(p.ErrorCode != 0 || len(p.RecordBatches) > 0, "the response has no records")
	}, fmt.Sprintf("fetching offset %d of %s", topic.Partitions[0].FetchOffset, topic.Topic))
	return p
}

func (c *tieredCluster) deleteRecords(topic string, below int64) {
	c.t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, below, -1)
	c.retryRequests("DeleteRecords", func(ctx context.Context) error {
		result, err := c.admin.DeleteRecords(ctx, offsets)
		return errors.Join(err, result.Error())
	})
}

// localSegments returns the base offsets of a replica's segment files, in order.
func localSegments(b *cluster.Broker, topic string) []int64 {
	files, _ := filepath.Glob(filepath.Join(b.Dir, topic+"-0", "*.log"))
	var bases []int64
	for _, file := range files {
		base, _ := strconv.ParseInt(strings.TrimSuffix(filepath.Base(file), ".log"), 10, 64)
		bases = append(bases, base)
	}
	slices.Sort(bases)
	return bases
}

// awaitTiered waits until each of the given brokers has only the active segment of a topic. It
// returns the leader's local log start offset, which must be above the log start offset.
func (c *tieredCluster) awaitTiered(topic string, brokers ...*cluster.Broker) (localStart int64) {
	c.t.Helper()
	cluster.Eventually(c.t, patience, func() error {
		for _, b := range brokers {
			if bases := localSegments(b, topic); len(bases) != 1 {
				return fmt.Errorf("broker %d has the segments %v", b.ID, bases)
			}
		}
		localStart = c.offset(topic, earliestLocal)
		return unless(localStart > c.offset(topic, earliest), "the local log starts at the log start offset, %d", localStart)
	}, "tiering the closed segments of "+topic)
	return localStart
}
