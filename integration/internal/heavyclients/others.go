package heavyclients

import (
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const lightTopic = "light"

// lightClient sends a Metadata request and a produce request of 1 kB in turn, 50 a second, without
// waiting for their responses. So a stall counts for each request that it delays.
func (r *run) lightClient(over *atomic.Bool) (latencies []time.Duration) {
	const interval, mostInFlight = 20 * time.Millisecond, 10_000
	metadata := metadataOf(lightTopic)
	frames := [][]byte{encode(metadata), produceFrame(lightTopic, 0, 1, batchOf(kilobytes(1), false))}
	r.clients("light client", 1, func(_ int, c *conn) error {
		sent := make(chan time.Time, mostInFlight)
		go func() {
			defer close(sent)
			for i := 0; i == 0 || !over.Load(); i++ {
				sent <- time.Now()
				if err := c.write(frames[i%2]); err != nil {
					return // the read of this response fails too
				}
				time.Sleep(interval)
			}
		}()
		for at := range sent {
			var err error
			if len(latencies)%2 == 0 {
				err = c.read(metadata.ResponseKind())
			} else {
				err = c.produced()
			}
			if err != nil {
				return err
			}
			latencies = append(latencies, time.Since(at))
		}
		return nil
	})
	return latencies
}

// fullMetadata has 2,000 clients ask for all of 5,000 partitions at once.
func fullMetadata(r *run) (func(), error) {
	request := encode(&kmsg.MetadataRequest{Version: 7})
	partitions := r.scaled(5000)
	return func() {
		r.clients("client of all topics", r.scaled(2000), func(_ int, c *conn) error { return r.readSlowly(c, request, int64(partitions)) })
	}, r.createTopic("wide", partitions, r.OtherID)
}

// largeCommits has 200 clients send five commits of 400 kB each without waiting.
func largeCommits(r *run) (func(), error) {
	const topic, partitions, inFlight, version = "committed", 100, 5, 2
	if err := r.createTopic(topic, partitions, r.OtherID); err != nil {
		return nil, err
	}
	group, err := r.groupOfThisBroker()
	if err != nil {
		return nil, err
	}
	offsets := kmsg.OffsetCommitRequestTopic{Topic: topic}
	for p := range partitions {
		offsets.Partitions = append(offsets.Partitions,
			kmsg.OffsetCommitRequestTopicPartition{Partition: int32(p), Metadata: new(strings.Repeat("m", 4000))})
	}
	request := encode(&kmsg.OffsetCommitRequest{
		Version: version, Group: group, Generation: -1, RetentionTimeMillis: -1, Topics: []kmsg.OffsetCommitRequestTopic{offsets},
	})
	commit := func(c *conn, times int) error {
		for range times {
			if err := c.write(request); err != nil {
				return err
			}
		}
		for range times {
			resp := &kmsg.OffsetCommitResponse{Version: version}
			if err := c.read(resp); err != nil {
				return err
			}
			if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
				return err
			}
		}
		return nil
	}
	return func() {
		r.clients("committer", r.scaled(200), func(_ int, c *conn) error { return commit(c, inFlight) })
	}, r.retry(func() error { return commit(r.admin, 1) })
}

func (r *run) groupOfThisBroker() (group string, err error) {
	tried := 0
	err = r.retry(func() error {
		tried++
		group = fmt.Sprint("group-", tried)
		found, err := call[*kmsg.FindCoordinatorResponse](r.admin, &kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: group})
		if err == nil && (found.ErrorCode != 0 || found.NodeID != r.ID) {
			return fmt.Errorf("%s has coordinator %d, with error code %d", group, found.NodeID, found.ErrorCode)
		}
		return err
	})
	return group, err
}

// manyConnections has 5,000 connections each send a small batch every two seconds.
func manyConnections(r *run) (func(), error) {
	const topic = "many"
	frame := produceFrame(topic, 0, 1, batchOf(kilobytes(4), false))
	return func() {
		r.clients("one of many", r.scaled(5000), func(_ int, c *conn) error {
			for time.Now().Before(r.end) {
				if err := c.produce(frame); err != nil {
					return err
				}
				time.Sleep(2 * time.Second)
			}
			return nil
		})
	}, r.createTopic(topic, 1, r.ID)
}
