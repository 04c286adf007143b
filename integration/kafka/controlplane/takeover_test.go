package controlplane

import (
	"context"
	"crypto/rand"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/internal/released"
	"barnabas/integration/lane"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// The plan has four topics of 50 partitions. A throttle holds back all but the first, and the test
// lifts it topic by topic, so that each controller has a part to complete.
var takeoverTopics = []string{"before", "under-theirs", "across", "after"}

const (
	takeoverPartitions = 50
	throttledReplicas  = "follower.replication.throttled.replicas"
	throttledRate      = "follower.replication.throttled.rate"
	// heldBatches is how many batches each partition has at the start. A throttled follower fetches once
	// in each quota window of 11 s, and two batches fit into a fetch. The load adds more than that.
	heldBatches = 15
	valueBytes  = 400
	// planTimeout is long, since Kafka's controller resumes and completes one partition at a time. On a
	// busy machine that has taken a second for each.
	planTimeout = 10 * time.Minute
)

func TestAnotherControllerTakesOverAPlanAndHandsItBack(t *testing.T) {
	type other struct{ name, version, ibp string }
	for _, o := range lane.Sample(t, []other{{"Kafka", "2.8.2", "2.8"}, {"Kafka", "3.9.1", "3.9"}, {"Barnabas", "last", "3.9"}}, 1) {
		t.Run(o.name+"-"+o.version, func(t *testing.T) {
			program := cluster.Kafka(o.version)
			if o.name == "Barnabas" {
				program = lastRelease(t)
			} else {
				lane.KafkaJars(t, o.version)
			}
			m := startForTakeover(t, program, o.ibp)
			ours, theirs := m.c.Brokers[0], m.c.Brokers[3]
			load := m.startLoad()
			m.submitTakeoverPlan()
			m.awaitTargets("before")

			m.makeController(theirs)
			m.requireUnfinished("under-theirs", "across", "after")
			m.liftThrottle("under-theirs")
			m.awaitTargetsWhere("under-theirs", func(p int32) bool {
				// As both leader and controller, Kafka 2.8.2 has left followers that had its whole log out
				// of the ISR until the next leader epoch. The handback starts one, and must complete these.
				return o.version != "2.8.2" || sourceOf(p)[0] != int32(theirs.ID)
			})
			m.liftThrottle("across")
			cluster.Eventually(t, planTimeout, func() bool { return len(m.unfinished("across")) < takeoverPartitions }, "the first completion")
			require.Equal(t, int32(theirs.ID), m.controller())

			m.makeController(ours)
			m.requireUnfinished("after")
			t.Logf("handed back with %d unfinished partitions", len(m.unfinished("across", "after")))
			m.liftThrottle("after")
			if o.version == "2.8.2" {
				m.renewEpochsAfterDroppedISRChanges(ours, theirs)
			}
			m.awaitTargets(takeoverTopics...)
			m.awaitEndOfPlan()
			m.requireReadBack(load.stop())
		})
	}
}

// lastRelease returns the broker of the last release.
func lastRelease(t *testing.T) cluster.Program {
	last, err := released.Last("../../..", t.TempDir())
	require.NoError(t, err)
	require.NoError(t, last.Build())
	return func(_ testing.TB, properties string) *exec.Cmd {
		return exec.Command(last.Binary, "broker", "--config", properties)
	}
}

// The plan moves both replicas of each partition, so every broker is a source and a target.
func sourceOf(partition int32) []int32 { return []int32{partition%4 + 1, (partition+1)%4 + 1} }
func targetOf(partition int32) []int32 { return sourceOf(partition + 2) }

// startForTakeover starts three brokers of this tree, of which the first is the controller, and a
// fourth of the other program. It creates the plan's topics.
func startForTakeover(t *testing.T, other cluster.Program, ibp string) *mixedCluster {
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{cluster.Barnabas, cluster.Barnabas, cluster.Barnabas, other}, map[string]string{
		"inter.broker.protocol.version": ibp, "log.message.format.version": ibp, "zookeeper.session.timeout.ms": "40000",
		"auto.leader.rebalance.enable": "false", "min.insync.replicas": "1", "log.index.size.max.bytes": "4096",
		"replica.fetch.max.bytes": "1000",
	})
	m := connectMixed(t, c)
	for _, b := range c.Brokers {
		set, err := m.admin.AlterBrokerConfigs(lane.Patience(t), []kadm.AlterConfig{{Name: throttledRate, Value: new("1")}}, int32(b.ID))
		require.NoError(t, err)
		require.NoError(t, set[0].Err)
	}
	var assignment [][]int32
	var throttled []string
	for p := range int32(takeoverPartitions) {
		assignment = append(assignment, sourceOf(p))
		for _, id := range targetOf(p) {
			throttled = append(throttled, fmt.Sprintf("%d:%d", p, id))
		}
	}
	cluster.CreateTopicOn(t, m.recordClient, takeoverTopics[0], assignment)
	for _, topic := range takeoverTopics[1:] {
		cluster.CreateTopicOn(t, m.recordClient, topic, assignment, throttledReplicas+"="+strings.Join(throttled, ","))
	}
	for _, topic := range takeoverTopics {
		c.WaitWhole(t, topic, takeoverPartitions, 2)
	}
	return m
}

// submitTakeoverPlan requests the even partitions by the API, and the odd ones by the znode.
func (m *mixedCluster) submitTakeoverPlan() {
	var byAPI kadm.AlterPartitionAssignmentsReq
	var byZnode []zkstate.Reassignment
	for _, topic := range takeoverTopics {
		for p := int32(0); p < takeoverPartitions; p += 2 {
			byAPI.Assign(topic, p, targetOf(p))
			byZnode = append(byZnode, zkstate.Reassignment{TopicPartition: topicref.TopicPartition{Topic: topic, Partition: p + 1}, Replicas: targetOf(p + 1)})
		}
	}
	_, err := m.zk.One(lane.Patience(m.t), zkstate.Create(zkstate.ReassignPartitionsPath, zkstate.EncodeReassignments(byZnode)))
	require.NoError(m.t, err)
	responses, err := m.admin.AlterPartitionAssignments(lane.Patience(m.t), byAPI)
	require.NoError(m.t, err)
	require.NoError(m.t, responses.Error())
}

// makeController deletes /controller while the other brokers are suspended, so that b wins the election.
func (m *mixedCluster) makeController(b *cluster.Broker) {
	for _, other := range m.c.Brokers {
		if other != b {
			other.Pause(m.t)
			defer other.Resume(m.t)
		}
	}
	_, err := m.zk.One(lane.Patience(m.t), zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion))
	require.NoError(m.t, err)
	require.Equal(m.t, int32(b.ID), m.controller())
}

// renewEpochsAfterDroppedISRChanges waits for the end of the plan. The handback raises leader epochs while
// ISR changes are in flight, after which a Kafka 2.8 leader may drop its next one (KAFKA-12686). If only such
// partitions are left for a while, another handback gives them the leader epoch that they need.
func (m *mixedCluster) renewEpochsAfterDroppedISRChanges(ours, kafka *cluster.Broker) {
	const patience = 30 * time.Second
	waitsForKafka := func(name string) bool {
		topic, number, _ := strings.CutLast(name, "-")
		p, err := strconv.Atoi(number)
		require.NoError(m.t, err)
		s, err := m.state(topic, int32(p))
		return err == nil && s.Leader == int32(kafka.ID) && !lists.Subset(targetOf(int32(p)), s.ISR)
	}
	since := time.Now()
	cluster.Eventually(m.t, planTimeout, func() bool {
		left := m.unfinished(takeoverTopics...)
		if len(left) == 0 {
			return true
		}
		if slices.ContainsFunc(left, func(name string) bool { return !waitsForKafka(name) }) {
			since = time.Now()
		} else if time.Since(since) > patience {
			m.t.Logf("Kafka does not add the new replicas to the ISRs of %v", left)
			m.makeController(ours)
			since = time.Now()
		}
		return false
	}, "the end of the plan")
}

func (m *mixedCluster) liftThrottle(topic string) {
	cluster.Eventually(m.t, timeout, func() error {
		altered, err := m.admin.AlterTopicConfigs(lane.Patience(m.t), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: throttledReplicas}}, topic)
		if err != nil {
			return err
		}
		return altered[0].Err
	}, "lifting the throttle of "+topic)
}

// unfinished returns the partitions that are still being reassigned.
func (m *mixedCluster) unfinished(topics ...string) []string {
	return m.partitionsWith(topics, zkstate.ReplicaAssignment.Reassigning)
}

func (m *mixedCluster) requireUnfinished(topics ...string) {
	for _, topic := range topics {
		require.NotEmpty(m.t, m.unfinished(topic), "the throttle has left nothing of topic %s for this controller", topic)
	}
}

// awaitTargets waits until the topics' partitions have exactly their target replicas, all in the ISR.
func (m *mixedCluster) awaitTargets(topics ...string) {
	for _, topic := range topics {
		m.awaitTargetsWhere(topic, func(int32) bool { return true })
	}
}

func (m *mixedCluster) awaitTargetsWhere(topic string, selected func(partition int32) bool) {
	m.t.Logf("%s: waiting for topic %s", time.Now().Format(time.TimeOnly), topic)
	var partitions []int32
	for p := range int32(takeoverPartitions) {
		if selected(p) {
			partitions = append(partitions, p)
		}
	}
	cluster.Eventually(m.t, planTimeout, func(try *assert.CollectT) {
		r, err := m.zk.One(lane.Patience(m.t), zkstate.Get(zkstate.TopicPath(topic)))
		require.NoError(try, err)
		assignment, err := zkstate.DecodeTopicAssignment(r.Data)
		require.NoError(try, err)
		for _, p := range partitions {
			require.Equal(try, targetOf(p), assignment.Partitions[p].Replicas, "%s-%d", topic, p)
		}
	})
	for _, p := range partitions {
		m.waitISR(topic, p, slices.Sorted(slices.Values(targetOf(p)))...)
	}
}

func (m *mixedCluster) awaitEndOfPlan() {
	cluster.Eventually(m.t, timeout, func(try *assert.CollectT) {
		_, err := m.zk.One(lane.Patience(m.t), zkstate.Exists(zkstate.ReassignPartitionsPath))
		assert.ErrorIs(try, err, zkstate.ErrNoNode)
		assert.Empty(try, m.unfinished(takeoverTopics...))
	})
}

// position is where a record is stored.
type position struct {
	topic     string
	partition int32
	offset    int64
}

func positionOf(r *kgo.Record) position { return position{r.Topic, r.Partition, r.Offset} }

// load writes rounds of one record to each partition of the plan, with acks=all.
type load struct {
	t      *testing.T
	client *kgo.Client
	rounds int
	// acknowledged has the records' values. Only the load's goroutine uses it until stop returns.
	acknowledged map[position]string
	cancel       context.CancelFunc
	done         chan struct{}
}

// startLoad writes heldBatches rounds, and goes on in the background.
func (m *mixedCluster) startLoad() *load {
	ctx, cancel := context.WithCancel(m.t.Context())
	l := &load{t: m.t, client: m.recordClient, acknowledged: map[position]string{}, cancel: cancel, done: make(chan struct{})}
	for range heldBatches {
		l.writeRound(ctx)
	}
	go func() {
		defer close(l.done)
		for ctx.Err() == nil {
			l.writeRound(m.t.Context())
			time.Sleep(2 * time.Second) // leaves CPU time for the brokers
		}
	}()
	m.t.Cleanup(func() { <-l.done })
	return l
}

func (l *load) writeRound(ctx context.Context) {
	var records []*kgo.Record
	for _, topic := range takeoverTopics {
		for p := range int32(takeoverPartitions) {
			value := make([]byte, valueBytes)
			_, _ = rand.Read(value) // never fails; random bytes are distinct, and do not compress
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: value})
		}
	}
	l.rounds++
	for _, result := range l.client.ProduceSync(ctx, records...) {
		if result.Err != nil {
			continue
		}
		at := positionOf(result.Record)
		assert.Empty(l.t, l.acknowledged[at], "%v was acknowledged twice", at)
		l.acknowledged[at] = string(result.Record.Value)
	}
}

// stop ends the load with a round that every partition must accept, and returns all acknowledged records.
func (l *load) stop() map[position]string {
	l.cancel()
	<-l.done
	before := len(l.acknowledged)
	l.writeRound(l.t.Context())
	require.Equal(l.t, len(takeoverTopics)*takeoverPartitions, len(l.acknowledged)-before, "records of the last round")
	l.t.Logf("%d records of %d rounds were acknowledged", len(l.acknowledged), l.rounds)
	return l.acknowledged
}

// requireReadBack consumes the plan's topics until it has found each record at its offset.
func (m *mixedCluster) requireReadBack(missing map[position]string) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(m.c.Seeds()...), kgo.ConsumeTopics(takeoverTopics...), kgo.MetadataMinAge(200*time.Millisecond))
	require.NoError(m.t, err)
	defer consumer.Close()
	for ctx := lane.Patience(m.t); len(missing) > 0; {
		fetches := consumer.PollFetches(ctx)
		require.NoError(m.t, ctx.Err(), "%d acknowledged records are missing", len(missing))
		for _, r := range fetches.Records() {
			if value, acknowledged := missing[positionOf(r)]; acknowledged {
				require.Equal(m.t, value, string(r.Value), "%v", positionOf(r))
				delete(missing, positionOf(r))
			}
		}
	}
}
