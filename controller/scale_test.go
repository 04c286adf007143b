package controller

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
)

const (
	scaleTopicSize         = 50
	scaleReplicationFactor = 3
)

// TestLargeCluster runs the controller and the embedded ZooKeeper against modelled brokers, and
// logs what each step costs. BARNABAS_SCALE_PARTITIONS and BARNABAS_SCALE_BROKERS give the size.
func TestLargeCluster(t *testing.T) {
	topics := max(1, scaleSize(t, "BARNABAS_SCALE_PARTITIONS", 1000)/scaleTopicSize)
	c := &largeCluster{testCluster: startCluster(t, 0), model: newModelledBrokers(topics)}
	c.size = int32(max(scaleReplicationFactor+1, scaleSize(t, "BARNABAS_SCALE_BROKERS", 10)))
	c.zk = c.connect()
	require.NoError(t, c.zk.MakePersistentPaths(context.Background()))
	for id := range c.size {
		c.register(id)
	}
	partitions, empty := topics*scaleTopicSize, liveHeap()
	complete := func(p *modelledPartition) bool { return p.leader >= 0 && len(p.isr) == scaleReplicationFactor }
	c.elect()

	c.step("create", func() { c.createTopics(topics) })
	c.requireAll(complete)
	c.step("one topic", func() {})
	require.Equal(t, int(c.size), c.model.statesSent, "one new partition is one state for each broker")
	c.step("one ISR change", func() { c.alterISRs(1, func(p *modelledPartition) []int32 { return p.isr[:2] }) })
	require.Equal(t, 2*int(c.size), c.model.statesSent, "the changed partition and the step's new topic")

	withController := liveHeap()
	c.resign()
	withoutController := liveHeap()
	t.Logf("live heap per partition: controller %d bytes, ZooKeeper %d bytes",
		(withController-withoutController)/int64(partitions), (withoutController-empty)/int64(partitions))
	c.step("failover", c.elect)
	require.Greater(t, c.model.statesSent, partitions*int(c.size), "every broker gets every partition")

	for victim, how := range []string{"controlled shutdown", "kill"} {
		id := int32(victim + 1)
		c.step(how, func() {
			if how != "kill" {
				resp := c.request(&kmsg.ControlledShutdownRequest{Version: 3, BrokerID: id, BrokerEpoch: c.model.epochOf(id)})
				require.Equal(t, &kmsg.ControlledShutdownResponse{Version: 3}, resp)
			}
			c.write(zkstate.Delete(zkstate.BrokerIDPath(id), zkstate.AnyVersion))
			c.live--
		})
		c.requireAll(func(p *modelledPartition) bool { return p.leader >= 0 && !slices.Contains(p.isr, id) })
		c.step("restart", func() { c.register(id) })
		c.step("ISRs expand", func() { c.alterISRs(partitions, func(p *modelledPartition) []int32 { return p.replicas }) })
		c.requireAll(complete)
	}
}

func scaleSize(t *testing.T, variable string, otherwise int) int {
	if os.Getenv(variable) == "" {
		return otherwise
	}
	n, err := strconv.Atoi(os.Getenv(variable))
	require.NoError(t, err, variable)
	return n
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // collect twice, since only the second collection empties the sync.Pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func processCPU(t *testing.T) time.Duration {
	var u syscall.Rusage
	require.NoError(t, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

type largeCluster struct {
	*testCluster
	model      *modelledBrokers
	size, live int32
	zk         *zkstate.Client // the session with which the test acts as brokers and as administrator
	active     *node
	steps      int
}

func (c *largeCluster) connect() *zkstate.Client {
	zk, err := zkstate.Connect(zkstate.Config{Servers: c.server.Addr(), SessionTimeout: time.Minute, Log: quietLog()})
	require.NoError(c.t, err)
	c.t.Cleanup(func() { zk.Close() })
	return zk
}

func (c *largeCluster) write(ops ...zkstate.Op) {
	_, err := c.zk.Multi(context.Background(), ops)
	require.NoError(c.t, err)
}

func (c *largeCluster) register(id int32) {
	c.write(zkstate.CreateEphemeral(zkstate.BrokerIDPath(id), zkstate.Broker{ID: id, Version: 5, JMXPort: -1,
		Endpoints: []zkstate.Endpoint{{Listener: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "127.0.0.1", Port: 9092}}}.Encode()))
	c.live++
}

func (c *largeCluster) elect() {
	n := &node{zk: c.connect()}
	var err error
	n.Controller, err = New(Config{IBP: "3.9", Listener: "PLAINTEXT", Log: quietLog()}, n.zk, c.model)
	require.NoError(c.t, err)
	c.t.Cleanup(c.resign)
	c.active = n
	n.Start()
	n.SessionReady()
	c.await("the election", n.IsActive)
}

func (c *largeCluster) resign() {
	if c.active != nil {
		c.active.stop()
		c.active = nil
	}
}

// await polls until ok is true. It has no timeout of its own, since a step's duration depends on
// the cluster's size.
func (c *largeCluster) await(what string, ok func() bool) {
	for !ok() {
		if end, limited := c.t.Deadline(); limited && time.Until(end) < time.Second {
			c.t.Fatalf("timed out waiting for %s", what)
		}
		time.Sleep(2 * time.Millisecond)
	}
}

func (c *largeCluster) request(req kmsg.Request) kmsg.Response {
	responses := make(chan kmsg.Response, 1)
	c.active.Do(req, func(r kmsg.Response) { responses <- r })
	return <-responses
}

// step runs do and waits until the whole cluster has processed its effects. To detect that, it then
// creates a marker topic: the controller and the brokers work in order, so they have finished when
// every broker knows that topic.
func (c *largeCluster) step(name string, do func()) {
	c.steps++
	marker := fmt.Sprintf("step-%d", c.steps)
	c.model.begin(marker)
	start, cpu := time.Now(), processCPU(c.t)
	do()
	c.request(&kmsg.ListPartitionReassignmentsRequest{Topics: []kmsg.ListPartitionReassignmentsRequestTopic{}})
	c.write(c.topicOp(marker, map[int32]zkstate.ReplicaAssignment{0: {Replicas: []int32{0}}}))
	c.await(name, func() bool { return c.model.brokersWithMarker() == int(c.live) })
	c.model.mu.Lock()
	defer c.model.mu.Unlock()
	c.t.Logf("%-20s %8.3f s, %8.3f s of CPU; sent %8.1f MB; largest UpdateMetadata %6.2f MB, LeaderAndIsr %5.2f MB", name,
		time.Since(start).Seconds(), (processCPU(c.t) - cpu).Seconds(), float64(c.model.bytesSent)/1e6,
		float64(c.model.largest[kmsg.UpdateMetadata])/1e6, float64(c.model.largest[kmsg.LeaderAndISR])/1e6)
}

func (c *largeCluster) topicOp(name string, partitions map[int32]zkstate.ReplicaAssignment) zkstate.Op {
	node := zkstate.TopicAssignment{Version: 3, Partitions: partitions}
	copy(node.ID[:], name)
	return zkstate.Create(zkstate.TopicPath(name), node.Encode())
}

func (c *largeCluster) createTopics(topics int) {
	var ops []zkstate.Op
	for topic := range topics {
		partitions := map[int32]zkstate.ReplicaAssignment{}
		for p := range scaleTopicSize {
			n := int32(topic*scaleTopicSize + p)
			shift := n / c.size % (c.size - scaleReplicationFactor + 1)
			partitions[int32(p)] = zkstate.ReplicaAssignment{Replicas: []int32{n % c.size, (n + shift + 1) % c.size, (n + shift + 2) % c.size}}
		}
		name := fmt.Sprintf("topic-%d", topic)
		ops = append(ops, zkstate.Create(zkstate.EntityPath(zkstate.TopicEntity, name), zkstate.EntityConfig{}.Encode()), c.topicOp(name, partitions))
	}
	for some := range slices.Chunk(ops, 200) {
		c.write(some...)
	}
}

// alterISRs sends AlterPartition requests in the name of the leaders, for up to limit partitions
// whose ISR differs from the one that want returns.
func (c *largeCluster) alterISRs(limit int, want func(*modelledPartition) []int32) {
	requests := make([]kmsg.AlterPartitionRequest, c.size)
	c.model.each(func(tp topicref.TopicPartition, p *modelledPartition) {
		if isr := want(p); limit > 0 && len(isr) != len(p.isr) {
			limit--
			requests[p.leader].Topics = append(requests[p.leader].Topics, kmsg.AlterPartitionRequestTopic{Topic: tp.Topic,
				Partitions: []kmsg.AlterPartitionRequestTopicPartition{
					{Partition: tp.Partition, LeaderEpoch: p.leaderEpoch, PartitionEpoch: p.version, NewISR: slices.Clone(isr)}}})
		}
	})
	for id := range c.size {
		if req := &requests[id]; len(req.Topics) > 0 {
			req.Version, req.BrokerID, req.BrokerEpoch = 1, id, c.model.epochOf(id)
			require.Zero(c.t, c.request(req).(*kmsg.AlterPartitionResponse).ErrorCode)
		}
	}
}

func (c *largeCluster) requireAll(ok func(*modelledPartition) bool) {
	c.t.Helper()
	c.model.each(func(tp topicref.TopicPartition, p *modelledPartition) {
		if !ok(p) {
			c.t.Fatalf("partition %s is %+v", tp, *p)
		}
	})
}

type modelledPartition struct {
	leader, leaderEpoch, version int32
	isr, replicas                []int32
}

// modelledBrokers is a Sender that simulates all brokers. It encodes each request, as a real sender
// would, and responds with success. Only broker 0's copy of the metadata is kept.
type modelledBrokers struct {
	mu       sync.Mutex
	metadata [][scaleTopicSize]modelledPartition
	epochs   map[int32]int64
	buffer   []byte

	// The fields below are reset at the start of each step of the test.
	marker                string
	haveMarker            map[int32]bool
	statesSent, bytesSent int
	largest               map[kmsg.Key]int
}

func newModelledBrokers(topics int) *modelledBrokers {
	m := &modelledBrokers{metadata: make([][scaleTopicSize]modelledPartition, topics), epochs: map[int32]int64{}}
	m.each(func(_ topicref.TopicPartition, p *modelledPartition) {
		p.isr, p.replicas = make([]int32, 0, scaleReplicationFactor), make([]int32, 0, scaleReplicationFactor)
	})
	m.begin("")
	return m
}

func (m *modelledBrokers) begin(marker string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.marker, m.haveMarker, m.largest, m.statesSent, m.bytesSent, m.buffer = marker, map[int32]bool{}, map[kmsg.Key]int{}, 0, 0, nil
}

func (m *modelledBrokers) brokersWithMarker() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.haveMarker)
}

func (m *modelledBrokers) epochOf(id int32) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.epochs[id]
}

func (m *modelledBrokers) each(f func(topicref.TopicPartition, *modelledPartition)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for topic := range m.metadata {
		name := fmt.Sprintf("topic-%d", topic)
		for p := range scaleTopicSize {
			f(topicref.TopicPartition{Topic: name, Partition: int32(p)}, &m.metadata[topic][p])
		}
	}
}

func (m *modelledBrokers) Forget(Endpoint) {}

func (m *modelledBrokers) Send(to Endpoint, req kmsg.Request, done func(kmsg.Response, error)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.epochs[to.BrokerID] = to.BrokerEpoch
	m.buffer = req.AppendTo(m.buffer[:0])
	m.bytesSent += len(m.buffer)
	key := kmsg.Key(req.Key())
	m.largest[key] = max(m.largest[key], len(m.buffer))
	if update, ok := req.(*kmsg.UpdateMetadataRequest); ok {
		for _, t := range update.TopicStates {
			m.statesSent += len(t.PartitionStates)
			if t.Topic == m.marker {
				m.haveMarker[to.BrokerID] = true
			} else if number, ok := strings.CutPrefix(t.Topic, "topic-"); ok && to.BrokerID == 0 {
				topic, _ := strconv.Atoi(number)
				for _, s := range t.PartitionStates {
					p := &m.metadata[topic][s.Partition]
					*p = modelledPartition{s.Leader, s.LeaderEpoch, s.ZKVersion, append(p.isr[:0], s.ISR...), append(p.replicas[:0], s.Replicas...)}
				}
			}
		}
	}
	done(successResponse(req), nil)
}
