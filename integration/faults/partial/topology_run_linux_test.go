package partial

import (
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/history"
	"barnabas/zkstate"
)

const (
	// kafkaTimeoutMs is the session timeout and replica.lag.time.max.ms. With the defaults, Kafka
	// shrinks an ISR at any time between 30 and 45 s, which would hide a difference of stopMargin.
	// It exceeds stopMargin, so a needless wait for either timeout fails the comparison.
	kafkaTimeoutMs = "10000"
	// faultDuration exceeds the 15 s in which Kafka has then reacted by more than stopMargin.
	faultDuration = 28 * time.Second
	// recoveryTimeout is how long a run waits for its clients after the faults have ended.
	recoveryTimeout = 90 * time.Second
)

// system is a broker program with its configs.
type system struct {
	name    string
	program cluster.Program
	configs map[string]string
	load    int // the CPU time and memory of one broker, in Barnabas brokers
}

// topologyRun is one run of a topology on one system.
type topologyRun struct {
	*testCluster
	plan    topology
	t       *testing.T
	clients *stockClients
	undo    []func()
}

// startTopology returns when every client is being served.
func startTopology(t *testing.T, plan topology, on system) *topologyRun {
	configs := map[string]string{
		"zookeeper.session.timeout.ms": kafkaTimeoutMs, "replica.lag.time.max.ms": kafkaTimeoutMs,
		"zookeeper.connection.timeout.ms": "120000", // for a start on a busy machine
	}
	maps.Copy(configs, on.configs)
	r := &topologyRun{plan: plan, t: t, testCluster: prepareCluster(t, layout{
		program: on.program, ensemble: len(plan.zookeeper), brokers: len(plan.racks), disks: plan.hangsDisks(), configs: configs,
	})}
	for i, n := range r.nodes {
		n.Set("broker.rack", plan.racks[i:i+1])
	}
	controller, first := r.node(plan.controller), r.firstBrokers()
	controller.start(t)
	controller.WaitReady(t)
	for _, n := range r.nodes[:len(first.Brokers)] {
		if n != controller {
			n.start(t)
		}
	}
	first.WaitTogether(t)
	// Consumers look for their coordinator, which would create this topic on random brokers.
	offsets := topic{name: "__consumer_offsets", minISR: 1, replicas: plan.topics[0].replicas[:1]}
	for _, topic := range append([]topic{offsets}, plan.topics...) {
		var assignment [][]int32
		for p, replicas := range topic.replicas {
			assignment = append(assignment, nil)
			for _, id := range replicas {
				assignment[p] = append(assignment[p], int32(id))
			}
		}
		cluster.CreateTopicOn(t, first, topic.name, assignment, append([]string{"min.insync.replicas=" + strconv.Itoa(topic.minISR)}, topic.configs...)...)
		first.WaitWhole(t, topic.name, len(topic.replicas), len(topic.replicas[0]))
	}
	// Otherwise chance decides which brokers have a block of producer ids when the faults begin.
	for _, n := range r.nodes[:len(first.Brokers)] {
		cluster.Eventually(t, waitTimeout, func() error {
			resp, err := n.request(kmsg.NewPtrInitProducerIDRequest())
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.(*kmsg.InitProducerIDResponse).ErrorCode)
		}, "broker %d grants a producer id", n.ID)
	}
	r.clients = startStockClients(t, first.Seeds(), plan.topics)
	require.Empty(t, r.clients.awaitServed(waitTimeout), "not served before the faults")
	return r
}

func (r *topologyRun) node(id int) *node { return r.nodes[id-1] }

// firstBrokers returns the cluster without the brokers that are added late.
func (r *topologyRun) firstBrokers() *cluster.Cluster {
	return &cluster.Cluster{Brokers: r.Brokers[:len(r.Brokers)-r.plan.late]}
}

// beginFaults plays the steps, and returns when the faults are due to end.
func (r *topologyRun) beginFaults() {
	require.EqualValues(r.t, r.plan.controller, r.controllerKnownTo(r.node(r.plan.controller)), "the controller before the faults")
	for i, s := range r.plan.steps {
		time.Sleep(s.after)
		r.t.Logf("%s step %d", time.Now().Format(logTime), i+1)
		var rules []string
		for _, e := range s.events {
			rules = append(rules, e.begin(r)...)
		}
		r.network.apply(r.t, rules...)
	}
	time.Sleep(faultDuration)
}

// logTime is the format of the time in the brokers' logs.
const logTime = "15:04:05.000"

// endFaults returns the probes that are still not served after recoveryTimeout.
func (r *topologyRun) endFaults() (unserved []probe) {
	r.t.Logf("%s the faults end", time.Now().Format(logTime))
	for _, undo := range r.undo {
		undo()
	}
	r.network.heal(r.t)
	for _, z := range r.servers {
		z.start(r.t)
	}
	var down ids
	for _, n := range r.nodes {
		if !n.running() {
			down = append(down, n.ID)
		}
	}
	r.startBrokers(down)
	return r.clients.awaitServed(recoveryTimeout)
}

func (r *topologyRun) startBrokers(brokers ids) {
	if len(brokers) == 0 {
		return
	}
	registry := cluster.OpenRegistry(r.t, r.ZooKeeper)
	for _, id := range brokers {
		registry.AwaitGone(r.t, r.node(id).Broker) // Kafka exits if its previous session is still there
	}
	for _, id := range brokers {
		r.node(id).start(r.t)
	}
	for _, id := range brokers {
		cluster.Eventually(r.t, waitTimeout, func() bool { return registry.Epoch(r.t, r.node(id).Broker) != 0 }, "broker %d registers", id)
	}
}

// checkRecords checks that the ISRs become whole, and that no record is lost, doubled or reordered.
func (r *topologyRun) checkRecords() {
	acks := r.clients.finish()
	for _, topic := range r.plan.topics {
		r.WaitWhole(r.t, topic.name, len(topic.replicas), len(topic.replicas[0]))
	}
	for _, topic := range r.plan.topics {
		assert.Empty(r.t, history.Judge(acks[topic.name], history.ReadAll(r.t, r.Seeds(), topic.name), history.Promise{Idempotent: true}), topic.name)
	}
}

func (r *topologyRun) rulesForPairs(these, those ids, rulesFor func(a, b string) []string) (rules []string) {
	for _, a := range these {
		for _, b := range those {
			rules = append(rules, rulesFor(r.node(a).ip, r.node(b).ip)...)
		}
	}
	return rules
}

// addressesByRack returns the addresses of the brokers and ZooKeeper servers in a rack, and the rest.
func (r *topologyRun) addressesByRack(rack string) (inside, outside []string) {
	// The network has the brokers' hosts first.
	for i, of := range r.plan.racks + r.plan.zookeeper {
		if ip := r.network.hosts[i].ip; string(of) == rack {
			inside = append(inside, ip)
		} else {
			outside = append(outside, ip)
		}
	}
	return inside, outside
}

// serves returns a check that every client of the topics is served while the faults last.
func serves(topics ...string) func(*topologyRun) {
	return func(r *topologyRun) {
		assert.Empty(r.t, slices.DeleteFunc(r.clients.unservedSince(time.Now().Add(-stopMargin)), func(p probe) bool {
			return !slices.Contains(topics, p.topic)
		}), "not served while the faults last")
	}
}

// servesCommittedRecords returns a check that a replaced leader of the topic's first partition
// serves its records, and sends a consumer away at their end.
func servesCommittedRecords(broker int, topic string) func(*topologyRun) {
	return func(r *topologyRun) {
		fetch := func(offset int64) kmsg.FetchResponseTopicPartition {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
			req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: r.topicID(topic), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			resp, err := r.node(broker).request(req)
			require.NoError(r.t, err)
			return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		}
		first := fetch(0)
		assert.NotEmpty(r.t, first.RecordBatches, "error code %d", first.ErrorCode)
		assert.Equal(r.t, kerr.NotLeaderForPartition.Code, fetch(first.HighWatermark).ErrorCode)
	}
}

func (r *topologyRun) topicID(topic string) [16]byte {
	resp, err := r.node(r.plan.controller).request(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}})
	require.NoError(r.t, err)
	return resp.(*kmsg.MetadataResponse).Topics[0].TopicID
}

// noElection checks that the controller and every partition are in their first epoch.
func noElection(r *topologyRun) {
	zk := cluster.ConnectZooKeeper(r.t, r.ZooKeeper)
	read := func(path string) []byte { return readZnode(r.t, zk, path) }
	assert.Equal(r.t, "1", string(read(zkstate.ControllerEpochPath)), "the controller epoch")
	for _, topic := range r.plan.topics {
		for p := range int32(len(topic.replicas)) {
			state, err := zkstate.DecodePartitionState(read(zkstate.PartitionStatePath(topic.name, p)))
			require.NoError(r.t, err)
			assert.Zero(r.t, state.LeaderEpoch, "the leader epoch of %s-%d", topic.name, p)
		}
	}
}

// healthFindsTheController runs health several times, because it asks a random broker first.
func healthFindsTheController(r *topologyRun) {
	for range 8 {
		out, _ := runTool(r.t, "health", r.Bootstrap())
		require.Contains(r.t, string(out), `"controller": `+strconv.Itoa(r.plan.controller))
		require.NotContains(r.t, string(out), "controller_missing")
	}
}
