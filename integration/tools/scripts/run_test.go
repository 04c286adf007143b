package scripts

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/pki"
	"barnabas/zkstate/zktest"
)

// patience exceeds the time of the longest script with Kafka's tools on a busy machine.
const patience = 15 * time.Minute

// run is one run of a script, with its cluster.
type run struct {
	t      *testing.T
	script script
	dir    string // the script's working directory
	env    []string

	zk      zktest.Server
	zkAway  bool
	cluster *cluster.Cluster
	target  *cluster.Broker // nil without the directive
	masks   []string        // pairs of an address and its name in the result
}

func newRun(t *testing.T, s script, kafkasTools bool) *run {
	r := &run{t: t, script: s, dir: t.TempDir(), zk: zktest.Embedded(t)}
	r.startCluster()
	functions, err := filepath.Abs("testdata/functions.bash")
	require.NoError(t, err)
	rounds := "20"
	if kafkasTools {
		rounds = "1"
	}
	r.env = append(r.env, "PATH="+installTools(t, kafkasTools)+":"+os.Getenv("PATH"), "HOME="+r.dir, "LC_ALL=C", "FUNCTIONS="+functions,
		"ROUNDS="+rounds, "BARNABAS_COMPAT=3.9", "BOOTSTRAP="+r.cluster.Bootstrap(), "BARNABAS_BOOTSTRAP="+r.cluster.Bootstrap())
	return r
}

// name gives the script an address in a variable, and puts that variable in its place in the result.
func (r *run) name(variable, value string) {
	r.env = append(r.env, variable+"="+value)
	r.masks = append(r.masks, value, "$"+variable)
}

func (r *run) startCluster() {
	brokers := 1
	for _, value := range r.script.directives("brokers") {
		var err error
		brokers, err = strconv.Atoi(value)
		require.NoError(r.t, err)
	}
	configs := map[string]string{"auto.create.topics.enable": "false", "group.initial.rebalance.delay.ms": "0",
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "transaction.state.log.min.isr": "1",
		"transaction.state.log.replication.factor": "1", "zookeeper.session.timeout.ms": "18000"}
	for _, config := range r.script.directives("config") {
		name, value, _ := strings.Cut(config, "=")
		configs[name] = value
	}
	start := cluster.StartEach
	if slices.Contains(r.script.directives("start"), "none") {
		start = cluster.Prepare
	}
	r.cluster = start(r.t, r.zk.Addr(), brokers, configs, r.listenersOf)
	if r.script.directives("target") != nil {
		r.target = cluster.StartEach(r.t, zktest.Embedded(r.t).Addr(), 1, configs, func(int) map[string]string { return nil }).Brokers[0]
		r.name("TARGET", r.target.Addr)
	}
	r.name("ZOOKEEPER", r.zk.Addr())
	for _, b := range r.cluster.Brokers {
		r.name(fmt.Sprint("BROKER", b.ID), b.Addr)
		r.name(fmt.Sprint("LOGS", b.ID), b.Dir)
	}
}

func (r *run) listenersOf(broker int) map[string]string {
	if r.script.directives("distant") == nil {
		return r.securityOf(broker)
	}
	listener := cluster.FreeAddr(r.t)
	proxy := cluster.StartProxy(r.t, cluster.AnyPort, listener, forwardLate)
	r.name("DISTANT", proxy.Addr)
	return map[string]string{"listeners": "PLAINTEXT://${addr},DISTANT://" + listener,
		"advertised.listeners":           "PLAINTEXT://${addr},DISTANT://" + proxy.Addr,
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,DISTANT:PLAINTEXT"}
}

// forwardLate delays each response by a round trip. As on a link, the delays overlap.
func forwardLate(c *cluster.ProxyConn) {
	const roundTrip = 50 * time.Millisecond
	previous := make(chan struct{})
	close(previous)
	c.Forward(nil, func(_ cluster.Frame, send func() bool) bool {
		before, sent := previous, make(chan struct{})
		previous = sent
		time.AfterFunc(roundTrip, func() {
			<-before
			send() // fails only if the client has gone
			close(sent)
		})
		return true
	})
}

// securityOf adds a listener on which the user needs ACLs. The plain listener's user is a super user.
func (r *run) securityOf(broker int) map[string]string {
	if r.script.directives("acls") == nil {
		return nil
	}
	const login = `org.apache.kafka.common.security.plain.PlainLoginModule required username="user" password="secret"`
	address := cluster.FreeAddr(r.t)
	if broker == 1 {
		r.name("SASL", address)
		properties := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=" + login + ";\n"
		require.NoError(r.t, os.WriteFile(filepath.Join(r.dir, "user.properties"), []byte(properties), 0o600))
	}
	configs := map[string]string{"listeners": "PLAINTEXT://${addr},SASL_PLAINTEXT://" + address, "sasl.enabled.mechanisms": "PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": login + ` user_user="secret";`,
		"authorizer.class.name":                               "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS"}
	if r.script.directives("tls") != nil {
		require.Equal(r.t, 1, broker, "tls: on is for a single broker")
		r.addTLS(configs)
	}
	return configs
}

// addTLS adds the listeners with TLS to a broker's configs, and writes the clients' files.
func (r *run) addTLS(configs map[string]string) {
	authority := pki.Root(r.t, "authority")
	for file, root := range map[string]pki.Identity{"trusted": authority, "untrusted": pki.Root(r.t, "another authority")} {
		properties := fmt.Sprintf("ssl.truststore.location=%s\nssl.truststore.password=%s\n", pki.TrustStore(r.t, root), pki.Password)
		require.NoError(r.t, os.WriteFile(filepath.Join(r.dir, file+".properties"), []byte(properties), 0o600))
	}
	for variable, protocol := range map[string]string{"TLS": "SSL", "SASL_TLS": "SASL_SSL"} {
		address := cluster.FreeAddr(r.t)
		r.name(variable, address)
		configs["listeners"] += "," + protocol + "://" + address
	}
	configs["listener.name.sasl_ssl.sasl.enabled.mechanisms"] = "SCRAM-SHA-512"
	configs["listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config"] = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
	configs["ssl.keystore.type"] = "PEM"
	configs["ssl.keystore.location"] = authority.Issue(r.t, "broker", pki.Loopback).KeyStore(r.t)
}

// result runs the script, and then reads the cluster.
func (r *run) result() (result, stderr string) {
	path, err := filepath.Abs(r.script.path + ".sh")
	require.NoError(r.t, err)
	logs := r.t.TempDir()
	requests, scriptRequests := r.pipe()
	scriptReplies, replies := r.pipe()
	cmd := exec.Command(lane.Program(r.t, "bash"), "-c", `. "$FUNCTIONS"; . "$0"`, path)
	cmd.Dir = r.dir
	cmd.Env = r.env
	cmd.Stdout = r.create(filepath.Join(logs, "stdout"))
	cmd.Stderr = r.create(filepath.Join(logs, "stderr"))
	cmd.ExtraFiles = []*os.File{scriptRequests, scriptReplies}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	lane.Bind(cmd)
	require.NoError(r.t, cmd.Start())
	defer func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }() // what the script has left running
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // ProcessState has the result
		close(ended)
	}()

	require.NoError(r.t, scriptRequests.Close())
	lines := make(chan string, 1) // the script waits for each reply
	go func() {
		for scanner := bufio.NewScanner(requests); scanner.Scan(); {
			lines <- scanner.Text()
		}
	}()
	for timeout := time.After(patience); ; {
		select {
		case line := <-lines:
			r.control(line)
			_, err := fmt.Fprintln(replies)
			require.NoError(r.t, err)
		case <-timeout:
			r.t.Fatalf("the script has not ended:\n%s\n%s", read(r.t, filepath.Join(logs, "stdout")), read(r.t, filepath.Join(logs, "stderr")))
		case <-ended:
			r.restore()
			result = fmt.Sprintf("%s[exit %d]\n%s", read(r.t, filepath.Join(logs, "stdout")), cmd.ProcessState.ExitCode(), r.state())
			return strings.NewReplacer(r.masks...).Replace(result), read(r.t, filepath.Join(logs, "stderr"))
		}
	}
}

func (r *run) pipe() (reader, writer *os.File) {
	reader, writer, err := os.Pipe()
	require.NoError(r.t, err)
	r.t.Cleanup(func() {
		_ = reader.Close()
		_ = writer.Close()
	})
	return reader, writer
}

func (r *run) create(path string) *os.File {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(r.t, err)
	r.t.Cleanup(func() { _ = file.Close() })
	return file
}

// control carries out the shell function cluster.
func (r *run) control(line string) {
	action, target, _ := strings.Cut(line, " ")
	switch line {
	case "stop zookeeper":
		r.zk.Stop()
		r.zkAway = true
		return
	case "start zookeeper":
		r.zk.Start()
		r.zkAway = false
		return
	case "stop target":
		r.target.Stop(r.t)
		return
	case "launch target":
		r.target.Launch(r.t)
		return
	}
	at := slices.IndexFunc(r.cluster.Brokers, func(b *cluster.Broker) bool { return strconv.Itoa(b.ID) == target })
	require.GreaterOrEqual(r.t, at, 0, "cluster %s", line)
	b := r.cluster.Brokers[at]
	do := map[string]func(testing.TB){"stop": b.Stop, "kill": b.Kill, "start": b.Start, "launch": b.Launch, "freeze": b.Pause, "thaw": b.Resume}[action]
	require.NotNil(r.t, do, "cluster %s", line)
	do(r.t)
}

// restore brings back the servers that the script has stopped or frozen.
func (r *run) restore() {
	if r.zkAway {
		r.zk.Start()
	}
	for _, b := range r.cluster.Brokers {
		if b.Running() {
			b.Resume(r.t)
		} else {
			b.Launch(r.t)
		}
	}
	r.cluster.WaitTogether(r.t)
}
