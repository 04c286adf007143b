package partial

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os/exec"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/integration/lane"
)

// defaultConfigClients are producers and consumer groups of franz-go and librdkafka, with their
// default timeouts and metadata intervals. They switch to another broker only after an error
// response or a timeout.
type defaultConfigClients struct {
	writer   *writer
	load     *history.Load
	consumer *kgo.Client

	kcat       *exec.Cmd // the producer
	kcatInput  io.WriteCloser
	kcatErrors bytes.Buffer
	stopKcat   func()

	mu        sync.Mutex
	kcatSent  []history.Ack
	kcatFound [partitions]uint64 // the number of kcat's last record that franz-go has consumed
	franzAt   [partitions]int64  // the offset of the last consumed record
	kcatAt    [partitions]int64
}

// startDefaultConfigClients starts the clients on the writer's topic. The groups have a given
// coordinator.
func startDefaultConfigClients(t *testing.T, w *writer, coordinator *node) *defaultConfigClients {
	t.Helper()
	c := &defaultConfigClients{writer: w}
	c.load = history.Start(t, history.Config{Seeds: w.testCluster.Seeds(), Topic: w.topic, Producers: 1, PerSecond: 50, MaxValue: 300})
	c.startKcatProducer(t)
	c.startFranzConsumer(t, groupCoordinatedBy(t, w.testCluster, coordinator, "franz"))
	c.startKcatConsumer(t, groupCoordinatedBy(t, w.testCluster, coordinator, "kcat"))
	c.awaitProgress(t, "before the fault")
	return c
}

// groupCoordinatedBy finds a group id that a given broker coordinates.
func groupCoordinatedBy(t *testing.T, s *testCluster, coordinator *node, prefix string) (group string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(s.Seeds()...))
	require.NoError(t, err)
	defer client.Close()
	tried := 0
	cluster.Eventually(t, waitTimeout, func() bool {
		tried++
		group = fmt.Sprint(prefix, tried)
		found := kadm.NewClient(client).FindGroupCoordinators(t.Context(), group)[group]
		return found.Err == nil && int(found.NodeID) == coordinator.ID
	}, "a group has the coordinator")
	return group
}

func (c *defaultConfigClients) kcatCommand(t *testing.T, args ...string) *exec.Cmd {
	// Without -E, kcat exits when it has no connection for a moment.
	return exec.Command(lane.Program(t, "kcat"), append([]string{"-E", "-b", c.writer.testCluster.Bootstrap()}, args...)...)
}

func (c *defaultConfigClients) startKcatProducer(t *testing.T) {
	c.kcat = c.kcatCommand(t, "-P", "-t", c.writer.topic, "-X", "enable.idempotence=true", "-X", "sticky.partitioning.linger.ms=0")
	c.kcat.Stderr = &c.kcatErrors
	var err error
	c.kcatInput, err = c.kcat.StdinPipe()
	require.NoError(t, err)
	background(t, c.kcat)
	c.stopKcat = repeat(t, 2*writeInterval, func() {
		c.mu.Lock()
		// The first twelve characters identify the record as a history.Name. The padding fills
		// kcat's input buffer, so that kcat sends the line at once.
		line := fmt.Appendf(nil, "kcat%08d%1024s\n", len(c.kcatSent), "")
		c.kcatSent = append(c.kcatSent, history.Ack{Name: history.NameOf(line), Offset: -1})
		c.mu.Unlock()
		_, _ = c.kcatInput.Write(line) // if kcat has ended, finish reports it
	})
}

func (c *defaultConfigClients) startFranzConsumer(t *testing.T, group string) {
	ctx, cancel := context.WithCancel(context.Background())
	var err error
	c.consumer, err = kgo.NewClient(kgo.WithContext(ctx), kgo.SeedBrokers(c.writer.testCluster.Seeds()...), kgo.ConsumerGroup(group), kgo.ConsumeTopics(c.writer.topic))
	require.NoError(t, err)
	repeat(t, writeInterval, func() {
		c.consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.franzAt[r.Partition] = r.Offset
			if bytes.HasPrefix(r.Value, []byte("kcat")) {
				c.kcatFound[r.Partition] = history.NameOf(r.Value).Number
			}
		})
	})
	t.Cleanup(func() {
		cancel()
		c.consumer.Close()
	})
}

func (c *defaultConfigClients) startKcatConsumer(t *testing.T, group string) {
	cmd := c.kcatCommand(t, "-q", "-u", "-f", `%p %o\n`, "-X", "auto.offset.reset=earliest", "-G", group, c.writer.topic)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	background(t, cmd)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var partition, offset int64
			if _, err := fmt.Sscan(lines.Text(), &partition, &offset); err == nil {
				c.mu.Lock()
				c.kcatAt[partition] = offset
				c.mu.Unlock()
			}
		}
	}()
}

// awaitProgress waits until each client has handled, on every partition, records written after this
// call.
func (c *defaultConfigClients) awaitProgress(t *testing.T, when string) {
	t.Helper()
	began, acked := time.Now(), c.load.Acked()
	written := perPartition(c.writer, func(p writtenPartition) int64 { return p.lastOffset })
	c.mu.Lock()
	sent := history.NameOf(fmt.Appendf(nil, "kcat%08d", len(c.kcatSent))).Number
	c.mu.Unlock()
	waiting := map[string]func(p int) bool{
		"franz-go produces":   func(int) bool { return c.load.Acked() > acked },
		"franz-go consumes":   func(p int) bool { return c.franzAt[p] > written[p] },
		"franz-go commits":    func(p int) bool { return c.consumer.CommittedOffsets()[c.writer.topic][int32(p)].Offset > written[p]+1 },
		"librdkafka produces": func(p int) bool { return c.kcatFound[p] >= sent },
		"librdkafka consumes": func(p int) bool { return c.kcatAt[p] > written[p] },
	}
	took := map[string]time.Duration{}
	within(waitTimeout, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		for what, done := range waiting {
			if done(0) && done(1) {
				took[what] = time.Since(began).Round(poll)
				delete(waiting, what)
			}
		}
		return len(waiting) == 0
	})
	t.Logf("%s: %v", when, took)
	require.Empty(t, slices.Sorted(maps.Keys(waiting)), "what does not happen %s", when)
}

// finish ends all producers, and checks that none was given an error and that every record is in
// the topic once and in order.
func (c *defaultConfigClients) finish(t *testing.T) {
	t.Helper()
	c.stopKcat()
	require.NoError(t, c.kcatInput.Close())
	defer time.AfterFunc(waitTimeout, func() { _ = c.kcat.Process.Kill() }).Stop()
	err := c.kcat.Wait()
	require.NoError(t, err, "kcat: %s", &c.kcatErrors)
	c.writer.stop()
	require.Empty(t, c.load.Finish(t, history.Promise{Idempotent: true}))
	require.Empty(t, c.load.Refused())
	require.Empty(t, c.writer.finish(t, c.kcatSent...))
}
