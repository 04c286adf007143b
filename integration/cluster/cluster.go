// Package cluster runs Barnabas as processes for black-box tests: a ZooKeeper, and brokers that can
// be killed, stopped and started again. It also has what the suites share: Eventually, CreateTopic,
// Produce and Proxy.
package cluster

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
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
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
)

// These timeouts exceed any start or stop of a broker, even of a JVM on a busy machine.
const (
	startTimeout = 3 * time.Minute
	stopTimeout  = 2 * time.Minute
)

// Port returns a free port on 127.0.0.1; see lane.Port.
func Port(t testing.TB) int { return lane.Port(t) }

// FreeAddr returns 127.0.0.1 with a free port.
func FreeAddr(t testing.TB) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(Port(t))) }

// Program makes the command that runs a broker with a server.properties file.
type Program func(t testing.TB, properties string) *exec.Cmd

// Barnabas is the broker under test.
func Barnabas(t testing.TB, properties string) *exec.Cmd {
	return exec.Command(Binary(t), "broker", "--config", properties)
}

// Kafka is Apache Kafka's own broker.
func Kafka(version string) Program {
	return func(t testing.TB, properties string) *exec.Cmd {
		lib, home := lane.KafkaJars(t, version), filepath.Dir(properties)
		log4j := filepath.Join(home, "log4j.properties")
		require.NoError(t, os.WriteFile(log4j, []byte("log4j.rootLogger=INFO, out\n"+
			"log4j.appender.out=org.apache.log4j.ConsoleAppender\n"+
			"log4j.appender.out.layout=org.apache.log4j.PatternLayout\n"+
			"log4j.appender.out.layout.ConversionPattern=[%d] %p %m (%c)%n\n"), 0o600))
		return exec.Command(lane.Java(t), "-Xmx512m", "-Xms64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto",
			"-XX:-UsePerfData",       // writes to that mapped file can pause the JVM while the disk is busy
			"-Djava.io.tmpdir="+home, // a killed JVM leaves its unpacked codec libraries there
			"-Dlog4j.configuration=file:"+log4j, "-cp", lib+"/*", "kafka.Kafka", properties)
	}
}

// Broker is one broker process of a cluster.
type Broker struct {
	ID       int
	Addr     string // host:port
	Dir      string // log.dirs
	settings map[string]string
	program  Program
	logFile  string
	uid      int  // user that runs the broker; 0 means the test's user
	damaged  bool // set by ExpectDamage: reports of damaged files are allowed

	cmd      *exec.Cmd
	logStart int64         // where the output of this process begins in logFile
	gone     chan struct{} // closed when the process has ended
}

// Cluster is a set of brokers that share one ZooKeeper.
type Cluster struct {
	ZooKeeper string
	Brokers   []*Broker
}

// Start starts n brokers, with ids from 1, on a running ZooKeeper. settings holds server.properties
// configs for all of them. The brokers are stopped when the test ends, and the tails of their logs
// are printed if it failed.
func Start(t testing.TB, zookeeper string, n int, settings map[string]string) *Cluster {
	t.Helper()
	return StartEach(t, zookeeper, n, settings, func(int) map[string]string { return nil })
}

// StartMixed starts one broker of each program. The first is the controller: it is ready before the
// others start.
func StartMixed(t testing.TB, zookeeper string, programs []Program, settings map[string]string) *Cluster {
	t.Helper()
	c := &Cluster{ZooKeeper: zookeeper}
	for i, p := range programs {
		b := c.add(t, i+1, len(programs), settings, nil)
		b.program = p
		b.Launch(t)
		if i == 0 {
			b.WaitReady(t)
		}
	}
	c.WaitTogether(t)
	return c
}

// StartEach is like Start, but with config overrides for each broker id. In any value, ${addr} and
// ${port} stand for the address and port at which the test reaches the broker.
func StartEach(t testing.TB, zookeeper string, n int, settings map[string]string, own func(id int) map[string]string) *Cluster {
	t.Helper()
	return StartProgram(t, Barnabas, zookeeper, n, settings, own)
}

// StartProgram is like StartEach, but with another broker program, so that a test can send the same
// requests to Barnabas and Kafka.
func StartProgram(t testing.TB, program Program, zookeeper string, n int, settings map[string]string, own func(id int) map[string]string) *Cluster {
	t.Helper()
	c := Prepare(t, zookeeper, n, settings, own)
	for _, b := range c.Brokers {
		b.program = program
		b.Launch(t)
	}
	c.WaitTogether(t)
	return c
}

// Prepare makes n brokers that are not started.
func Prepare(t testing.TB, zookeeper string, n int, settings map[string]string, own func(id int) map[string]string) *Cluster {
	t.Helper()
	c := &Cluster{ZooKeeper: zookeeper}
	for id := 1; id <= n; id++ {
		c.add(t, id, n, settings, own(id))
	}
	return c
}

// add makes a broker that is not started yet.
func (c *Cluster) add(t testing.TB, id, n int, settings, own map[string]string) *Broker {
	t.Helper()
	awaitSlot(t)
	dir := t.TempDir()
	b := &Broker{ID: id, Addr: FreeAddr(t), Dir: filepath.Join(dir, "logs"),
		program: Barnabas, logFile: filepath.Join(dir, "broker.log")}
	b.settings = map[string]string{
		"broker.id": strconv.Itoa(id), "listeners": "PLAINTEXT://" + b.Addr, "log.dirs": b.Dir, "zookeeper.connect": c.ZooKeeper,
		"zookeeper.session.timeout.ms": "6000", "default.replication.factor": strconv.Itoa(min(n, 3)), "offsets.topic.replication.factor": strconv.Itoa(min(n, 3)),
	}
	_, port, _ := net.SplitHostPort(b.Addr)
	here := strings.NewReplacer("${addr}", b.Addr, "${port}", port)
	for _, more := range []map[string]string{settings, own} {
		for name, value := range more {
			b.settings[name] = here.Replace(value)
		}
	}
	b.Dir = b.settings["log.dirs"]
	c.Brokers = append(c.Brokers, b)
	t.Cleanup(func() {
		if b.cmd == nil {
			return
		}
		b.Kill(t)
		b.checkNoDamageReported(t)
		if t.Failed() {
			t.Logf("end of the log of broker %d:\n%s", b.ID, b.LogTail(4000))
		}
	})
	return b
}

// Bootstrap lists the brokers' addresses.
func (c *Cluster) Bootstrap() string { return strings.Join(c.Seeds(), ",") }

// Seeds lists the brokers' addresses.
func (c *Cluster) Seeds() []string {
	var all []string
	for _, b := range c.Brokers {
		all = append(all, b.Addr)
	}
	return all
}

// Launch starts the process and returns at once. It is for a test that acts during the start, or in
// which no controller can reach the broker; others call Start.
func (b *Broker) Launch(t testing.TB) {
	t.Helper()
	var file strings.Builder
	for name, value := range b.settings {
		fmt.Fprintf(&file, "%s=%s\n", name, value)
	}
	properties := filepath.Join(filepath.Dir(b.logFile), "server.properties")
	require.NoError(t, os.WriteFile(properties, []byte(file.String()), 0o600))
	out, err := os.OpenFile(b.logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	require.NoError(t, err)
	defer out.Close()
	b.logStart, err = out.Seek(0, io.SeekEnd)
	require.NoError(t, err)
	b.cmd = b.program(t, properties)
	b.cmd.Stdout, b.cmd.Stderr = out, out
	b.cmd.SysProcAttr = &syscall.SysProcAttr{}
	if b.uid != 0 {
		b.chownFiles(t)
		b.cmd.SysProcAttr.Credential = &syscall.Credential{Uid: uint32(b.uid), Gid: uint32(b.uid)}
	}
	lane.Bind(b.cmd)
	require.NoError(t, b.cmd.Start())
	gone := make(chan struct{})
	b.gone = gone
	go func(cmd *exec.Cmd) {
		_ = cmd.Wait()
		close(gone)
	}(b.cmd)
}

// WaitReady waits until the broker responds, is registered, and knows a controller and its topics.
func (b *Broker) WaitReady(t testing.TB) {
	t.Helper()
	b.awaitBrokersInMetadata(t, b.ID)
	b.awaitTopics(t)
}

// awaitTopics waits for a new controller's second update, before which a Produce or Fetch finds no
// topic. Barnabas delays the list of topics until then. An error does not fail the test: a broker
// refuses this request during some faults.
func (b *Broker) awaitTopics(t testing.TB) {
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	require.NoError(t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	_, _ = client.SeedBrokers()[0].Request(ctx, kmsg.NewPtrMetadataRequest())
}

// WaitTogether waits until every broker is ready and knows all the others, so that any of them can
// create a fully replicated topic.
func (c *Cluster) WaitTogether(t testing.TB) {
	t.Helper()
	var all []int
	for _, b := range c.Brokers {
		all = append(all, b.ID)
	}
	for _, b := range c.Brokers {
		b.awaitBrokersInMetadata(t, all...)
		b.awaitTopics(t)
	}
}

// awaitBrokersInMetadata waits until the broker's metadata has a controller and the given brokers.
func (b *Broker) awaitBrokersInMetadata(t testing.TB, ids ...int) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	require.NoError(t, err)
	defer client.Close()
	deadline := time.Now().Add(startTimeout)
	for {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{}
		// Ask only this broker, not the others that the client has discovered.
		response, err := client.SeedBrokers()[0].Request(ctx, req)
		cancel()
		if resp, ok := response.(*kmsg.MetadataResponse); err == nil && ok && resp.ControllerID >= 0 {
			known := map[int]bool{}
			for _, of := range resp.Brokers {
				known[int(of.NodeID)] = true
			}
			if !slices.ContainsFunc(ids, func(id int) bool { return !known[id] }) {
				return
			}
		}
		select {
		case <-b.gone:
			t.Fatalf("broker %d ended while starting:\n%s", b.ID, b.LogTail(4000))
		case <-time.After(20 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			t.Fatalf("broker %d does not know of brokers %v after %s (last error %v):\n%s", b.ID, ids, startTimeout, err, b.LogTail(4000))
		}
	}
}

// Set changes a key of server.properties, for the next start.
func (b *Broker) Set(name, value string) { b.settings[name] = value }

// Unset removes keys of server.properties, for the next start.
func (b *Broker) Unset(names ...string) {
	for _, name := range names {
		delete(b.settings, name)
	}
}

// Become sets the program for the broker's next start. The id, address and directories stay the
// same.
func (b *Broker) Become(p Program) { b.program = p }

// RunAs runs the broker as another user from its next start on, so that firewall rules can match
// its packets. It needs root.
func (b *Broker) RunAs(uid int) { b.uid = uid }

// chownFiles makes the broker's user the owner of its files, and their parent directories
// accessible to all.
func (b *Broker) chownFiles(t testing.TB) {
	t.Helper()
	home := filepath.Dir(b.logFile)
	for _, root := range []string{home, b.Dir} {
		for dir := filepath.Dir(root); dir != os.TempDir() && dir != "/"; dir = filepath.Dir(dir) {
			require.NoError(t, os.Chmod(dir, 0o755))
		}
		require.NoError(t, os.MkdirAll(root, 0o755))
		require.NoError(t, filepath.WalkDir(root, func(path string, _ os.DirEntry, err error) error {
			if err != nil {
				return err
			}
			return os.Lchown(path, b.uid, b.uid)
		}))
	}
}

// Running reports whether the process is running.
func (b *Broker) Running() bool {
	select {
	case <-b.gone:
		return false
	default:
		return true
	}
}

// ExitCode waits until the process ends by itself.
func (b *Broker) ExitCode(t testing.TB, within time.Duration) int {
	t.Helper()
	select {
	case <-b.gone:
	case <-time.After(within):
		t.Fatalf("broker %d still runs after %s:\n%s", b.ID, within, b.LogTail(4000))
	}
	return b.cmd.ProcessState.ExitCode()
}

// Kill ends the process as a crash would (SIGKILL), if it runs.
func (b *Broker) Kill(t testing.TB) {
	t.Helper()
	_ = b.cmd.Process.Kill()
	<-b.gone
}

// Stop ends the process cleanly.
func (b *Broker) Stop(t testing.TB) {
	t.Helper()
	require.NoError(t, b.cmd.Process.Signal(syscall.SIGTERM))
	select {
	case <-b.gone:
	case <-time.After(stopTimeout):
		t.Fatalf("broker %d did not stop:\n%s", b.ID, b.LogTail(4000))
	}
}

// WaitWhole waits until the metadata of every broker has all partitions of a topic, each with a
// leader and an ISR of size inSync.
func (c *Cluster) WaitWhole(t testing.TB, topic string, partitions, inSync int) {
	t.Helper()
	for _, b := range c.Brokers {
		client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr), kgo.MetadataMinAge(10*time.Millisecond))
		require.NoError(t, err)
		deadline := time.Now().Add(startTimeout)
		for whole, seen := b.seesFullISR(client, topic, partitions, inSync); !whole; whole, seen = b.seesFullISR(client, topic, partitions, inSync) {
			require.False(t, time.Now().After(deadline),
				"broker %d does not see %d partitions of %s with %d replicas in sync, but %s:\n%s", b.ID, partitions, topic, inSync, seen, b.LogTail(2000))
			time.Sleep(50 * time.Millisecond) // poll interval
		}
		client.Close()
	}
}

// seesFullISR checks one broker's metadata for WaitWhole, and describes what it found.
func (b *Broker) seesFullISR(client *kgo.Client, topic string, partitions, inSync int) (is bool, seen string) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	asked := kmsg.NewMetadataRequestTopic()
	asked.Topic = new(topic)
	req.Topics = append(req.Topics, asked)
	resp, err := client.SeedBrokers()[0].RetriableRequest(ctx, req)
	if err != nil {
		return false, err.Error()
	}
	whole := 0
	for _, known := range resp.(*kmsg.MetadataResponse).Topics {
		for _, p := range known.Partitions {
			if p.ErrorCode == 0 && p.Leader >= 0 && len(p.ISR) == inSync {
				whole++
			} else {
				seen += fmt.Sprintf("partition %d led by %d with %v in sync (error %d), ", p.Partition, p.Leader, p.ISR, p.ErrorCode)
			}
		}
	}
	return whole == partitions, fmt.Sprintf("%s%d whole", seen, whole)
}

// Pause suspends the process. On a busy machine, its threads run on for a while after SIGSTOP.
func (b *Broker) Pause(t testing.TB) {
	require.NoError(t, b.cmd.Process.Signal(syscall.SIGSTOP))
	require.NoError(t, awaitStopped(b.PID()))
}

// Resume continues a suspended process.
func (b *Broker) Resume(t testing.TB) { require.NoError(t, b.cmd.Process.Signal(syscall.SIGCONT)) }

// PID is the process's id.
func (b *Broker) PID() int { return b.cmd.Process.Pid }

// LogTail is the end of the process's output.
func (b *Broker) LogTail(n int) string {
	data, _ := os.ReadFile(b.logFile)
	return string(bytes.TrimSpace(data[max(0, len(data)-n):]))
}
