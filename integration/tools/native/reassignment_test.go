package native

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// reassigner is a cluster whose replicas are reassigned.
type reassigner struct {
	t      *testing.T
	c      *cluster.Cluster
	server string
	dir    string
}

// newReassigner creates a topic of four partitions with data, and few enough replicas that one
// broker can be drained.
func newReassigner(t *testing.T, program cluster.Program, brokers int) *reassigner {
	settings := map[string]string{"offsets.topic.num.partitions": "2", "auto.leader.rebalance.enable": "false", "zookeeper.session.timeout.ms": "30000", "replica.fetch.max.bytes": "1000", "replica.fetch.response.max.bytes": "1000"}
	c := cluster.StartProgram(t, program, zktest.Embedded(t).Addr(), brokers, settings, func(int) map[string]string { return nil })
	m := &reassigner{t, c, c.Bootstrap(), t.TempDir()}
	m.mustRun("topic create orders --partitions 4 --replication-factor " + strconv.Itoa(brokers-1))
	c.WaitWhole(t, "orders", 4, brokers-1)
	// batch is the record size in bytes. It is small enough for a throttled follower to get an
	// occasional batch.
	const batch = 60_000
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(batch), kgo.UnknownTopicRetries(-1), kgo.MetadataMinAge(10*time.Millisecond), kgo.RecordDeliveryTimeout(settle))
	require.NoError(t, err)
	defer client.Close()
	var records []*kgo.Record
	for i := range 40 {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % 4), Value: make([]byte, 50_000)})
	}
	cluster.Produce(t, client, records...)
	return m
}

func (m *reassigner) run(call string) toolResult { return run(m.t, m.server, strings.Fields(call)...) }

func (m *reassigner) mustRun(call string) toolResult {
	m.t.Helper()
	got := m.run(call)
	require.Zero(m.t, got.code, "%s: %s%s", call, got.stdout, got.stderr)
	return got
}

// replicas returns the replicas and leaders of the topic orders.
func (m *reassigner) replicas() (list [][]int32, leaders []int32) {
	var d struct {
		Topics []struct {
			Partitions []struct {
				Replicas []int32
				Leader   int32
			}
		}
	}
	require.NoError(m.t, json.Unmarshal([]byte(m.mustRun("topic describe orders -o json").stdout), &d))
	for _, p := range d.Topics[0].Partitions {
		list, leaders = append(list, p.Replicas), append(leaders, p.Leader)
	}
	return list, leaders
}

// awaitReplicas waits for the expected replicas: brokers learn that a reassignment has ended after
// the controller does.
func (m *reassigner) awaitReplicas(as func(replicas [][]int32, leaders []int32) bool, why string) {
	m.t.Helper()
	cluster.Eventually(m.t, settle, func() bool { return as(m.replicas()) }, why)
}

func (m *reassigner) awaitAssignment(before [][]int32) {
	m.t.Helper()
	m.awaitReplicas(func(now [][]int32, _ []int32) bool { return reflect.DeepEqual(before, now) }, "as before")
}

func sorted(lists [][]int32) (out [][]int32) {
	for _, l := range lists {
		out = append(out, slices.Sorted(slices.Values(l)))
	}
	return out
}

// forAllPartitions turns a condition on one partition into a condition on all partitions.
func forAllPartitions(as func(replicas []int32, leader int32) bool) func([][]int32, []int32) bool {
	return func(list [][]int32, leaders []int32) bool {
		for i, replicas := range list {
			if !as(replicas, leaders[i]) {
				return false
			}
		}
		return true
	}
}

// throttleConfigCount counts the replication throttle configs.
func (m *reassigner) throttleConfigCount() int {
	var d struct{ Changes []any }
	require.NoError(m.t, json.Unmarshal([]byte(m.mustRun("reassign throttle off --dry-run -o json").stdout), &d))
	return len(d.Changes)
}

// drainAndRollBack drains the last broker and rolls that back.
func (m *reassigner) drainAndRollBack(brokers int) {
	before, _ := m.replicas()
	last := strconv.Itoa(brokers)
	back := filepath.Join(m.dir, "back.json")
	dry := m.mustRun("broker drain " + last + " --dry-run -o json")
	var d struct {
		Partitions []any
		Moved      int `json:"replicas_moved"`
		Warnings   []string
	}
	require.NoError(m.t, json.Unmarshal([]byte(dry.stdout), &d))
	assert.NotZero(m.t, d.Moved)
	assert.Empty(m.t, d.Warnings)
	now, _ := m.replicas()
	assert.Equal(m.t, before, now, "a dry run changes nothing")

	got := m.mustRun("broker drain " + last + " --throttle 50MB/s --rollback " + back)
	assert.Contains(m.t, got.stderr, "Broker "+last+" has no replicas left: it can be stopped.")
	m.awaitReplicas(forAllPartitions(func(replicas []int32, leader int32) bool {
		return !slices.Contains(replicas, int32(brokers)) && len(replicas) == brokers-1 && leader == replicas[0]
	}), "the broker is empty, and the preferred replicas lead although leader rebalancing is off")
	assert.Zero(m.t, m.throttleConfigCount(), "the throttle does not outlive the move")
	assert.Contains(m.t, m.mustRun("broker drain "+last+" --dry-run").stdout, "no reassignment is needed")

	assert.Equal(m.t, 1, m.run("reassign verify "+back).code)
	m.mustRun("reassign run " + back + " --wait")
	m.mustRun("reassign verify " + back)
	m.awaitAssignment(before)
}

// speedUpAndCancel starts a slow reassignment and raises its throttle, then starts another and
// cancels it.
func (m *reassigner) speedUpAndCancel(brokers int) {
	plan, back := filepath.Join(m.dir, "plan.json"), filepath.Join(m.dir, "slow-back.json")
	m.mustRun("plan drain " + strconv.Itoa(brokers) + " --topic orders --save " + plan + " --rollback " + back)
	ended := make(chan toolResult, 1)
	go func() { ended <- run(m.t, m.server, "reassign", "run", plan, "--throttle", "2kB/s") }()
	var d struct {
		Moves     []struct{ Topic string }
		Left      int64 `json:"bytes_left"`
		Throttles []any
	}
	require.Eventually(m.t, func() bool {
		return json.Unmarshal([]byte(m.run("reassign list -o json").stdout), &d) == nil && len(d.Moves) > 0 && d.Left > 0
	}, settle, pace)
	assert.NotEmpty(m.t, d.Throttles)
	assert.Equal(m.t, 1, m.run("reassign run "+back).code, "others run")
	m.mustRun("reassign throttle 100MB/s")
	select {
	case got := <-ended:
		require.Zero(m.t, got.code, "%s%s", got.stdout, got.stderr)
		assert.Contains(m.t, got.stderr, " moving")
	case <-time.After(2 * settle):
		require.Fail(m.t, "the throttle was not changed in flight")
	}
	assert.Zero(m.t, m.throttleConfigCount())

	before, _ := m.replicas()
	go func() { ended <- run(m.t, m.server, "reassign", "run", back, "--throttle", "2kB/s") }()
	require.Eventually(m.t, func() bool {
		return json.Unmarshal([]byte(m.run("reassign list -o json").stdout), &d) == nil && len(d.Moves) > 0
	}, settle, pace)
	m.mustRun("reassign cancel --all")
	select {
	case got := <-ended:
		assert.Equal(m.t, 1, got.code)
		assert.Contains(m.t, got.stderr, "another client cancelled or replaced")
	case <-time.After(settle):
		require.Fail(m.t, "the command did not report that the reassignment was cancelled")
	}
	// Cancelling removes the added replicas. The others keep the reassignment's order, and so its
	// preferred leader.
	m.awaitReplicas(func(now [][]int32, _ []int32) bool { return reflect.DeepEqual(sorted(before), sorted(now)) }, "on the brokers of before")
	assert.Zero(m.t, m.throttleConfigCount())
	m.mustRun("reassign watch")
}

// throttleConfigs lists the throttle configs of the brokers and of orders.
func (m *reassigner) throttleConfigs() string {
	var lines []string
	for line := range strings.Lines(m.mustRun("config get topic orders").stdout + m.mustRun("reassign list").stdout) {
		if strings.Contains(line, ".throttled.") {
			lines = append(lines, strings.Join(strings.Fields(line), " "))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// testInterruptedCommands kills throttled reassignment commands, and then ends their reassignments
// with other commands.
func (m *reassigner) testInterruptedCommands(brokers int) {
	m.t.Setenv("XDG_STATE_HOME", m.t.TempDir())
	m.mustRun("config set broker 1 leader.replication.throttled.rate=70MB/s")
	m.mustRun("topic alter orders --config leader.replication.throttled.replicas=9:1")
	var earlier string
	require.Eventually(m.t, func() bool { earlier = m.throttleConfigs(); return strings.Count(earlier, ".throttled.") == 2 }, settle, pace)
	grow := filepath.Join(m.dir, "grow.json")
	m.mustRun("plan rf " + strconv.Itoa(brokers) + " --topic orders --save " + grow)
	moving := func() bool { return strings.Contains(m.mustRun("reassign list").stdout, "PARTITION") }
	start := func() (*exec.Cmd, *bytes.Buffer) {
		cmd := exec.CommandContext(m.t.Context(), cluster.Binary(m.t), "reassign", "run", grow, "--throttle", "2 kB/s", "--bootstrap-server", m.server)
		var stderr bytes.Buffer
		cmd.Stderr = &stderr
		require.NoError(m.t, cmd.Start())
		require.Eventually(m.t, moving, settle, pace)
		assert.NotEqual(m.t, earlier, m.throttleConfigs())
		return cmd, &stderr
	}
	kill := func(cmd *exec.Cmd, _ *bytes.Buffer) {
		require.NoError(m.t, cmd.Process.Kill())
		require.Error(m.t, cmd.Wait())
	}
	restored := func() {
		require.EventuallyWithT(m.t, func(t *assert.CollectT) { assert.Equal(t, earlier, m.throttleConfigs()) }, settle, pace)
	}

	kill(start())
	m.mustRun("reassign cancel --all")
	restored()

	waiting, stderr := start()
	m.mustRun("reassign cancel --all")
	assert.Error(m.t, waiting.Wait(), "a cancelled increase is not done")
	assert.Contains(m.t, stderr.String(), "another client cancelled or replaced")
	restored()

	kill(start())
	m.mustRun("reassign throttle 100MB/s")
	require.Eventually(m.t, func() bool { return m.run("reassign verify "+grow).code == 0 }, 2*settle, pace)
	restored()
	m.mustRun("reassign throttle off")
	require.Eventually(m.t, func() bool { return m.throttleConfigs() == "" }, settle, pace)
}

func TestAnOperatorsThrottleOutlastsReassignments(t *testing.T) {
	newReassigner(t, cluster.Barnabas, 2).testInterruptedCommands(2)
}

func TestABrokerIsDrainedAndFilledAgain(t *testing.T) {
	const brokers = 3
	m := newReassigner(t, cluster.Barnabas, brokers)
	m.drainAndRollBack(brokers)
	m.mustRun("broker undrain 3")
	m.speedUpAndCancel(brokers)

	piped := m.mustRun("plan rf 3 --topic orders -o json")
	file := filepath.Join(m.dir, "rf.json")
	require.NoError(t, os.WriteFile(file, []byte(piped.stdout), 0o600))
	assert.Regexp(t, `Replicas per broker +\d to \d +4\n(?s:.*)at the throttle of 1.0 kB/s`, m.mustRun("plan show "+file+" --throttle 1kB/s").stdout)
	assert.Contains(t, m.mustRun("reassign run "+file+" --wait").stderr, "Replicas per broker")
	m.awaitReplicas(forAllPartitions(func(replicas []int32, _ int32) bool { return len(replicas) == 3 }), "three replicas")
	assert.Contains(t, m.mustRun("topic rf orders 1").stderr, "Warning: One replica remains")
	m.mustRun("reassign watch -o json")
	m.awaitReplicas(forAllPartitions(func(replicas []int32, leader int32) bool { return slices.Equal([]int32{leader}, replicas) }), "one replica")
	for _, goal := range []string{"spread", "leaders", "bytes", "racks", "fill 1", "replace 1 2"} {
		m.mustRun("plan " + goal)
	}
	elsewhere := filepath.Join(m.dir, "elsewhere.json")
	require.NoError(t, os.WriteFile(elsewhere, []byte(`{"version":1,"partitions":[{"topic":"orders","partition":99,"replicas":[1]}]}`), 0o600))
	assert.Equal(t, 3, m.run("reassign run "+elsewhere+" --dry-run").code)
	assert.Equal(t, 3, m.run("plan drain 9").code)
	assert.Equal(t, 3, m.run("plan fill 9").code)
	assert.Equal(t, 3, m.run("plan rf 2 --topic nope").code)

	m.mustRun("topic rf orders 2 --throttle 1GB/s")
	assert.Contains(t, m.mustRun("reassign list -o json").stdout, `"moves": []`)
	m.awaitReplicas(forAllPartitions(func(replicas []int32, _ int32) bool { return len(replicas) == 2 }), "two replicas")
	m.c.Brokers[brokers-1].Kill(t)
	got := m.mustRun("broker drain 3 --wait")
	assert.Contains(t, got.stderr, "Broker 3 has no replicas left")
	m.awaitReplicas(forAllPartitions(func(replicas []int32, _ int32) bool { return len(replicas) == 2 && !slices.Contains(replicas, 3) }), "all are on the other two")
}

func TestABrokerOfApacheKafkaIsDrained(t *testing.T) {
	lane.Java(t)
	const brokers = 2
	m := newReassigner(t, cluster.Kafka("3.9.1"), brokers)
	m.drainAndRollBack(brokers)
}
