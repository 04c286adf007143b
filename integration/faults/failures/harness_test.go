package failures

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const waitTimeout = 2 * time.Minute

func address(t *testing.T) string { return fmt.Sprintf("127.0.0.1:%d", lane.Port(t)) }

// zooKeeper is a process of `barnabas zookeeper`.
type zooKeeper struct {
	addr, config string
	cmd          *exec.Cmd
}

func startEnsemble(t *testing.T, n int) (servers []*zooKeeper) {
	peers := ""
	for id := 1; id <= n && n > 1; id++ {
		peers += fmt.Sprintf("server.%d=%s:%d\n", id, address(t), lane.Port(t))
	}
	for id := 1; id <= n; id++ {
		dir, port := t.TempDir(), lane.Port(t)
		z := &zooKeeper{addr: fmt.Sprint("127.0.0.1:", port), config: filepath.Join(dir, "zoo.cfg")}
		text := fmt.Sprintf("tickTime=1000\nmaxSessionTimeout=120000\ndataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\nmaxClientCnxns=0\n%s", dir, port, peers)
		require.NoError(t, os.WriteFile(z.config, []byte(text), 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "myid"), fmt.Appendln(nil, id), 0o600))
		z.start(t)
		t.Cleanup(z.kill)
		servers = append(servers, z)
	}
	return servers
}

func (z *zooKeeper) start(t *testing.T) {
	z.cmd = exec.Command(cluster.Binary(t), "zookeeper", "--config", z.config)
	lane.Bind(z.cmd)
	require.NoError(t, z.cmd.Start())
}

func (z *zooKeeper) kill() {
	_ = z.cmd.Process.Kill()
	_ = z.cmd.Wait()
}

func (z *zooKeeper) signal(t *testing.T, s syscall.Signal) {
	require.NoError(t, z.cmd.Process.Signal(s))
}

// testCluster is a cluster whose tools must authenticate, so that a command without the connection
// flags fails. Broker 1 is the controller.
type testCluster struct {
	*testing.T
	*cluster.Cluster
	zk      []*zooKeeper
	sasl    map[int]string // the listeners for tools, by broker id
	configs map[int]map[string]string
	files   string
	console string
}

// layout describes a testCluster.
type layout struct {
	zooKeepers, brokers int
	kafka               bool
	configs             func(t *testing.T, id int) map[string]string
}

func (l layout) start(t *testing.T) *testCluster {
	program := cluster.Barnabas
	if l.kafka {
		lane.Java(t)
		lane.KafkaJars(t, "3.9.1")
		program = cluster.Kafka("3.9.1")
	}
	w := &testCluster{T: t, zk: startEnsemble(t, max(1, l.zooKeepers)), sasl: map[int]string{}, configs: map[int]map[string]string{}, files: filepath.Join(t.TempDir(), "client files"), console: address(t)}
	require.NoError(t, os.Mkdir(w.files, 0o700))
	require.NoError(t, os.Symlink(cluster.Binary(t), filepath.Join(w.files, "barnabas")))
	const module = "org.apache.kafka.common.security.plain.PlainLoginModule required"
	for _, user := range []string{"admin", "guest"} {
		text := fmt.Sprintf("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=%s username=%q password=\"secret\";\n", module, user)
		require.NoError(t, os.WriteFile(filepath.Join(w.files, user), []byte(text), 0o600))
	}
	var connect []string
	for _, z := range w.zk {
		connect = append(connect, z.addr)
	}
	w.Cluster = cluster.Prepare(t, strings.Join(connect, ","), l.brokers, map[string]string{
		"sasl.enabled.mechanisms": "PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config": module + ` user_admin="secret" user_guest="secret";`,
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS;User:admin",
		"zookeeper.session.timeout.ms": "120000", "auto.leader.rebalance.enable": "false", "group.initial.rebalance.delay.ms": "0",
		"offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1", "transaction.partition.verification.enable": "false",
	}, func(id int) map[string]string {
		w.sasl[id] = address(t)
		own := map[string]string{"listeners": "PLAINTEXT://${addr},SASL_PLAINTEXT://" + w.sasl[id]}
		if id == 1 && !l.kafka {
			own["barnabas.console.listener"] = w.console
		}
		if l.configs != nil {
			maps.Copy(own, l.configs(t, id))
		}
		w.configs[id] = own
		return own
	})
	w.session().Close() // wait until ZooKeeper accepts sessions
	for i, b := range w.Brokers {
		b.Become(program)
		if b.Start(t); i == 0 {
			b.WaitReady(t)
		}
	}
	w.WaitTogether(t)
	return w
}

func (w *testCluster) session() *zkstate.Client {
	log := logrus.New()
	log.SetOutput(io.Discard)
	zk, err := zkstate.Connect(zkstate.Config{Servers: w.ZooKeeper, SessionTimeout: time.Minute, ConnectTimeout: waitTimeout, Log: logrus.NewEntry(log)})
	require.NoError(w, err)
	return zk
}

// write changes znodes in one transaction.
func (w *testCluster) write(ops ...zkstate.Op) {
	zk := w.session()
	defer zk.Close()
	_, err := zk.Multi(lane.Patience(w), ops)
	require.NoError(w, err)
}

func (w *testCluster) broker(id int) *cluster.Broker { return w.Brokers[id-1] }

func (w *testCluster) restart(id int) {
	w.broker(id).Start(w)
	w.broker(id).WaitReady(w)
	w.runUntil(0, matches(fmt.Sprintf(`(?m)^%d .* answers`, id)), "broker list")
}

// exec runs a program with barnabas on the path and without connection flags in the environment.
func (w *testCluster) exec(name string, args ...string) (stdout, all string, code int) {
	cmd := exec.CommandContext(lane.Patience(w), name, args...)
	cmd.Env = []string{"PATH=" + w.files + ":" + os.Getenv("PATH")}
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	_ = cmd.Run() // a failure shows in the exit code
	return out.String(), out.String() + errs.String(), cmd.ProcessState.ExitCode()
}

func (w *testCluster) runAs(user, call string) (stdout, all string, code int) {
	return w.exec(cluster.Binary(w), append(strings.Fields(call), "--bootstrap-server", w.sasl[1], "--command-config", filepath.Join(w.files, user))...)
}

// runUntilSuccess runs a tool until it succeeds.
func (w *testCluster) runUntilSuccess(format string, args ...any) (stdout string) {
	w.Helper()
	w.runUntil(0, func(out string) bool { stdout = out; return true }, format, args...)
	return stdout
}

// runUntil reruns a tool until it exits with the given code and ok accepts its output.
func (w *testCluster) runUntil(exit int, ok func(stdout string) bool, format string, args ...any) {
	w.Helper()
	call := fmt.Sprintf(format, args...)
	cluster.Eventually(w.T, waitTimeout, func() string {
		stdout, all, code := w.runAs("admin", call)
		if code == exit && ok(stdout) {
			return ""
		}
		return fmt.Sprintf("%s: exit code %d: %s", call, code, all)
	})
}

func contains(parts ...string) func(string) bool {
	return func(text string) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(text, part) })
	}
}

// create creates a topic from an assignment as kafka-topics takes it, and waits for its ISRs.
func (w *testCluster) create(topic, assignment string, configs ...string) {
	w.Helper()
	call := "kafka-topics --create --if-not-exists --topic " + topic + " --replica-assignment " + assignment
	for _, config := range configs {
		call += " --config " + config
	}
	w.runUntilSuccess("%s", call)
	partitions := strings.Split(assignment, ",")
	w.WaitWhole(w, topic, len(partitions), strings.Count(partitions[0], ":")+1)
}

func (w *testCluster) delete(topic string) {
	w.runUntilSuccess("topic delete %s --yes --if-exists", topic)
}

// reassign sends the controller a bare request to reassign partition 0 to a broker.
func (w *testCluster) reassign(topic string, to int32) {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.Topics = []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: []int32{to}}}}}
	resp := w.request(1, req).(*kmsg.AlterPartitionAssignmentsResponse)
	require.Zero(w, resp.ErrorCode)
	require.Zero(w, resp.Topics[0].Partitions[0].ErrorCode)
}

// startSlowReassignment starts to move 5 MB from broker 1 to broker 2 at one byte per second.
func (w *testCluster) startSlowReassignment(topic string) {
	w.create(topic, "1", "follower.replication.throttled.replicas=*")
	w.produce(topic, 0, 50, 100_000)
	w.runUntilSuccess("config set broker 2 follower.replication.throttled.rate=1")
	// Restart broker 2, so that it has certainly applied the throttle before the reassignment.
	w.broker(2).Stop(w)
	w.restart(2)
	w.reassign(topic, 2)
}

func (w *testCluster) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(w.broker(1).Addr), kgo.MetadataMinAge(50*time.Millisecond))...)
	require.NoError(w, err)
	w.Cleanup(client.Close)
	return client
}

func (w *testCluster) request(broker int, req kmsg.Request) kmsg.Response {
	resp, err := w.client().Broker(broker).RetriableRequest(lane.Patience(w), req)
	require.NoError(w, err)
	return resp
}

func (w *testCluster) produce(topic string, partition int32, n, size int) {
	client := w.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	cluster.Produce(w, client, cluster.Records(topic, partition, n, make([]byte, size))...)
}

// awaitConsolePage waits until a GET of the path on broker 1's web console returns the given status
// and a body with all the given parts.
func (w *testCluster) awaitConsolePage(path string, status int, parts ...string) {
	w.Helper()
	w.awaitHTTPResponse("http://"+w.console+path, status, contains(parts...))
}

func (w *testCluster) awaitHTTPResponse(url string, status int, ok func(body string) bool) {
	w.Helper()
	cluster.Eventually(w.T, waitTimeout, func() string {
		req, err := http.NewRequestWithContext(lane.Patience(w), http.MethodGet, url, nil)
		require.NoError(w, err)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body) // a short body fails the check
		if resp.StatusCode == status && ok(string(body)) {
			return ""
		}
		return fmt.Sprintf("%s: %s: %s", url, resp.Status, body)
	})
}

type finding struct {
	Rule, Summary, Advice       string
	Subjects, Commands, Inspect []string
}

// doctor runs `barnabas doctor` and returns the findings of the given rule that contain the text
// mentions. complete is false if doctor failed or skipped a check. In that case an empty result
// does not show that the cluster is healthy.
func (w *testCluster) doctor(user, rule, mentions string) (found []finding, complete bool, output string) {
	stdout, output, _ := w.runAs(user, "doctor --stall-time 2s -o json")
	var verdict struct {
		Findings  []finding
		NotJudged []string `json:"not_judged"`
	}
	err := json.Unmarshal([]byte(stdout), &verdict)
	for _, f := range verdict.Findings {
		if slices.Contains(strings.Split(rule, "|"), f.Rule) && strings.Contains(f.Summary+" "+strings.Join(f.Subjects, " "), mentions) {
			found = append(found, f)
		}
	}
	return found, err == nil && len(verdict.NotJudged) == 0, output
}
