package reconnect

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/acl"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const (
	waitTimeout = 2 * time.Minute
	// absentBroker is a broker id that never runs. The idle topics are assigned to it, so they need
	// watches but no logs.
	absentBroker = 99
	// fakeBroker is the id of a broker that has no process. The test only creates and deletes its
	// registration.
	fakeBroker = 7
)

func envInt(t *testing.T, variable string, standard int) int {
	text := os.Getenv(variable)
	if text == "" {
		return standard
	}
	n, err := strconv.Atoi(text)
	require.NoError(t, err, variable)
	return n
}

// reconnectFixture is two brokers behind a proxy, and an operator with a direct connection to
// ZooKeeper.
type reconnectFixture struct {
	t          *testing.T
	ctx        context.Context
	zk         *zkstate.Client
	acls       *admin.ACLs
	client     *kgo.Client
	idleTopics []string
	unusedPort int32 // the port of fakeBroker, on which nothing listens
}

// The controller has a watch on every topic, too many for one SetWatches request. In each round the
// connections are cut, the cluster is changed, and the sessions reconnect. In two of three rounds
// the connections are cut again between two SetWatches requests. In every fourth round the change
// notifications are purged before the brokers can read them.
func TestNoChangeIsMissedOverReconnects(t *testing.T) {
	topics, rounds := envInt(t, "BARNABAS_RECONNECT_TOPICS", 2000), envInt(t, "BARNABAS_RECONNECTS", 6)
	require.GreaterOrEqual(t, topics, max(1000, 2*rounds), "too few topics for several SetWatches requests")
	server := zktest.Real(t)
	c := newReconnectFixture(t, server.Addr())
	c.createIdleTopics(topics)
	var cutter watchCutter
	p := cluster.StartProxy(t, cluster.AnyPort, server.Addr(), cutter.serve)
	brokers := cluster.Start(t, p.Addr, 2, map[string]string{
		"zookeeper.session.timeout.ms": "60000", "auto.leader.rebalance.enable": "false",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true",
	})
	c.putTopic("steady", []int32{1}, []int32{2})
	brokers.WaitWhole(t, "steady", 2, 1)
	c.connect(brokers.Seeds())
	before := c.failoverZxids()

	var took []time.Duration
	for round := range rounds {
		p.Cut()
		checks := slices.Concat(c.changeACLs(round), c.changeConfig(round), c.changeTopics(round), c.changeBrokers(round))
		if round%4 == 3 {
			c.purgeNotifications()
		}
		restored := time.Now()
		cutter.cutNext(round % 3)
		require.NoError(t, p.Restore())
		c.await(round, check{"the cuts between SetWatches requests", func() bool {
			_, due := cutter.counts()
			return due == 0
		}})
		c.await(round, checks...)
		took = append(took, time.Since(restored))
		c.await(round, c.addPartition(c.idleTopics[len(c.idleTopics)-1-round])) // the watches work again
	}
	require.Equal(t, before, c.failoverZxids(), "a reconnect elects no controller and no leader, and keeps the sessions")
	slices.Sort(took)
	made, _ := cutter.counts()
	t.Logf("%d reconnects at %d topics, %d more cuts between SetWatches requests: none missed; converged after %v (median), %v (longest)",
		rounds, topics, made, took[len(took)/2].Round(time.Millisecond), took[len(took)-1].Round(time.Millisecond))
}

func newReconnectFixture(t *testing.T, server string) *reconnectFixture {
	log := logrus.New()
	log.SetOutput(io.Discard)
	zk, err := zkstate.Connect(zkstate.Config{Servers: server, SessionTimeout: time.Minute, Log: logrus.NewEntry(log)})
	require.NoError(t, err)
	t.Cleanup(zk.Close)
	c := &reconnectFixture{t: t, ctx: t.Context(), zk: zk, acls: admin.NewACLs(zk, acl.Policy{}), unusedPort: int32(lane.Port(t))}
	require.NoError(t, zk.MakePersistentPaths(c.ctx))
	require.NoError(t, c.acls.Load(c.ctx))
	return c
}

func (c *reconnectFixture) connect(seeds []string) {
	var err error
	c.client, err = kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	require.NoError(c.t, err)
	c.t.Cleanup(c.client.Close)
}

// check describes one change to the cluster, with a function that reports whether the brokers have
// acted on it.
type check struct {
	what string
	seen func() bool
}

func (c *reconnectFixture) await(round int, checks ...check) {
	cluster.Eventually(c.t, waitTimeout, func() string {
		checks = slices.DeleteFunc(checks, func(k check) bool { return k.seen() })
		var missed []string
		for _, k := range checks {
			missed = append(missed, "missed: "+k.what)
		}
		return strings.Join(missed, "; ")
	}, "round %d", round)
}

// onEachBroker returns a check for each broker that sends it a request and tests the response.
func (c *reconnectFixture) onEachBroker(what string, request func() kmsg.Request, seen func(kmsg.Response) bool) (checks []check) {
	for i, b := range c.client.SeedBrokers() {
		checks = append(checks, check{fmt.Sprintf("%s, at broker %d", what, i+1), func() bool {
			response, err := b.Request(c.ctx, request())
			return err == nil && seen(response)
		}})
	}
	return checks
}

func (c *reconnectFixture) do(op zkstate.Op) zkstate.Result {
	r, err := c.zk.One(c.ctx, op)
	require.NoError(c.t, err, "%v %s", op.Kind, op.Path)
	return r
}

func (c *reconnectFixture) exists(path string) bool {
	_, err := c.zk.One(c.ctx, zkstate.Exists(path))
	if !errors.Is(err, zkstate.ErrNoNode) {
		require.NoError(c.t, err)
	}
	return err == nil
}

// failoverZxids returns the zxids that a failover, an election or a new session would change.
func (c *reconnectFixture) failoverZxids() []int64 {
	stat := func(path string) zkstate.Stat { return c.do(zkstate.Exists(path)).Stat }
	return []int64{
		stat(zkstate.ControllerEpochPath).Mzxid, stat(zkstate.BrokerIDPath(1)).Czxid, stat(zkstate.BrokerIDPath(2)).Czxid,
		stat(zkstate.PartitionStatePath("steady", 0)).Mzxid, stat(zkstate.PartitionStatePath("steady", 1)).Mzxid,
	}
}

func assignment(replicas ...[]int32) zkstate.TopicAssignment {
	a := zkstate.TopicAssignment{Version: 3, Partitions: map[int32]zkstate.ReplicaAssignment{}}
	rand.Read(a.ID[:])
	for p, ids := range replicas {
		a.Partitions[int32(p)] = zkstate.ReplicaAssignment{Replicas: ids}
	}
	return a
}

func (c *reconnectFixture) putTopic(name string, replicas ...[]int32) {
	c.do(zkstate.Create(zkstate.TopicPath(name), assignment(replicas...).Encode()))
}

// createIdleTopics creates n idle topics. The fewer they are, the longer their names, so that their
// watches fill several SetWatches requests.
func (c *reconnectFixture) createIdleTopics(n int) {
	padding := strings.Repeat("x", min(200, 500_000/n))
	var ops []zkstate.Op
	for i := range n {
		c.idleTopics = append(c.idleTopics, fmt.Sprintf("idle-%06d-%s", i, padding))
		ops = append(ops, zkstate.Create(zkstate.TopicPath(c.idleTopics[i]), assignment([]int32{absentBroker}).Encode()))
	}
	for batch := range slices.Chunk(ops, 500) {
		_, err := c.zk.Multi(c.ctx, batch)
		require.NoError(c.t, err)
	}
}

// changeACLs revokes all ACLs and grants a literal and a prefixed one.
func (c *reconnectFixture) changeACLs(round int) []check {
	all := acl.Filter{Resource: kmsg.ACLResourceTypeAny, Type: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
	for _, deleted := range c.acls.Delete(c.ctx, []acl.Filter{all})[0] {
		require.NoError(c.t, deleted.Err)
	}
	name := fmt.Sprintf("secret-%d", round)
	for _, kind := range []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed} {
		require.NoError(c.t, c.acls.Create(c.ctx, []acl.Binding{{
			Pattern: acl.Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: name, Type: kind},
			Entry:   acl.Entry{Principal: "User:carol", Host: "*", Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow},
		}})[0])
	}
	return c.onEachBroker("the ACLs", func() kmsg.Request {
		req := kmsg.NewPtrDescribeACLsRequest()
		req.ResourceType, req.ResourcePatternType, req.Operation, req.PermissionType = all.Resource, all.Type, all.Operation, all.Permission
		return req
	}, func(response kmsg.Response) bool {
		found := response.(*kmsg.DescribeACLsResponse).Resources
		return len(found) == 2 && found[0].ResourceName == name && found[1].ResourceName == name
	})
}

// changeConfig raises max.message.bytes: each leader has to take a record that it refused before.
func (c *reconnectFixture) changeConfig(round int) (checks []check) {
	limit := 2000 * (round + 1)
	require.NoError(c.t, c.zk.SetEntityConfig(c.ctx, zkstate.TopicEntity, "steady", zkstate.EntityConfig{"max.message.bytes": strconv.Itoa(limit)}))
	for partition := range int32(2) {
		produce := func(bytes int) error {
			return c.client.ProduceSync(c.ctx, &kgo.Record{Topic: "steady", Partition: partition, Value: make([]byte, bytes)}).FirstErr()
		}
		checks = append(checks, check{fmt.Sprintf("the topic config, at broker %d", partition+1), func() bool {
			return produce(limit-1000) == nil && produce(limit) != nil
		}})
	}
	return checks
}

// changeTopics creates a topic, adds a partition to another, and requests an election. It deletes a
// topic only in the rounds without fakeBroker, which would never confirm the deletion.
func (c *reconnectFixture) changeTopics(round int) []check {
	name := fmt.Sprintf("new-%d", round)
	c.putTopic(name, []int32{1, 2})
	checks := c.onEachBroker("the new topic", func() kmsg.Request {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
		return req
	}, func(response kmsg.Response) bool {
		topics := response.(*kmsg.MetadataResponse).Topics
		return len(topics) == 1 && len(topics[0].Partitions) == 1 && topics[0].Partitions[0].Leader == 1
	})
	c.do(zkstate.Create(zkstate.PreferredReplicaElectionPath, zkstate.EncodePreferredReplicaElection([]topicref.TopicPartition{{Topic: "steady"}})))
	checks = append(checks, c.addPartition(c.idleTopics[round]), check{"the election request", func() bool { return !c.exists(zkstate.PreferredReplicaElectionPath) }})
	if round%2 == 1 {
		old := fmt.Sprintf("new-%d", round-1)
		c.do(zkstate.Create(zkstate.DeleteTopicPath(old), nil))
		checks = append(checks, check{"the topic deletion", func() bool { return !c.exists(zkstate.TopicPath(old)) }})
	}
	return checks
}

// addPartition adds a partition on a live broker to an idle topic.
func (c *reconnectFixture) addPartition(topic string) check {
	read := c.do(zkstate.Get(zkstate.TopicPath(topic)))
	a, err := zkstate.DecodeTopicAssignment(read.Data)
	require.NoError(c.t, err)
	a.Partitions[1] = zkstate.ReplicaAssignment{Replicas: []int32{2}}
	c.do(zkstate.Set(zkstate.TopicPath(topic), a.Encode(), read.Stat.Version))
	return check{"the added partition", func() bool { return c.exists(zkstate.PartitionStatePath(topic, 1)) }}
}

// changeBrokers registers fakeBroker in even rounds and removes it in odd ones.
func (c *reconnectFixture) changeBrokers(round int) []check {
	comes := round%2 == 0
	if path := zkstate.BrokerIDPath(fakeBroker); comes {
		c.do(zkstate.CreateEphemeral(path, zkstate.Broker{ID: fakeBroker, Version: 5, JMXPort: -1, Endpoints: []zkstate.Endpoint{
			{Listener: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "127.0.0.1", Port: c.unusedPort}}}.Encode()))
	} else {
		c.do(zkstate.Delete(path, zkstate.AnyVersion))
	}
	return c.onEachBroker("the live brokers", func() kmsg.Request {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{}
		return req
	}, func(response kmsg.Response) bool {
		brokers := response.(*kmsg.MetadataResponse).Brokers
		return comes == slices.ContainsFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == fakeBroker })
	})
}

// purgeNotifications deletes the config and ACL change notifications, as other brokers do after 15
// minutes.
func (c *reconnectFixture) purgeNotifications() {
	for _, dir := range []string{zkstate.ConfigChangesPath, zkstate.ACLChangesPath, zkstate.ExtendedACLChangesPath} {
		for _, name := range c.do(zkstate.Children(dir)).Children {
			c.do(zkstate.Delete(dir+"/"+name, zkstate.AnyVersion))
		}
	}
}
