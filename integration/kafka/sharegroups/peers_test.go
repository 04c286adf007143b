package sharegroups

import (
	"fmt"
	"net"
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const (
	patience                = 2 * time.Minute
	longMs                  = 1_800_000 // for sessions and locks that must not expire
	maxMembers, maxSessions = 16, 64
	kafka, barnabas         = 0, 1 // the indexes of the peers
)

// peer is one of the two brokers.
type peer struct {
	index  int
	addr   string
	client *kgo.Client
	adm    *kadm.Client
	conn   net.Conn
	ids    map[string][16]byte
	names  map[[16]byte]string
}

func commonConfigs() map[string]string {
	return map[string]string{
		"auto.create.topics.enable": "false", "allow.everyone.if.no.acl.found": "true", "log.cleaner.enable": "false",
		"offsets.topic.num.partitions": "1", "offsets.commit.timeout.ms": "120000", "share.coordinator.write.timeout.ms": "120000",
		"share.coordinator.state.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1",
		"share.coordinator.state.topic.replication.factor": "1", "transaction.state.log.replication.factor": "1",
		"share.coordinator.state.topic.min.isr": "1", "transaction.state.log.min.isr": "1",
		"group.share.heartbeat.interval.ms": "200", "group.share.min.heartbeat.interval.ms": "200",
		"group.share.session.timeout.ms": fmt.Sprint(longMs), "group.share.max.session.timeout.ms": fmt.Sprint(longMs),
		"group.share.min.record.lock.duration.ms": "1000", "group.share.max.record.lock.duration.ms": fmt.Sprint(longMs),
		"group.share.max.size": fmt.Sprint(maxMembers), "group.share.max.share.sessions": fmt.Sprint(maxSessions),
	}
}

func startBarnabas(t *testing.T) string {
	return cluster.StartEach(t, zktest.Embedded(t).Addr(), 1, commonConfigs(), func(int) map[string]string {
		return map[string]string{
			"group.coordinator.rebalance.protocols": "classic,consumer,share", "zookeeper.session.timeout.ms": "18000",
			"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer",
		}
	}).Bootstrap()
}

// startKafka starts a node that computes assignments while it handles a heartbeat.
func startKafka(t *testing.T) string {
	controller := cluster.FreeAddr(t)
	return cluster.StartProgram(t, func(_ testing.TB, properties string) *exec.Cmd {
		output(t, java(t, "broker-4.4.0", "kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAZw", "-c", properties))
		return cluster.Kafka("broker-4.4.0")(t, properties)
	}, "", 1, commonConfigs(), func(int) map[string]string {
		return map[string]string{
			"process.roles": "broker,controller", "node.id": "1", "listeners": "PLAINTEXT://${addr},CONTROLLER://" + controller,
			"controller.listener.names": "CONTROLLER", "controller.quorum.voters": "1@" + controller,
			"initial.broker.registration.timeout.ms": "240000", "broker.session.timeout.ms": "240000",
			"group.coordinator.append.linger.ms": "0", "share.coordinator.append.linger.ms": "0",
			"group.share.assignment.interval.ms": "0", "group.share.assignor.offload.enable": "false",
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		}
	}).Bootstrap()
}

// startPeers returns once the coordinators of both brokers are loaded.
func startPeers(t *testing.T) []*peer {
	s := &script{t: t, name: "first", peers: []*peer{newPeer(t, kafka, startKafka(t)), newPeer(t, barnabas, startBarnabas(t))}}
	s.createTopic(s.name, 1)
	s.initialize(s.name, 1, s.name)
	return s.peers
}

func newPeer(t *testing.T, index int, addr string) *peer {
	p := &peer{index: index, addr: addr, ids: map[string][16]byte{"unknown": {1}}, names: map[[16]byte]string{{1}: "unknown"}}
	p.client, p.conn = p.newClient(t), p.dial(t)
	p.adm = kadm.NewClient(p.client)
	p.adm.SetTimeoutMillis(int32(patience.Milliseconds()))
	cluster.Eventually(t, patience, func() error {
		_, err := p.adm.FetchOffsets(lane.Patience(t), "any")
		return err
	})
	return p
}

func (p *peer) String() string { return [...]string{"Kafka", "Barnabas"}[p.index] }

func (p *peer) newClient(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(p.addr), kgo.RequestTimeoutOverhead(patience), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(100*time.Millisecond))...)
	require.NoError(t, err)
	t.Cleanup(cl.Close)
	return cl
}

// dial returns a plain connection, since a client would choose versions, retry and reconnect.
func (p *peer) dial(t *testing.T) net.Conn {
	conn, err := net.Dial("tcp", p.addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func send[R kmsg.Response](t *testing.T, conn net.Conn, req kmsg.Request) R {
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	_, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("test")).AppendRequest(nil, req, 0))
	require.NoError(t, err)
	frame, err := cluster.ReadFrame(conn)
	require.NoError(t, err, "%T", req)
	resp, body := req.ResponseKind(), frame[8:]
	if resp.IsFlexible() {
		body = body[1:] // the header has no tagged fields
	}
	require.NoError(t, resp.ReadFrom(body))
	return resp.(R)
}
