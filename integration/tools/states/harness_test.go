package states

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"barnabas/app/localcluster"
	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
)

// patience exceeds the two minutes for which kafka-topics looks for a controller.
const patience = 3 * time.Minute

// racks are those of the brokers 1 to 4.
const racks = "abca"

// site is a cluster, with clients that see all of it. The commands run as the user operator, which is
// no super user.
type site struct {
	*localcluster.Cluster
	log    lockedBuffer
	zk     *zkstate.Client
	client *kgo.Client
	admin  *kadm.Client
	dir    string // has the program, and the operator's client config
	store  string // of tiered storage, if the brokers have it

	other func() *localcluster.Cluster // for mirrors; started at its first use
}

type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func operatorACL(permission kmsg.ACLPermissionType, resource kmsg.ACLResourceType, name string) acl.Binding {
	return acl.Binding{
		Pattern: acl.Pattern{Resource: resource, Name: name, Type: kmsg.ACLResourcePatternTypeLiteral},
		Entry:   acl.Entry{Principal: "User:operator", Host: "*", Operation: kmsg.ACLOperationAll, Permission: permission},
	}
}

// newSite starts four brokers. overrides are of the form KEY=VALUE, where $ID is the broker's.
func newSite(t *testing.T, overrides ...string) *site {
	s := &site{dir: t.TempDir()}
	security := localcluster.Security{Users: map[string]string{"admin": "secret", "operator": "secret"}}
	for _, resource := range []kmsg.ACLResourceType{
		kmsg.ACLResourceTypeCluster, kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId,
	} {
		security.ACLs = append(security.ACLs, operatorACL(kmsg.ACLPermissionTypeAllow, resource, "*"))
	}
	s.Cluster = start(t, localcluster.Config{Brokers: len(racks), Security: security, Log: func(int) io.Writer { return &s.log },
		Configs: func(id int) map[string]string {
			configs := map[string]string{
				"broker.rack": racks[id-1 : id], "super.users": "User:admin", "auto.create.topics.enable": "false",
				"delegation.token.secret.key": "secret", "share.coordinator.state.topic.num.partitions": "1",
				// A fetch gets one batch of a seeded partition, so that a throttle can hold a reassignment.
				"replica.fetch.max.bytes": strconv.Itoa(recordBytes),
			}
			for _, override := range overrides {
				key, value, _ := strings.Cut(override, "=")
				configs[key] = strings.ReplaceAll(value, "$ID", strconv.Itoa(id))
			}
			return configs
		}})
	s.other = sync.OnceValue(func() *localcluster.Cluster {
		return start(t, localcluster.Config{Brokers: 1, Log: func(int) io.Writer { return io.Discard }})
	})

	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	var err error
	s.zk, err = zkstate.Connect(zkstate.Config{Servers: s.ZooKeeperAddr(), SessionTimeout: time.Hour, ConnectTimeout: patience, Log: logrus.NewEntry(quiet)})
	require.NoError(t, err)
	t.Cleanup(s.zk.Close)
	s.client = s.newClient(t, "admin")
	s.admin = kadm.NewClient(s.client)
	s.admin.SetTimeoutMillis(int32(patience.Milliseconds()))

	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(s.dir, "barnabas")))
	require.NoError(t, os.WriteFile(filepath.Join(s.dir, "operator.properties"), []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="operator" password="secret";`+"\n"), 0o600))
	return s
}

func start(t *testing.T, cfg localcluster.Config) *localcluster.Cluster {
	cfg.LogLevel = logrus.InfoLevel // for the audit log
	c, err := localcluster.Start(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

func (s *site) newClient(t *testing.T, user string, more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(s.Addrs()[0]), kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()), kgo.UnknownTopicRetries(-1),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(20 * time.Millisecond), kgo.RetryTimeout(patience), kgo.RequestTimeoutOverhead(time.Minute),
	}, more...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// cancelled makes an operation on the cluster return without waiting for it to settle.
func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// scene is what one case has of a site: a name for its topic, group, user or mirror, and a directory.
type scene struct {
	*testing.T
	*site
	name, work string
	env        []string
}

func (s *site) scene(t *testing.T, name string) *scene {
	sc := &scene{T: t, site: s, name: name, work: t.TempDir()}
	config := filepath.Join(s.dir, "operator.properties")
	sc.env = []string{
		"PATH=" + s.dir + ":" + os.Getenv("PATH"), "HOME=" + sc.work, "N=" + name, "ZK=" + s.ZooKeeperAddr(), "SERVER=" + s.Addrs()[0], "CONFIG=" + config,
		"BARNABAS_BOOTSTRAP=" + s.Addrs()[0], "BARNABAS_COMMAND_CONFIG=" + config, "BARNABAS_ZOOKEEPER=" + s.ZooKeeperAddr(),
		"KAFKA=--bootstrap-server " + s.Addrs()[0] + " --command-config " + config,
	}
	return sc
}

// process is a shell command that runs or has ended.
type process struct {
	cmd            *exec.Cmd
	stdout, stderr lockedBuffer
	ended          chan struct{}
}

// begin starts a shell command. It ends with the test.
func (s *scene) begin(line string, env ...string) *process {
	p := &process{cmd: exec.CommandContext(s.Context(), "sh", "-c", line), ended: make(chan struct{})}
	p.cmd.Dir = s.work
	p.cmd.Env = slices.Concat(s.env, env)
	p.cmd.Stdout = &p.stdout
	p.cmd.Stderr = &p.stderr
	p.cmd.WaitDelay = time.Second
	lane.Bind(p.cmd)
	require.NoError(s, p.cmd.Start())
	go func() {
		_ = p.cmd.Wait() // ProcessState has the result
		close(p.ended)
	}()
	return p
}

func (p *process) output() string { return p.stdout.String() + p.stderr.String() }

func (p *process) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// await waits until the process has ended, or until stop holds.
func (s *scene) await(p *process, stop func() bool) {
	cluster.Eventually(s.T, patience, func() error {
		if p.running() && !stop() {
			return fmt.Errorf("%s still runs: %s", p.cmd.Args[2], p.output())
		}
		return nil
	})
}

func (s *scene) exitCode(p *process) int {
	s.await(p, func() bool { return false })
	return p.cmd.ProcessState.ExitCode()
}

func (s *scene) must(line string) string {
	p := s.begin(line)
	require.Zero(s, s.exitCode(p), "%s: %s", line, p.output())
	return p.stdout.String()
}

func (s *scene) eventually(check func() error) { cluster.Eventually(s.T, patience, check) }

func (s *scene) write(file, text string) {
	require.NoError(s, os.WriteFile(filepath.Join(s.work, file), []byte(s.expand(text)), 0o600))
}

func (s *scene) expand(text string) string { return strings.ReplaceAll(text, "$N", s.name) }

// A seeded partition has this many batches. A throttle of 1 B/s lets one through in about 10 s.
const (
	seededRecords = 30
	recordBytes   = 600
)

// parseReplicas reads an assignment such as 1:2,2:3.
func parseReplicas(text string) (assignment [][]int32) {
	for partition := range strings.SplitSeq(text, ",") {
		var replicas []int32
		for _, digit := range strings.ReplaceAll(partition, ":", "") {
			replicas = append(replicas, digit-'0')
		}
		assignment = append(assignment, replicas)
	}
	return assignment
}

// createTopic also seeds partition 0.
func (s *scene) createTopic(name, replicas string, configs ...string) {
	cluster.CreateTopicOn(s.T, s.client, name, parseReplicas(replicas), configs...)
	for range seededRecords {
		require.NoError(s, s.client.ProduceSync(s.Context(), &kgo.Record{Topic: name, Key: []byte("k"), Value: make([]byte, recordBytes)}).FirstErr())
	}
}

// holdCopying throttles a topic's replicas outside the ISR to a standstill.
func (s *scene) holdCopying(topic string) {
	set := func(kind zkstate.EntityType, name, suffix, value string) {
		configs := s.configs(kind, name)
		configs["leader.replication.throttled."+suffix] = value
		configs["follower.replication.throttled."+suffix] = value
		require.NoError(s, s.zk.SetEntityConfig(s.Context(), kind, name, configs))
	}
	set(zkstate.TopicEntity, topic, "replicas", "*")
	for id := range len(racks) {
		set(zkstate.BrokerEntity, strconv.Itoa(id+1), "rate", "1")
	}
	// Brokers apply notifications in order, and describe only the rates that they have applied.
	s.eventually(func() error {
		brokers, err := s.zk.LiveBrokers(s.Context())
		for _, b := range brokers {
			described, failed := s.admin.DescribeBrokerConfigs(s.Context(), b.ID)
			applied := func(c kadm.Config) bool { return c.Key == "follower.replication.throttled.rate" }
			if failed != nil || !slices.ContainsFunc(described[0].Configs, applied) {
				err = fmt.Errorf("broker %d has no throttle: %v", b.ID, failed)
			}
		}
		return err
	})
}

// releaseCopying ends holdCopying for a topic.
func (s *scene) releaseCopying(topic string) {
	configs := s.configs(zkstate.TopicEntity, topic)
	maps.DeleteFunc(configs, func(key, _ string) bool { return strings.Contains(key, ".throttled.") })
	require.NoError(s, s.zk.SetEntityConfig(s.Context(), zkstate.TopicEntity, topic, configs))
}

// move starts a reassignment of partition 0.
func (s *scene) move(topic string, to []int32) {
	var req kadm.AlterPartitionAssignmentsReq
	req.Assign(topic, 0, to)
	resp, err := s.admin.AlterPartitionAssignments(s.Context(), req)
	require.NoError(s, errors.Join(err, resp.Error()))
}

// znode returns nil for a missing znode.
func (s *scene) znode(path string) []byte {
	r, err := s.zk.One(s.Context(), zkstate.Get(s.expand(path)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return nil
	}
	require.NoError(s, err)
	return append([]byte{}, r.Data...)
}

func (s *scene) configs(kind zkstate.EntityType, name string) zkstate.EntityConfig {
	configs := zkstate.EntityConfig{}
	stored, _ := zkstate.DecodeEntityConfig(s.znode(zkstate.EntityPath(kind, name))) // a missing znode has none
	maps.Copy(configs, stored)
	return configs
}

// assignment is empty for a missing topic.
func (s *scene) assignment(topic string) map[int32]zkstate.ReplicaAssignment {
	node, _ := zkstate.DecodeTopicAssignment(s.znode(zkstate.TopicPath(topic)))
	return node.Partitions
}

func (s *scene) moving(topic string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(s.assignment(topic))), zkstate.ReplicaAssignment.Reassigning)
}

func (s *scene) topics() []string {
	r, err := s.zk.One(s.Context(), zkstate.Children(zkstate.TopicsPath))
	require.NoError(s, err)
	return r.Children
}

// blockController gives /controller to a broker that does nothing, as a hung or killed one does until
// its session ends.
func (s *scene) blockController() {
	absent := zkstate.Controller{Version: 1, BrokerID: 99}.Encode()
	_, err := s.zk.Multi(s.Context(), []zkstate.Op{
		zkstate.Delete(zkstate.ControllerPath, zkstate.AnyVersion), zkstate.CreateEphemeral(zkstate.ControllerPath, absent),
	})
	require.NoError(s, err)
	s.eventually(func() error {
		ctx, cancel := context.WithTimeout(s.Context(), patience)
		defer cancel()
		resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, s.client.Broker(1))
		if err == nil && resp.ErrorCode == 0 {
			return errors.New("broker 1 is still the controller")
		}
		return err
	})
}
