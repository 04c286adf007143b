package damage

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

var patience = flag.Duration("patience", 3*time.Minute, "how long a wait may go on without progress")

const (
	pollInterval = 25 * time.Millisecond
	victim       = 1 // the broker whose files are damaged
)

// partition is a partition with its case and with what clients know of it.
type partition struct {
	testCase // if its file is empty, nothing in the partition's directory is damaged
	index    int32
	expectedLog

	leader, epoch int32 // the leader and leader epoch in the latest metadata
	waiting       error // why the current step is not done
	faults        []string
}

func (p *partition) name() string { return fmt.Sprintf("%s-%d", p.topic, p.index) }

func (p *partition) failf(format string, args ...any) {
	p.faults = append(p.faults, fmt.Sprintf(format, args...))
}

func (p *partition) replicas(role string) []int32 {
	if role == leader {
		return []int32{victim, 2 + p.index%2, 3 - p.index%2}
	}
	return []int32{2 + p.index%2, victim, 3 - p.index%2}
}

// testCluster is a cluster with its partitions.
type testCluster struct {
	*cluster.Cluster
	clients    []*kgo.Client // one client for each broker
	partitions []*partition
	byName     map[string]*partition
	olderCopy  string      // the path of an earlier copy of the victim's log directory
	badSectors *badSectors // nil if no case has a read error
	step       string      // what the test is doing, for messages
	supervised bool        // a victim that exits is started again
	variant    string      // of all its cases
	alone      bool        // only the victim runs, so a request that fails is not repeated
	producers
}

// newTestCluster starts a cluster with a partition for each case, and two undamaged ones in each
// basic topic.
func newTestCluster(t *testing.T, cases []testCase, readErrors bool) *testCluster {
	s, counts := &testCluster{byName: map[string]*partition{}, step: "before the damage"}, map[string]int32{}
	protocol := "3.9"
	for _, c := range cases {
		s.variant = c.variant
		if slices.Contains(oldFormats, c.topic) {
			protocol = "2.8" // the last that honours message.format.version
		}
	}
	for _, topic := range basicTopics {
		cases = append([]testCase{{role: follower, topic: topic}, {role: leader, topic: topic}}, cases...)
	}
	for _, c := range cases {
		p := &partition{testCase: c, index: counts[c.topic], expectedLog: expectedLog{records: map[int64]*entry{}, newest: map[string]int64{}}}
		counts[c.topic]++
		s.partitions, s.byName[p.name()] = append(s.partitions, p), p
	}
	s.counts = counts
	cluster.Binary(t)
	if readErrors {
		s.badSectors = newBadSectors(t)
	}
	s.Cluster = cluster.Prepare(t, zktest.Embedded(t, "maxSessionTimeout=600000").Addr(), 3, map[string]string{
		"min.insync.replicas": "2", "auto.leader.rebalance.enable": "false", "auto.create.topics.enable": "false",
		"offsets.topic.num.partitions":         strconv.Itoa(int(counts[offsets])),
		"transaction.state.log.num.partitions": strconv.Itoa(int(counts[txnState])),
		"inter.broker.protocol.version":        protocol, brokerLag: noCleaning,
		// Long timeouts keep a busy machine from causing ISR changes.
		"zookeeper.session.timeout.ms": "120000", "replica.lag.time.max.ms": "60000",
		// The configs below only make the test faster.
		"controlled.shutdown.retry.backoff.ms": "10", "replica.fetch.backoff.ms": "50", "replica.fetch.wait.max.ms": "100",
		"log.cleaner.backoff.ms": "100", "log.segment.delete.delay.ms": "0", "log.cleaner.dedupe.buffer.size": "4000000",
		"replica.high.watermark.checkpoint.interval.ms": "200", "log.flush.offset.checkpoint.interval.ms": "200",
		"log.flush.start.offset.checkpoint.interval.ms": "200",
	}, func(int) map[string]string { return nil })
	for _, b := range s.Brokers {
		b.ExpectDamage()
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.MaxVersions(kversion.V3_0_0()), kgo.RequestTimeoutOverhead(time.Minute))
		require.NoError(t, err)
		t.Cleanup(client.Close)
		s.clients = append(s.clients, client)
	}
	t.Cleanup(func() {
		for _, b := range s.Brokers {
			_ = os.WriteFile(filepath.Join(t.ArtifactDir(), fmt.Sprintf("broker-%d-%s.log", b.ID, b.Addr)), []byte(logOf(b)), 0o644)
		}
	})
	s.start(t, s.Brokers...)
	return s
}

func logOf(b *cluster.Broker) string { return b.LogTail(1 << 30) }

func (s *testCluster) victim() *cluster.Broker { return s.Brokers[victim-1] }

func (s *testCluster) launch(t *testing.T, b *cluster.Broker) {
	if s.badSectors == nil {
		b.Launch(t)
	} else {
		s.badSectors.start(func() { b.Launch(t) })
	}
}

func (s *testCluster) start(t *testing.T, brokers ...*cluster.Broker) {
	for _, b := range brokers {
		s.launch(t, b)
	}
	if len(brokers) > 0 {
		s.WaitTogether(t)
	}
}

// stopAll stops all brokers, the victim last, so that it is the last member of every ISR.
func (s *testCluster) stopAll(t *testing.T) {
	for _, b := range slices.Backward(s.Brokers) {
		b.Stop(t)
	}
}

// unfailedPartitions returns the partitions of the given topics, or of all topics if none is given.
// It leaves out partitions whose case has already failed.
func (s *testCluster) unfailedPartitions(topics ...string) []*partition {
	return slices.DeleteFunc(slices.Clone(s.partitions), func(p *partition) bool {
		return len(p.faults) > 0 || len(topics) > 0 && !slices.Contains(topics, p.topic)
	})
}

func (s *testCluster) find(topic string, index int32) *partition {
	return s.byName[fmt.Sprintf("%s-%d", topic, index)]
}

// request sends one request to one broker, without a retry.
func request[R kmsg.Response](s *testCluster, broker int32, req kmsg.Request) (R, error) {
	ctx, cancel := context.WithTimeout(context.Background(), *patience)
	defer cancel()
	resp, err := s.clients[broker-1].SeedBrokers()[0].Request(ctx, req)
	typed, _ := resp.(R)
	return typed, err
}

var (
	errNoResponse = errors.New("the response does not have the partition")
	errProgress   = errors.New("more is to be read") // the next attempt follows at once
)

// retryUntilDone calls attempt repeatedly with the partitions that are not done yet. It fails those
// partitions once none of them has made progress for the time that the patience flag sets.
func (s *testCluster) retryUntilDone(t *testing.T, what string, left []*partition, attempt func([]*partition)) {
	t.Helper()
	for progress := time.Now(); len(left) > 0; {
		if s.supervised && !s.victim().Running() {
			s.launch(t, s.victim())
		}
		for _, b := range s.Brokers {
			require.True(t, b.Running() || s.alone && b != s.victim() || s.supervised && b == s.victim(), "%s: %s: broker %d has exited", s.step, what, b.ID)
		}
		for _, p := range left {
			p.waiting = errNoResponse
		}
		attempt(left)
		before := len(left)
		left = slices.DeleteFunc(slices.Clone(left), func(p *partition) bool {
			return p.waiting == nil || len(p.faults) > 0 || s.alone && p.waiting != errProgress
		})
		switch {
		case len(left) < before || slices.ContainsFunc(left, func(p *partition) bool { return p.waiting == errProgress }):
			progress = time.Now()
		case time.Since(progress) < *patience:
			time.Sleep(pollInterval)
		default:
			for _, p := range left {
				p.failf("%s: %s: gave up with leader %d: %v", s.step, what, p.leader, p.waiting)
			}
			return
		}
	}
}

// retryAtLeaders is like until, but calls attempt once for each leader. An error applies to all
// partitions of that leader.
func (s *testCluster) retryAtLeaders(t *testing.T, what string, ps []*partition, attempt func(broker int32, ps []*partition) error) {
	t.Helper()
	asked, stale := int32(0), false
	s.retryUntilDone(t, what, ps, func(ps []*partition) {
		if stale {
			asked++
			_, _ = s.metadata(1 + asked%3)
		}
		led := map[int32][]*partition{}
		for _, p := range ps {
			led[p.leader] = append(led[p.leader], p)
		}
		var attempts sync.WaitGroup
		for broker, ps := range led {
			attempts.Go(func() {
				var err error = kerr.LeaderNotAvailable
				if broker > 0 {
					err = attempt(broker, ps)
				}
				for _, p := range ps {
					if err != nil {
						p.waiting = err
					}
				}
			})
		}
		attempts.Wait()
		stale = slices.ContainsFunc(ps, func(p *partition) bool { return p.waiting != nil && p.waiting != errProgress })
	})
}

// metadata fetches the metadata of one broker. It updates each partition's leader, unless the
// response has an older leader epoch than the known one.
func (s *testCluster) metadata(broker int32) (map[*partition]kmsg.MetadataResponseTopicPartition, error) {
	resp, err := request[*kmsg.MetadataResponse](s, broker, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	states := map[*partition]kmsg.MetadataResponseTopicPartition{}
	for _, topic := range resp.Topics {
		for _, state := range topic.Partitions {
			p := s.find(*topic.Topic, state.Partition)
			if states[p] = state; state.LeaderEpoch >= p.epoch {
				p.leader, p.epoch = state.Leader, state.LeaderEpoch
			}
		}
	}
	return states, nil
}

// awaitState waits until the function good accepts every broker's metadata for each partition. It
// calls nudge after each attempt that fails.
func (s *testCluster) awaitState(t *testing.T, what string, good func(*partition, kmsg.MetadataResponseTopicPartition) bool, nudge func([]*partition)) {
	t.Helper()
	s.retryUntilDone(t, what, s.unfailedPartitions(), func(ps []*partition) {
		for _, p := range ps {
			p.waiting = nil
		}
		for broker := int32(1); broker <= 3; broker++ {
			states, err := s.metadata(broker)
			for _, p := range ps {
				if state, known := states[p]; !known || state.LeaderEpoch < p.epoch || !good(p, state) {
					p.waiting = errors.Join(err, fmt.Errorf("broker %d has leader %d, replicas %v, ISR %v, offline %v",
						broker, state.Leader, state.Replicas, state.ISR, state.OfflineReplicas))
				}
			}
		}
		if ps = slices.DeleteFunc(slices.Clone(ps), func(p *partition) bool { return p.waiting == nil }); len(ps) > 0 && nudge != nil {
			nudge(ps)
		}
	})
}

func (s *testCluster) awaitFullISR(t *testing.T) {
	t.Helper()
	s.awaitState(t, "waiting for a full ISR", func(_ *partition, state kmsg.MetadataResponseTopicPartition) bool {
		return state.Leader > 0 && len(state.ISR) == 3
	}, nil)
}

// assignRole reorders the replicas to give the victim a role. If role is "", each partition uses
// the role of its test case.
func (s *testCluster) assignRole(t *testing.T, role string) {
	t.Helper()
	want := func(p *partition) []int32 {
		if role == "" {
			return p.replicas(p.role)
		}
		return p.replicas(role)
	}
	s.awaitState(t, "reordering replicas", func(p *partition, state kmsg.MetadataResponseTopicPartition) bool {
		return slices.Equal(state.Replicas, want(p))
	}, func(ps []*partition) {
		req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
		for topic, ps := range byTopic(ps) {
			rt := kmsg.AlterPartitionAssignmentsRequestTopic{Topic: topic}
			for _, p := range ps {
				rt.Partitions = append(rt.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: p.index, Replicas: want(p)})
			}
			req.Topics = append(req.Topics, rt)
		}
		s.sendToController(req)
	})
}

// sendToController sends a request to the controller. The caller checks the effect.
func (s *testCluster) sendToController(req kmsg.Request) {
	if resp, err := request[*kmsg.MetadataResponse](s, 2, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}); err == nil && resp.ControllerID > 0 {
		_, _ = request[kmsg.Response](s, resp.ControllerID, req)
	}
}

func (s *testCluster) requestElection(ps []*partition) {
	req := kmsg.NewPtrElectLeadersRequest()
	for topic, ps := range byTopic(ps) {
		rt := kmsg.ElectLeadersRequestTopic{Topic: topic}
		for _, p := range ps {
			rt.Partitions = append(rt.Partitions, p.index)
		}
		req.Topics = append(req.Topics, rt)
	}
	s.sendToController(req)
}

// electPreferred waits until the preferred replicas lead with a full ISR.
func (s *testCluster) electPreferred(t *testing.T) {
	t.Helper()
	s.awaitState(t, "electing the preferred leader", func(_ *partition, state kmsg.MetadataResponseTopicPartition) bool {
		return len(state.ISR) == 3 && state.Leader == state.Replicas[0]
	}, s.requestElection)
}

func byTopic(ps []*partition) map[string][]*partition {
	grouped := map[string][]*partition{}
	for _, p := range ps {
		grouped[p.topic] = append(grouped[p.topic], p)
	}
	return grouped
}
