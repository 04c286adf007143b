package api

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/config"
	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/acl"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate"
	"barnabas/zkstate/admin"
	"barnabas/zkstate/zktest"
)

// aclRun runs an ACL script and records its transcript. The target is Apache Kafka (for the
// golden file), a Dispatcher over an embedded ZooKeeper, or a complete Barnabas broker.
type aclRun struct {
	t *testing.T
	// sendAs sends a request as the user who. It returns nil if the broker closed the connection.
	sendAs func(who string, req kmsg.Request) kmsg.Response
	text   strings.Builder
	ids    map[string][16]byte // topic ids by name
}

// aclTopics maps the script's topics, including the internal ones, to their partition counts.
var aclTopics = map[string]int{"one": 1, "two": 2, offsetsTopic: 50, transactionsTopic: 50}

const aclTranscriptDir = "testdata/acls"

func aclTranscriptFile(name string) string { return filepath.Join(aclTranscriptDir, name+".txt") }

func (p *aclRun) heading(what string) { p.text.WriteString("\n# " + what + "\n") }

func (p *aclRun) topicID(topic string) [16]byte { return p.ids[topic] }

// request sends a request and records it with its response. Run-specific values and hash order are
// normalized.
func (p *aclRun) request(who string, version int16, req kmsg.Request) kmsg.Response {
	req.SetVersion(version)
	resp := p.sendAs(who, req)
	answer := "closed"
	if resp != nil {
		answer = clusterIndependentJSON(p.t, resp)
	}
	fmt.Fprintf(&p.text, "%s asks %s v%d\n  %s\n", who, kmsg.NameForKey(req.Key()), version, answer)
	return resp
}

// clusterIndependentJSON returns a response as JSON without cluster-specific values.
func clusterIndependentJSON(t *testing.T, resp kmsg.Response) string {
	b, err := json.Marshal(resp)
	require.NoError(t, err)
	var tree any
	d := json.NewDecoder(strings.NewReader(string(b)))
	d.UseNumber()
	require.NoError(t, d.Decode(&tree))
	b, err = json.Marshal(stripClusterValues("", tree))
	require.NoError(t, err)
	return string(b)
}

// javaRequestDenial matches an error message that quotes Java's request object.
var javaRequestDenial = regexp.MustCompile(`^Request .* is not authorized\.$`)

func stripClusterValues(key string, node any) any {
	switch n := node.(type) {
	case map[string]any:
		makeTokenTimesRelative(n)
		for k, child := range n {
			switch {
			case k == "UnknownTags", k == "ThrottleMillis", k == "Version", k == "ClusterID", k == "ControllerID", k == "Brokers", k == "Port", k == "Host" && key == "Coordinators":
				delete(n, k)
			default:
				n[k] = stripClusterValues(k, child)
			}
		}
	case []any:
		if key == "TopicID" {
			return !slices.Equal(n, slices.Repeat([]any{json.Number("0")}, 16))
		}
		for i := range n {
			n[i] = stripClusterValues(key, n[i])
		}
		if key != "Results" { // Results is not sorted: it has the request's order
			slices.SortStableFunc(n, func(a, b any) int { return strings.Compare(treeText(a), treeText(b)) })
		}
		if len(n) == 0 {
			return nil // clients treat null and empty alike here
		}
	case json.Number:
		if at, _ := n.Int64(); key == "ProducerID" && at >= 0 {
			return json.Number("1")
		}
	case string:
		switch {
		case key == "ErrorMessage" && javaRequestDenial.MatchString(n):
			return "Request ... is not authorized."
		case (key == "TokenID" || key == "HMAC") && n != "":
			return "..."
		}
	}
	return node
}

// makeTokenTimesRelative makes a delegation token's timestamps relative to its issue time. A
// timestamp without an issue time is reduced to present or absent.
func makeTokenTimesRelative(answer map[string]any) {
	at := func(key string) int64 {
		number, _ := answer[key].(json.Number)
		n, _ := number.Int64()
		return n
	}
	issued := at("IssueTimestamp")
	for _, key := range []string{"IssueTimestamp", "ExpiryTimestamp", "MaxTimestamp"} {
		if at(key) <= 0 {
			continue
		}
		answer[key] = json.Number(fmt.Sprint(at(key) - issued))
		if issued <= 0 {
			answer[key] = "..."
		}
	}
}

func treeText(node any) string {
	b, _ := json.Marshal(node)
	return string(b)
}

// TestRecordACLPlays records the scripts' transcripts from Apache Kafka 3.9.1. Run it by hand:
//
//	go test ./broker/api -run TestRecordACLPlays/tokens -record
func TestRecordACLPlays(t *testing.T) {
	if !*recordFlag {
		t.Skip("only with -record")
	}
	require.NoError(t, os.MkdirAll(aclTranscriptDir, 0o755))
	for name, script := range aclScripts {
		t.Run(name, func(t *testing.T) {
			text := runOnBroker(t, script, func(dir, properties string) { startKafka(t, dir, properties) })
			header := "# Performed by Apache Kafka 3.9.1 (ZooKeeper mode). Written by TestRecordACLPlays.\n"
			require.NoError(t, os.WriteFile(aclTranscriptFile(name), []byte(header+text), 0o644))
		})
	}
}

// The scripts run against a Dispatcher with ACLs in an embedded ZooKeeper.
func TestACLsDecideAsInKafka(t *testing.T) {
	for name, script := range aclScripts {
		t.Run(name, func(t *testing.T) {
			w := newACLWorld(t, script)
			p := &aclRun{t: t, ids: map[string][16]byte{}, sendAs: w.requestAs}
			for topic := range aclTopics {
				p.ids[topic] = w.cache.Load().Topic(topic).ID
			}
			script.play(p)
			compareACLTranscript(t, name, p.text.String())
		})
	}
}

// The scripts run against a complete broker, with authenticated clients.
func TestALiveBrokerAuthorizesAsKafkaDoes(t *testing.T) {
	lane.Long(t)
	program := cluster.Binary(t)
	for name, script := range aclScripts {
		t.Run(name, func(t *testing.T) {
			text := runOnBroker(t, script, func(dir, properties string) { start(t, dir, program, "broker", properties) })
			compareACLTranscript(t, name, text)
		})
	}
}

func compareACLTranscript(t *testing.T, name, text string) {
	golden, err := os.ReadFile(aclTranscriptFile(name))
	require.NoError(t, err)
	_, want, _ := strings.Cut(string(golden), "\n")
	// Tombstones stay for 7 days by default, where Kafka keeps them for one.
	const tombstones = `"delete.retention.ms","ReadOnly":false,"Source":5,"Value":`
	want = strings.ReplaceAll(want, tombstones+`"86400000"`, tombstones+`"604800000"`)
	theirs, own := transcriptSections(want), transcriptSections(text)
	for i := range min(len(theirs), len(own)) {
		if theirs[i] != own[i] && !deliberateACLDifferences[theirs[i]] {
			t.Errorf("Kafka: %s\nhere: %s", theirs[i], own[i])
		}
	}
	require.Len(t, own, len(theirs))
}

// deliberateACLDifferences lists the transcript sections that differ from Kafka 3.9 on purpose.
// Kafka 3.9 reports no group authorization error in OffsetFetch v1. This broker sets the error on
// each partition, as Kafka 2.8 does.
var deliberateACLDifferences = map[string]bool{"alice asks OffsetFetch v1\n  {\"ErrorCode\":0,\"Groups\":null,\"Topics\":null}\n": true}

// runOnBroker starts ZooKeeper and one broker, and runs a script against it. root connects to a
// listener without authentication, the other users to one with SASL.
func runOnBroker(t *testing.T, script aclScript, startBroker func(dir, properties string)) string {
	dir := t.TempDir()
	java, classPath := lane.Java(t), filepath.Join(lane.KafkaJars(t, "3.9.1"), "*")
	zk, plain, sasl := freePort(t), freePort(t), freePort(t)
	_, zkPort, _ := net.SplitHostPort(zk)
	zooCfg, file := filepath.Join(dir, "zoo.cfg"), filepath.Join(dir, "broker.properties")
	require.NoError(t, os.WriteFile(zooCfg, []byte("dataDir="+dir+"/zk\nclientPort="+zkPort+"\nclientPortAddress=127.0.0.1\nadmin.enableServer=false\n"), 0o644))
	start(t, dir, java, "-Xmx128m", "-cp", classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", zooCfg)
	waitForListener(t, zk)
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `broker.id=1
listeners=PLAINTEXT://%s,SASL_PLAINTEXT://%s
inter.broker.listener.name=PLAINTEXT
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret" user_bob="secret" user_carol="secret";
%s
log.dirs=%s/data
zookeeper.connect=%s
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
num.io.threads=2
num.network.threads=2
log.cleaner.enable=false
log.retention.ms=-1
`, plain, sasl, strings.Join(script.settings, "\n"), dir, zk), 0o644))
	startBroker(dir, file)
	waitForListener(t, plain)
	n := &saslNetwork{t: t, plain: plain, sasl: sasl, conns: map[string]net.Conn{}}
	p := &aclRun{t: t, ids: map[string][16]byte{}, sendAs: n.request}
	n.prepare(p.ids)
	script.play(p)
	return p.text.String()
}

// saslNetwork sends requests to a broker over TCP, with a separate connection for each user.
type saslNetwork struct {
	t           *testing.T
	plain, sasl string
	conns       map[string]net.Conn
}

func (n *saslNetwork) request(who string, req kmsg.Request) kmsg.Response {
	conn := n.conns[who]
	if conn == nil {
		conn = n.connect(who)
		n.conns[who] = conn
	}
	resp := n.exchange(conn, who, req)
	if resp == nil {
		delete(n.conns, who)
	}
	return resp
}

func (n *saslNetwork) connect(who string) net.Conn {
	addr := n.sasl
	if who == "root" {
		addr = n.plain
	}
	conn, err := net.Dial("tcp", addr)
	require.NoError(n.t, err)
	n.t.Cleanup(func() { conn.Close() })
	if who != "root" {
		shake := kmsg.NewPtrSASLHandshakeRequest()
		shake.Version, shake.Mechanism = 1, "PLAIN"
		require.Zero(n.t, n.exchange(conn, who, shake).(*kmsg.SASLHandshakeResponse).ErrorCode)
		prove := kmsg.NewPtrSASLAuthenticateRequest()
		prove.Version, prove.SASLAuthBytes = 1, []byte("\x00"+who+"\x00secret")
		require.Zero(n.t, n.exchange(conn, who, prove).(*kmsg.SASLAuthenticateResponse).ErrorCode)
	}
	return conn
}

func (n *saslNetwork) exchange(conn net.Conn, who string, req kmsg.Request) kmsg.Response {
	require.NoError(n.t, conn.SetDeadline(time.Now().Add(90*time.Second)))
	_, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(who)).AppendRequest(nil, req, goldenCorrelation))
	require.NoError(n.t, err)
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return nil
	}
	response := make([]byte, binary.BigEndian.Uint32(size[:]))
	_, err = io.ReadFull(conn, response)
	require.NoError(n.t, err)
	return decodeResponse(n.t, req.Key(), req.GetVersion(), response)
}

// prepare creates the topics and waits until the coordinators have loaded their internal topics.
func (n *saslNetwork) prepare(ids map[string][16]byte) {
	require.Eventually(n.t, func() bool {
		m := kmsg.NewPtrMetadataRequest()
		m.Version = 9
		return len(n.request("root", m).(*kmsg.MetadataResponse).Brokers) == 1
	}, 60*time.Second, 200*time.Millisecond)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Version, create.TimeoutMillis = 7, 60000
	for topic, partitions := range aclTopics {
		create.Topics = append(create.Topics, createTopic(topic, -1, -1, slices.Repeat([][]int32{{1}}, partitions)))
	}
	for _, topic := range n.request("root", create).(*kmsg.CreateTopicsResponse).Topics {
		require.Zero(n.t, topic.ErrorCode, topic.Topic)
		ids[topic.Topic] = topic.TopicID
	}
	require.Eventually(n.t, func() bool {
		list := kmsg.NewPtrListTransactionsRequest()
		groups := n.request("root", kmsg.NewPtrListGroupsRequest()).(*kmsg.ListGroupsResponse)
		ids := n.request("root", kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse)
		return groups.ErrorCode == 0 && ids.ErrorCode == 0 && n.request("root", list).(*kmsg.ListTransactionsResponse).ErrorCode == 0
	}, 60*time.Second, 200*time.Millisecond)
}

// aclWorld is a test broker with the real admin and ACLs, over an embedded ZooKeeper.
type aclWorld struct {
	*world
	clients map[string]*wire.Conn
}

func newACLWorld(t *testing.T, script aclScript) *aclWorld {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	zk, err := zkstate.Connect(zkstate.Config{Servers: zktest.Embedded(t).Addr(), SessionTimeout: 10 * time.Second, ConnectTimeout: 10 * time.Second, Log: discardLogger()})
	require.NoError(t, err)
	t.Cleanup(zk.Close)
	require.NoError(t, zk.MakePersistentPaths(ctx))
	registration := zkstate.Broker{ID: 1, Version: 5, Endpoints: []zkstate.Endpoint{{Listener: "PLAINTEXT", Protocol: "PLAINTEXT", Host: "localhost", Port: 1}}, JMXPort: -1}
	_, err = zk.RegisterEphemeral(ctx, zkstate.BrokerIDPath(1), registration.Encode())
	require.NoError(t, err)
	values, err := config.New(map[string]string{"broker.id": "1", "zookeeper.connect": "unused", "log.retention.ms": "-1"})
	require.NoError(t, err)

	w := &aclWorld{world: openWorld(t, 1, readCluster(t).clusterID, func(string) commitlog.Config { return commitlog.DefaultConfig() }), clients: map[string]*wire.Conn{}}
	adm := admin.New(admin.Config{BrokerID: 1, DefaultPartitions: 1, DefaultReplicationFactor: 1, TopicIDs: true, DeleteTopics: true, Table: admin.NewConfigTable(values), Log: discardLogger()}, zk)
	w.controller.do = func(req kmsg.Request) kmsg.Response { return req.ResponseKind() }
	var specs []admin.TopicSpec
	for topic, partitions := range aclTopics {
		w.becomeLeaderOf(topic, partitions)
		spec := admin.TopicSpec{Name: topic, Partitions: -1, ReplicationFactor: -1, Assignment: map[int32][]int32{}}
		for id := range int32(partitions) {
			spec.Assignment[id] = []int32{1}
		}
		specs = append(specs, spec)
	}
	for _, r := range adm.CreateTopics(ctx, specs, false) {
		require.NoError(t, r.Err, r.Name)
	}
	w.d.deps.Admin = adm
	if slices.Contains(script.settings, tokensOn) {
		w.d.deps.Tokens = &fakeTokens{}
	}
	if slices.Contains(script.settings, authorizerOn) {
		policy := acl.Policy{SuperUsers: map[acl.Principal]bool{{Type: "User", Name: "ANONYMOUS"}: true}}
		policy.AllowUnlisted = slices.Contains(script.settings, "allow.everyone.if.no.acl.found=true")
		lists := admin.NewACLs(zk, policy)
		require.NoError(t, lists.Load(ctx))
		w.d.deps.Authorizer = lists
	}
	return w
}

func (w *aclWorld) requestAs(who string, req kmsg.Request) kmsg.Response {
	conn := w.clients[who]
	if conn == nil {
		conn = &wire.Conn{Listener: "PLAINTEXT", SecurityProtocol: "PLAINTEXT", Remote: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 5}}
		if who != "root" {
			conn.SecurityProtocol, conn.Principal = "SASL_PLAINTEXT", wire.Principal{Type: "User", Name: who}
		}
		w.clients[who] = conn
	}
	sink := &outcomeSink{t: w.t, done: make(chan outcome, 1)}
	w.d.Handle(wire.NewRequest(conn, kmsg.NewRequestFormatter(kmsg.FormatterClientID(who)).AppendRequest(nil, req, goldenCorrelation)[4:], time.Now(), sink))
	o := await(w.t, sink.done)
	if o.closed != nil {
		return nil
	}
	return decodeResponse(w.t, req.Key(), req.GetVersion(), o.response)
}
