package heavyclients

import (
	"fmt"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	backlogTopic      = "backlog"
	backlogPartitions = 6
	partitionBytes    = 8_000_000
)

func (r *run) createBacklog() error {
	if r.hasBacklog {
		return nil
	}
	r.hasBacklog = true
	if err := r.createTopic(backlogTopic, backlogPartitions, r.ID); err != nil {
		return err
	}
	return r.fill(backlogTopic, backlogPartitions, r.ID, batchOf(kilobytes(100), false), partitionBytes/100_000)
}

func backlogFetch(version int16, partitions int) []byte {
	topic := kmsg.FetchRequestTopic{Topic: backlogTopic}
	for p := range partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.FetchRequestTopicPartition{Partition: int32(p), CurrentLeaderEpoch: -1, LogStartOffset: -1, PartitionMaxBytes: partitionBytes})
	}
	return encode(&kmsg.FetchRequest{Version: version, ReplicaID: -1, MaxBytes: 50 << 20, SessionEpoch: -1, Topics: []kmsg.FetchRequestTopic{topic}})
}

// readSlowly reads a response at 330 kB/s with Java's default buffer, until its end or that of the run.
func (r *run) readSlowly(c *conn, request []byte, leastBytes int64) error {
	const piece, pause = 100_000, 300 * time.Millisecond
	if err := c.tcp.SetReadBuffer(64 << 10); err != nil {
		return err
	}
	if err := c.write(request); err != nil {
		return err
	}
	left, err := c.responseLength()
	if err == nil && left < leastBytes {
		return fmt.Errorf("the response has only %d bytes", left)
	}
	for ; err == nil && left > 0 && time.Now().Before(r.end); left -= piece {
		time.Sleep(pause)
		_, err = io.CopyN(io.Discard, c, min(left, piece))
	}
	return err
}

// slowConsumers each fetch 8 MB, and read them slowly.
func slowConsumers(r *run) (func(), error) {
	request := backlogFetch(11, 1)
	return func() {
		r.clients("slow consumer", r.scaled(300), func(_ int, c *conn) error { return r.readSlowly(c, request, partitionBytes/2) })
	}, r.createBacklog()
}

// downConversion has ten consumers of before Kafka 0.11 fetch 48 MB at once, three times.
func downConversion(r *run) (func(), error) {
	request := backlogFetch(3, backlogPartitions)
	return func() {
		r.clients("old consumer", r.scaled(10), func(_ int, c *conn) error {
			for range 3 {
				if err := c.write(request); err != nil {
					return err
				}
				n, err := c.responseLength()
				if err != nil {
					return err
				}
				if n < 100_000 {
					return fmt.Errorf("the response has only %d bytes, so not one batch", n)
				}
				if _, err := io.CopyN(io.Discard, c, n); err != nil {
					return err
				}
			}
			return nil
		})
	}, r.createBacklog()
}

// catchUp makes the broker a follower of 300 partitions with 2 MB each. With num.replica.fetchers=30,
// every fetcher asks for replica.fetch.response.max.bytes.
func catchUp(r *run) (func(), error) {
	const topic = "copied"
	partitions := r.scaled(300)
	if err := r.createTopic(topic, partitions, r.OtherID); err != nil {
		return nil, err
	}
	return func() {
		r.report("catching up", r.addFollower(topic, partitions))
	}, r.fill(topic, partitions, r.OtherID, batchOf(kilobytes(1000), false), 2)
}

func (r *run) addFollower(topic string, partitions int) error {
	controller, err := r.dialBroker(theController)
	if err != nil {
		return err
	}
	defer controller.Close()
	plan := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
	for p := range partitions {
		plan.Partitions = append(plan.Partitions,
			kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: int32(p), Replicas: []int32{r.OtherID, r.ID}})
	}
	resp, err := call[*kmsg.AlterPartitionAssignmentsResponse](controller, &kmsg.AlterPartitionAssignmentsRequest{
		TimeoutMillis: int32(r.Patience.Milliseconds()), Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{plan},
	})
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return err
	}
	return r.retry(func() error { return r.checkISRs(topic, 2) })
}
