package chart

import (
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const zooKeeperLogins = `
Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="kafka" password="client-secret"; };
Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="client-secret"; };
QuorumLearner { org.apache.zookeeper.server.auth.DigestLoginModule required username="peer" password="peer-secret"; };
QuorumServer { org.apache.zookeeper.server.auth.DigestLoginModule required user_peer="peer-secret"; };`

// apacheServer prepares a server with the ZooKeeper jars that Kafka 3.9.1 comes with.
func (m *machine) apacheServer(t *testing.T, id int) *pod {
	p := m.pod(t, "barnabas-zookeeper", id, "")
	require.NoError(t, os.Symlink(lane.KafkaJars(t, "3.9.1"), p.dir+"/lib"))
	p.env = append(p.env, "PATH="+filepath.Dir(lane.Java(t))+":"+os.Getenv("PATH"), "JAVA_TOOL_OPTIONS=-Xmx128m -XX:TieredStopAtLevel=1")
	return p
}

// ask returns a server's response to a four-letter word, or "" if it does not listen.
func (m *machine) ask(t *testing.T, id int, word string) string {
	conn, err := net.Dial("tcp", m.address(t, "barnabas-zookeeper-"+strconv.Itoa(id), "2181"))
	if err != nil {
		return ""
	}
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	_, _ = io.WriteString(conn, word)
	response, _ := io.ReadAll(conn)
	return string(response)
}

func (m *machine) awaitQuorum(t *testing.T, ids ...int) (leader int) {
	t.Helper()
	await(t, "a quorum", func() bool {
		leader = 0
		for _, id := range ids {
			status := m.ask(t, id, "srvr")
			if !strings.Contains(status, "\nMode: ") {
				return false
			}
			if strings.Contains(status, "\nMode: leader") {
				leader = id
			}
		}
		return leader != 0
	})
	return leader
}

func TestTheApacheEnsembleAdmitsOnlyItsClientsAndServers(t *testing.T) {
	m := newMachine(render(t, shipped("production"), shipped("development"), "zookeeper: {existingSecret: my-zookeeper}"))
	m.writeSecret(t, "my-zookeeper", map[string]string{"jaas.conf": zooKeeperLogins})
	servers := map[int]*pod{1: m.apacheServer(t, 1).start(t), 2: m.apacheServer(t, 2).start(t)}
	first := m.awaitQuorum(t, 1, 2)

	// A third server with another password is turned away by the quorum.
	m.secrets["my-zookeeper"] = ""
	m.writeSecret(t, "my-zookeeper", map[string]string{"jaas.conf": strings.ReplaceAll(zooKeeperLogins, "peer-secret", "wrong")})
	servers[3] = m.apacheServer(t, 3)
	logging := "log4j.rootLogger=WARN,out\nlog4j.appender.out=org.apache.log4j.ConsoleAppender\nlog4j.appender.out.layout=org.apache.log4j.SimpleLayout\n"
	require.NoError(t, os.WriteFile(servers[3].dir+"/log4j.properties", []byte(logging), 0o644))
	servers[3].env = append(servers[3].env, "JDK_JAVA_OPTIONS=-Dlog4j.configuration=file:log4j.properties")
	servers[3].start(t).awaitLog(t, "Authentication failed against server")
	assert.NotContains(t, m.ask(t, 3, "srvr"), "Mode: ")
	servers[3].kill()
	m.writeSecret(t, "my-zookeeper", map[string]string{"jaas.conf": zooKeeperLogins})
	servers[3].start(t)
	m.awaitQuorum(t, 1, 2, 3)

	broker := m.pod(t, "barnabas", 0, cluster.Binary(t)).start(t).awaitBroker(t)
	broker.run(t, "", "topic", "create", "before")
	address := m.address(t, "barnabas-zookeeper-1", "2181")
	assert.Contains(t, broker.run(t, "", "zookeeper-shell", address, "getAcl", "/brokers/topics/before"), "'sasl,'kafka")
	anonymous := &pod{args: broker.args}
	out, err := anonymous.exec(t, "", "zookeeper-shell", address, "ls", "/brokers/topics")
	assert.Error(t, err, out)
	assert.NotContains(t, out, "before")

	servers[first].kill()
	servers[first].start(t)
	m.awaitQuorum(t, 1, 2, 3)
	await(t, "a new topic", func() bool {
		_, err := broker.exec(t, "", "kafka-topics", "--bootstrap-server", m.address(t, "barnabas-0", "9093"), "--create", "--if-not-exists", "--topic", "after")
		return err == nil
	})
	assert.Contains(t, broker.run(t, "", "topic", "list"), "before")
	for _, files := range []string{"snapshots/version-2/snapshot.*", "transactions/version-2/log.*"} {
		found, err := filepath.Glob(servers[first].dir + "/volume/" + files)
		require.NoError(t, err)
		assert.NotEmpty(t, found, files)
	}
}

func TestTheApacheEnsembleKeepsItsDataOnItsClaim(t *testing.T) {
	o := render(t, shipped("production"))
	server := o.container("barnabas-zookeeper")
	assert.Regexp(t, `^docker.io/library/zookeeper:\d+\.\d+\.\d+$`, server.at("image").text())
	server.at("volumeMounts").named("data").at("mountPath").is(t, "/data")
	assert.Contains(t, server.at("command", 2).text(), "-Dzookeeper.fips-mode=false")
	config := o["ConfigMap/barnabas-zookeeper"].at("data", "zoo.cfg").text()
	for _, line := range []string{"dataDir=/data/", "dataLogDir=/data/", "autopurge.purgeInterval=1", "admin.enableServer=false"} {
		assert.Regexp(t, "(?m)^"+regexp.QuoteMeta(line), config)
	}
	assert.NotContains(t, config, "Sasl")
	assert.Subset(t, names(o), []string{"NetworkPolicy/barnabas-zookeeper", "PodDisruptionBudget/barnabas-zookeeper"})
}

func TestTheApacheEnsembleTakesTheJavaOptionsOfItsImage(t *testing.T) {
	script := render(t, shipped("production")).container("barnabas-zookeeper").at("command", 2).text()
	_, arguments, _ := strings.Cut(script, "exec java")
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", "echo"+arguments)
	cmd.Env = []string{"JVMFLAGS=-Xmx2g -Djute.maxbuffer=4000000", "SERVER_JVMFLAGS=-Dzookeeper.snapCount=9"}
	out, err := cmd.Output()
	require.NoError(t, err)
	assert.Contains(t, string(out), " -Dzookeeper.snapCount=9 -Xmx2g -Djute.maxbuffer=4000000 org.apache.zookeeper.server.quorum.QuorumPeerMain ")
}
