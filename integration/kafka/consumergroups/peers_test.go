package consumergroups

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// peerConfigs apply to both brokers of a differential test. No session expires, only resources with
// ACLs are restricted, and TxnOffsetCommit needs no transaction coordinator.
func peerConfigs() map[string]string {
	return map[string]string{
		"offsets.topic.num.partitions": "1", "auto.create.topics.enable": "false",
		"group.consumer.session.timeout.ms": "1800000", "group.consumer.max.session.timeout.ms": "1800000",
		"allow.everyone.if.no.acl.found": "true", "transaction.partition.verification.enable": "false",
	}
}

func startBarnabasPeer(t *testing.T) *cluster.Cluster {
	configs := peerConfigs()
	configs[protocols], configs["zookeeper.session.timeout.ms"] = "classic,consumer", "18000"
	configs["authorizer.class.name"] = "kafka.security.authorizer.AclAuthorizer"
	return cluster.Start(t, zktest.Embedded(t).Addr(), 1, configs)
}

func startKafkaPeer(t *testing.T) string {
	lines := []string{"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
	for name, value := range peerConfigs() {
		lines = append(lines, name+"="+value)
	}
	return startKRaft(t, lines...)
}

// startKRaft starts one Kafka 4.4.0 node that computes assignments while it handles a heartbeat,
// and returns its address.
func startKRaft(t *testing.T, moreConfigs ...string) string {
	dir, addr, controller := t.TempDir(), fmt.Sprint("127.0.0.1:", lane.Port(t)), fmt.Sprint("127.0.0.1:", lane.Port(t))
	text := fmt.Appendf(nil, `process.roles=broker,controller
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
offsets.commit.timeout.ms=120000
group.coordinator.append.linger.ms=0
group.consumer.assignment.interval.ms=0
group.consumer.assignor.offload.enable=false
`, addr, controller, dir)
	text = append(text, strings.Join(moreConfigs, "\n")...)
	properties := filepath.Join(dir, "server.properties")
	require.NoError(t, os.WriteFile(properties, text, 0o600))
	out, code := run(t, lane.Java(t), append(jvmArgs(t, "broker-4.4.0"), "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAZw", "-c", properties)...)
	require.Zero(t, code, out)
	cmd := exec.Command(lane.Java(t), append(jvmArgs(t, "broker-4.4.0"), "kafka.Kafka", properties)...)
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return addr
}

// peer is one of the two brokers, Kafka or Barnabas, whose responses a differential test compares.
type peer struct {
	adm *kadm.Client
	// brokers holds one client connection for each maximum version of OffsetCommit and OffsetFetch:
	// 8, 9 or 10.
	brokers map[int16]*kgo.Broker
	topics  map[string]topic
	names   map[[16]byte]string // topic names by id, including deleted topics
}

type topic struct {
	id         [16]byte
	partitions int32 // 0 if the topic was deleted
}

func newPeer(t *testing.T, addr string) *peer {
	p := &peer{brokers: map[int16]*kgo.Broker{}, topics: map[string]topic{}, names: map[[16]byte]string{}}
	for _, version := range []int16{8, 9, 10} {
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), version)
		versions.SetMaxKeyVersion(kmsg.OffsetFetch.Int16(), version)
		versions.SetMaxKeyVersion(kmsg.TxnOffsetCommit.Int16(), 4)
		versions.SetMaxKeyVersion(kmsg.ApiVersions.Int16(), 4)
		cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MaxVersions(versions), kgo.RequestTimeoutOverhead(patience/2), kgo.DisableClientMetrics())
		require.NoError(t, err)
		t.Cleanup(cl.Close)
		p.adm, p.brokers[version] = kadm.NewClient(cl), cl.Broker(1)
	}
	p.adm.SetTimeoutMillis(int32(patience.Milliseconds()))
	ctx := testContext(t)
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		_, err := p.adm.FetchOffsets(ctx, "any") // waits for the coordinator
		require.NoError(t, err)
		listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, p.brokers[10])
		require.NoError(t, err)
		require.Zero(t, listed.ErrorCode)
	})
	return p
}

// script sends requests to one peer, and records the responses in a form that can be compared
// between the peers.
type script struct {
	*peer
	t     *testing.T
	lines []string
}

func (s *script) note(format string, args ...any) {
	s.lines = append(s.lines, fmt.Sprintf(format, args...))
}

func send[R kmsg.Response](s *script, offsetsVersion int16, req kmsg.Request) R {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	resp, err := s.brokers[offsetsVersion].Request(ctx, req)
	require.NoError(s.t, err)
	return resp.(R)
}

func errorName(code int16) string {
	if code == 0 {
		return "NONE"
	}
	return kerr.TypedErrorForCode(code).Message
}

// resizeTopics creates or grows topics, or deletes those of size 0. It waits until the coordinator
// knows of the change, which shows when a member of a probe group is assigned all their partitions.
func (s *script) resizeTopics(sizes map[string]int32) {
	ctx, probe := testContext(s.t), newMember("probe", "probe", nil)
	for name, partitions := range sizes {
		t := s.topics[name]
		switch {
		case partitions == 0:
			_, err := s.adm.DeleteTopic(ctx, name)
			require.NoError(s.t, err)
		case t.partitions == 0:
			// a deletion in ZooKeeper may still be in progress
			cluster.Eventually(s.t, patience, func(c *assert.CollectT) {
				created, err := s.adm.CreateTopic(ctx, partitions, 1, nil, name)
				require.NoError(c, err)
				t.id = created.ID
			})
		default:
			grown, err := s.adm.UpdatePartitions(ctx, int(partitions), name)
			require.NoError(s.t, err)
			require.NoError(s.t, grown.Error())
		}
		s.topics[name], s.names[t.id] = topic{t.id, partitions}, name
		probe.SubscribedTopicNames = append(probe.SubscribedTopicNames, name)
	}
	s.converge([]*heartbeat{probe}, maps.Keys(sizes))
	probe.MemberEpoch = -1
	s.heartbeatAndApply(probe)
}

// playOnBothAndCompare plays a script on Kafka and on Barnabas, and reports the first differences.
func playOnBothAndCompare(t *testing.T, kafka, barnabas *peer, play func(*script)) {
	t.Helper()
	want, got := &script{peer: kafka, t: t}, &script{peer: barnabas, t: t}
	play(want)
	play(got)
	require.NotEmpty(t, want.lines)
	differences, shown := 0, 0
	for i := 0; i < min(len(want.lines), len(got.lines)) && differences < 10; i++ {
		if want.lines[i] != got.lines[i] {
			t.Errorf("%s\nKafka:    %s\nBarnabas: %s", strings.Join(want.lines[max(shown, i-12):i], "\n"), want.lines[i], got.lines[i])
			differences, shown = differences+1, i+1
		}
	}
	assert.Equal(t, len(want.lines), len(got.lines), "number of responses")
}
