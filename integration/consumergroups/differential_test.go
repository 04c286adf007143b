package consumergroups

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
)

// startKRaft starts one Kafka 4.4.0 node that assigns in the heartbeat, and returns its address.
func startKRaft(t *testing.T) string {
	dir, addr, controller := t.TempDir(), fmt.Sprint("127.0.0.1:", lane.Port(t)), fmt.Sprint("127.0.0.1:", lane.Port(t))
	properties := filepath.Join(dir, "server.properties")
	require.NoError(t, os.WriteFile(properties, fmt.Appendf(nil, `process.roles=broker,controller
node.id=1
listeners=PLAINTEXT://%[1]s,CONTROLLER://%[2]s
controller.listener.names=CONTROLLER
controller.quorum.voters=1@%[2]s
log.dirs=%[3]s/logs
log.cleaner.enable=false
broker.session.timeout.ms=120000
initial.broker.registration.timeout.ms=240000
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
group.coordinator.append.linger.ms=0
group.consumer.assignment.interval.ms=0
group.consumer.assignor.offload.enable=false
`, addr, controller, dir), 0o600))
	out, code := run(t, lane.Java(t), append(jvm(t, "broker-4.4.0"), "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAZw", "-c", properties)...)
	require.Zero(t, code, out)
	cmd := exec.Command(lane.Java(t), append(jvm(t, "broker-4.4.0"), "kafka.Kafka", properties)...)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return addr
}

type heartbeat = kmsg.ConsumerGroupHeartbeatRequest

// script sends a seeded series of heartbeats and notes what does not depend on which partitions an
// assignor picks. Twelve partitions divide evenly among up to four members.
type script struct {
	t       *testing.T
	broker  *kgo.Broker
	members []*heartbeat
	lines   []string
}

func (s *script) send(what string, m *heartbeat) bool {
	resp, err := m.RequestWith(s.t.Context(), s.broker)
	require.NoError(s.t, err)
	s.lines = append(s.lines, fmt.Sprintf("%s %s with epoch %d: error %d, epoch %d", what, m.MemberID, m.MemberEpoch, resp.ErrorCode, resp.MemberEpoch))
	if resp.ErrorCode != 0 {
		return false
	}
	if m.MemberEpoch = resp.MemberEpoch; resp.Assignment != nil {
		m.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, a := range resp.Assignment.Topics {
			m.Topics = append(m.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: a.TopicID, Partitions: a.Partitions})
		}
	}
	return true
}

func owned(m *heartbeat) (partitions []int32) {
	for _, t := range m.Topics {
		partitions = append(partitions, t.Partitions...)
	}
	return partitions
}

func (s *script) settle() {
	var before [][]int32
	for _, m := range s.members {
		before = append(before, owned(m))
	}
	for range 3 {
		for _, m := range s.members {
			s.send("heartbeat", m)
		}
	}
	for i, m := range s.members {
		lost := slices.DeleteFunc(before[i], func(p int32) bool { return slices.Contains(owned(m), p) })
		s.lines = append(s.lines, fmt.Sprintf("%s owns %d and lost %d", m.MemberID, len(owned(m)), len(lost)))
	}
}

var mistakes = []func(*heartbeat){
	func(m *heartbeat) { m.MemberEpoch += 5 },
	func(m *heartbeat) { m.MemberEpoch = -3 },
	func(m *heartbeat) { m.MemberEpoch = 0 },
	func(m *heartbeat) { m.MemberID = "stranger" },
	func(m *heartbeat) { m.MemberID = "" },
	func(m *heartbeat) { m.Group = "missing" },
	func(m *heartbeat) { m.Group, m.MemberEpoch = "missing", -1 },
	func(m *heartbeat) { m.InstanceID = new("stranger") },
	func(m *heartbeat) { m.ServerAssignor = new("other") },
	func(m *heartbeat) { m.SubscribedTopicRegex = new("(") },
	func(m *heartbeat) { m.MemberEpoch, m.Topics = m.MemberEpoch-1, nil },
}

func play(t *testing.T, broker *kgo.Broker, seed uint64) []string {
	s, rng := &script{t: t, broker: broker}, rand.New(rand.NewPCG(seed, 0))
	join := func(n int, instance *string) *heartbeat {
		return &heartbeat{
			Group: fmt.Sprint("seed", seed), MemberID: fmt.Sprint("m", n), InstanceID: instance, RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{"twelve"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		}
	}
	for n := range 20 {
		roll, i := rng.IntN(6), rng.IntN(max(len(s.members), 1))
		switch {
		case len(s.members) == 0 || roll < 2 && len(s.members) < 4:
			m := join(n, []*string{nil, new(fmt.Sprint("instance", n))}[n%2])
			s.send("join", m)
			s.members = append(s.members, m)
		case roll == 2:
			s.members[i].MemberEpoch = -1
			s.send("leave", s.members[i])
			s.members = slices.Delete(s.members, i, i+1)
		case roll == 3 && s.members[i].InstanceID != nil:
			next := join(n, s.members[i].InstanceID)
			s.send("early rejoin", next)
			s.members[i].MemberEpoch = -2
			s.send("static leave", s.members[i])
			s.send("rejoin", next)
			s.members[i] = next
		default:
			wrong, k := *s.members[i], rng.IntN(len(mistakes))
			mistakes[k](&wrong)
			s.send(fmt.Sprint("mistake ", k), &wrong)
			continue
		}
		s.settle()
	}
	return s.lines
}

func TestHeartbeatsGetTheSameResponsesAsFromKafka(t *testing.T) {
	var brokers []*kgo.Broker
	for _, addr := range []string{startKRaft(t), start(t, 1).Bootstrap()} {
		cl, err := kgo.NewClient(kgo.SeedBrokers(addr))
		require.NoError(t, err)
		t.Cleanup(cl.Close)
		adm, ctx, b := kadm.NewClient(cl), limited(t), cl.Broker(1)
		eventually(t, func(t *assert.CollectT) {
			if _, err := adm.CreateTopic(ctx, 12, 1, nil, "twelve"); err != nil {
				require.ErrorIs(t, err, kerr.TopicAlreadyExists)
			}
			_, err := adm.FetchOffsets(ctx, "any") // waits for the coordinator
			require.NoError(t, err)
			listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, b)
			require.NoError(t, err)
			require.Zero(t, listed.ErrorCode)
		})
		brokers = append(brokers, b)
	}
	for seed := range uint64(10) {
		assert.Equal(t, play(t, brokers[0], seed), play(t, brokers[1], seed), "seed %d", seed)
	}
}
