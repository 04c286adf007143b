package partial

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/history"
	"barnabas/integration/lane"
)

const (
	probePause        = time.Second
	newClientInterval = 2 * time.Second
	// shortestStop exceeds the time between two successes of a probe without faults.
	shortestStop = 4 * time.Second
	// newClientLifetime is enough to get past several bootstrap servers that are dead.
	newClientLifetime = 8 * time.Second
)

// probe is what one kind of client does on one partition, again and again. A write has acks=all. A
// read fetches the partition's first record, so that it does not depend on writes.
type probe struct {
	topic          string
	partition      int32
	client, action string
}

func (p probe) String() string {
	return fmt.Sprintf("%s-%d %s %s", p.topic, p.partition, p.client, p.action)
}

// stockClients are franz-go and librdkafka clients that stay connected, and a new franz-go client
// at every newClientInterval. Each has one partition, so that a stuck partition holds up no other.
// Their timeouts are short, because with the defaults a stop would be a multiple of 30 s.
type stockClients struct {
	t         *testing.T
	seeds     []string
	probes    []probe
	producers atomic.Uint32
	running   sync.WaitGroup
	stop      context.CancelFunc

	mu     sync.Mutex
	served map[probe][]time.Time
	acks   map[string][]history.Ack // by topic
}

func startStockClients(t *testing.T, seeds []string, topics []topic) *stockClients {
	ctx, stop := context.WithCancel(context.Background())
	c := &stockClients{t: t, seeds: seeds, stop: stop, served: map[probe][]time.Time{}, acks: map[string][]history.Ack{}}
	t.Cleanup(func() { c.finish() })
	var names []string
	for _, topic := range topics {
		for partition := range int32(len(topic.replicas)) {
			names = append(names, fmt.Sprint(topic.name, ":", partition))
			for _, client := range []string{"franz-go", "librdkafka", "new"} {
				c.probes = append(c.probes, probe{topic.name, partition, client, "write"}, probe{topic.name, partition, client, "read"})
			}
			c.running.Go(func() { c.runFranz(ctx, probe{topic: topic.name, partition: partition, client: "franz-go"}, true) })
			c.running.Go(func() {
				for ok := true; ok; ok = sleep(ctx, newClientInterval) {
					c.running.Go(func() {
						ctx, cancel := context.WithTimeout(ctx, newClientLifetime)
						defer cancel()
						c.runFranz(ctx, probe{topic: topic.name, partition: partition, client: "new"}, false)
					})
				}
			})
		}
	}
	c.startLibrdkafka(ctx, names)
	return c
}

// runFranz writes and reads with a new client, once or until ctx ends.
func (c *stockClients) runFranz(ctx context.Context, p probe, again bool) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.seeds...), kgo.DisableClientMetrics(),
		kgo.DialTimeout(500*time.Millisecond), kgo.RequestTimeoutOverhead(time.Second), kgo.ProduceRequestTimeout(2*time.Second),
		kgo.MetadataMinAge(500*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 500 * time.Millisecond }),
		kgo.UnknownTopicRetries(-1), kgo.AlwaysRetryEOF(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.FetchMaxWait(time.Second), kgo.FetchMaxPartitionBytes(1), // one batch, so that the client prefetches little
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{p.topic: {p.partition: kgo.NewOffset().At(0)}}))
	if !assert.NoError(c.t, err) {
		return
	}
	closeClient := sync.OnceFunc(client.Close)
	defer closeClient()
	defer context.AfterFunc(ctx, closeClient)() // only Close ends an idempotent write that was sent
	write, read := p, p
	write.action, read.action = "write", "read"

	var writing sync.WaitGroup
	defer writing.Wait()
	writing.Go(func() {
		name := history.Name{Producer: c.producers.Add(1)}
		for ok := true; ok; ok = again && sleep(ctx, probePause) {
			name.Number++
			record := &kgo.Record{Topic: p.topic, Partition: p.partition, Value: name.AppendTo(nil)}
			if client.ProduceSync(ctx, record).FirstErr() == nil {
				c.recordWrite(write, name, record.Offset)
			}
		}
	})
	for ctx.Err() == nil {
		if client.PollFetches(ctx).NumRecords() == 0 {
			sleep(ctx, poll)
			continue
		}
		c.record(read)
		if !again || !sleep(ctx, probePause) {
			return
		}
		client.SetOffsets(map[string]map[int32]kgo.EpochOffset{p.topic: {p.partition: {Epoch: -1}}})
	}
}

func (c *stockClients) startLibrdkafka(ctx context.Context, partitions []string) {
	python := os.Getenv("BARNABAS_PYTHON")
	lane.Need(c.t, python != "", "a Python environment with confluent-kafka in BARNABAS_PYTHON")
	cmd := exec.CommandContext(ctx, filepath.Join(python, "bin", "python"), append([]string{"testdata/clients.py", strings.Join(c.seeds, ",")}, partitions...)...)
	cmd.Stderr = c.t.Output()
	out, err := cmd.StdoutPipe()
	require.NoError(c.t, err)
	lane.Bind(cmd)
	require.NoError(c.t, cmd.Start())
	c.running.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			p, offset, value := probe{client: "librdkafka"}, int64(0), ""
			if _, err := fmt.Sscan(lines.Text(), &p.action, &p.topic, &p.partition, &offset, &value); !assert.NoError(c.t, err, lines.Text()) {
				continue
			}
			if p.action == "write" {
				c.recordWrite(p, history.NameOf([]byte(value)), offset)
			} else {
				c.record(p)
			}
		}
		_ = cmd.Wait() // it is killed when ctx ends; an earlier exit shows as a stop
	})
}

func (c *stockClients) record(p probe) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.served[p] = append(c.served[p], time.Now())
}

func (c *stockClients) recordWrite(p probe, name history.Name, offset int64) {
	c.record(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acks[p.topic] = append(c.acks[p.topic], history.Ack{Name: name, Partition: p.partition, Offset: offset})
}

func (c *stockClients) unservedSince(since time.Time) []probe {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.probes), func(p probe) bool {
		times := c.served[p]
		return len(times) > 0 && times[len(times)-1].After(since)
	})
}

// awaitServed waits until every probe is served once more, and returns those that were not.
func (c *stockClients) awaitServed(limit time.Duration) (unserved []probe) {
	since := time.Now()
	within(limit, func() bool {
		unserved = c.unservedSince(since)
		return len(unserved) == 0
	})
	return unserved
}

// stop is a time in which a probe was not served.
type stop struct {
	began  time.Time
	length time.Duration
}

// longestStops returns each probe's longest stop since a given time. It may not have ended.
func (c *stockClients) longestStops(since time.Time) map[probe]stop {
	c.mu.Lock()
	defer c.mu.Unlock()
	longest := map[probe]stop{}
	for _, p := range c.probes {
		longest[p] = longestStop(since, append(slices.Clone(c.served[p]), time.Now()))
	}
	return longest
}

// longestStop returns the longest time without success. A single success between two stops does not
// end the first: a write from before the fault is acknowledged whenever the ISR shrinks, even if no
// later one can be.
func longestStop(since time.Time, served []time.Time) (longest stop) {
	last, stopped := since, false
	var current stop
	for _, at := range served {
		if !at.After(last) {
			continue
		}
		if long := at.Sub(last) > shortestStop; long && stopped {
			current.length = at.Sub(current.began)
		} else {
			current, stopped = stop{last, at.Sub(last)}, long
		}
		if last = at; current.length > longest.length {
			longest = current
		}
	}
	return longest
}

func TestOneSuccessDoesNotEndAStop(t *testing.T) {
	for want, seconds := range map[int][]int64{2: {1, 3, 4}, 30: {1, 12, 31, 32}, 18: {1, 12, 13, 31, 32}} {
		var served []time.Time
		for _, s := range seconds {
			served = append(served, time.Unix(s, 0))
		}
		assert.Equal(t, time.Duration(want)*time.Second, longestStop(time.Unix(0, 0), served).length, "%v", seconds)
	}
}

// finish ends the clients, and returns their acknowledged records by topic.
func (c *stockClients) finish() map[string][]history.Ack {
	c.stop()
	c.running.Wait()
	return c.acks
}
