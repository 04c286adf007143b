package field

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

// reassigner reassigns the partitions of one topic with the command-line tool.
type reassigner struct {
	t     *testing.T
	c     *cluster.Cluster
	z     tree
	topic string
}

const (
	movedPartitions = 4
	movedBytes      = 3 << 20 // size of each partition
)

// newReassigner starts three brokers and puts a topic with data on the first, which is the
// controller.
func newReassigner(t *testing.T) *reassigner {
	zk := zktest.Embedded(t)
	m := &reassigner{t: t, c: cluster.Start(t, zk.Addr(), 3, map[string]string{"zookeeper.session.timeout.ms": "3000"}), z: openTree(t, zk.Addr()), topic: "moved"}
	topic := topicToCreate(m.topic, -1, -1)
	for p := range int32(movedPartitions) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment(p, 1))
	}
	require.Zero(t, create(dialController(t, m.c.Brokers[0].Addr), 5, false, topic)[m.topic].ErrorCode)
	c := dial(t, m.c.Brokers[0].Addr)
	awaitLeaders(t, c, m.topic, movedPartitions)
	value := strings.Repeat("x", 512<<10)
	for p := range int32(movedPartitions) {
		for written := 0; written < movedBytes; written += len(value) {
			mustProduce(c, m.topic, p, batch{records: recordsAt(time.Now().UnixMilli(), value)})
		}
	}
	return m
}

// reassign runs the tool with a plan that assigns every partition to the given brokers, and returns
// its output.
func (m *reassigner) reassign(replicas []int, action ...string) (output string, code int) {
	m.t.Helper()
	type partition struct {
		Topic     string `json:"topic"`
		Partition int    `json:"partition"`
		Replicas  []int  `json:"replicas"`
	}
	var plan struct {
		Version    int         `json:"version"`
		Partitions []partition `json:"partitions"`
	}
	plan.Version = 1
	for p := range movedPartitions {
		plan.Partitions = append(plan.Partitions, partition{m.topic, p, replicas})
	}
	text, err := json.Marshal(plan)
	require.NoError(m.t, err)
	file := filepath.Join(m.t.TempDir(), "plan.json")
	require.NoError(m.t, os.WriteFile(file, text, 0o600))
	cmd := exec.Command(cluster.Binary(m.t), append([]string{"kafka-reassign-partitions", "--bootstrap-server", m.c.Bootstrap(), "--reassignment-json-file", file}, action...)...)
	out, _ := cmd.CombinedOutput()
	return string(out), cmd.ProcessState.ExitCode()
}

func (m *reassigner) mustReassign(replicas []int, action ...string) string {
	m.t.Helper()
	output, code := m.reassign(replicas, action...)
	require.Zero(m.t, code, output)
	return output
}

// partitionDirCount counts a broker's partition directories, except those that await deletion.
func (m *reassigner) partitionDirCount(id int) int {
	found, err := filepath.Glob(filepath.Join(m.c.Brokers[id-1].Dir, m.topic+"-?"))
	require.NoError(m.t, err)
	return len(found)
}

// assignedTo reports whether ZooKeeper has exactly these replicas and no reassignment.
func (m *reassigner) assignedTo(replicas ...int) bool {
	var state struct {
		Partitions map[string][]int `json:"partitions"`
		Adding     map[string][]int `json:"adding_replicas"`
		Removing   map[string][]int `json:"removing_replicas"`
	}
	require.NoError(m.t, json.Unmarshal([]byte(m.z.read("/brokers/topics/"+m.topic)), &state))
	for _, now := range state.Partitions {
		if fmt.Sprint(now) != fmt.Sprint(replicas) {
			return false
		}
	}
	return len(state.Adding) == 0 && len(state.Removing) == 0
}

// throttles returns the throttle configs of the topic and the brokers.
func (m *reassigner) throttles() map[string]string {
	all := map[string]string{}
	for _, path := range []string{"topics/" + m.topic, "brokers/1", "brokers/2", "brokers/3"} {
		if !m.z.exists("/config/" + path) {
			continue
		}
		var node struct {
			Config map[string]string `json:"config"`
		}
		require.NoError(m.t, json.Unmarshal([]byte(m.z.read("/config/"+path)), &node))
		for name, value := range node.Config {
			if strings.Contains(name, "replication.throttled") {
				all[path+" "+name] = value
			}
		}
	}
	return all
}

// BR-019: a throttle lists only the moving replicas, stays during the reassignment, and is removed
// with it. BR-056: a cancelled or replaced reassignment leaves nothing on its target.
func TestCancelledOrReplacedReassignmentsLeaveNothingBehind(t *testing.T) {
	m := newReassigner(t)
	m.mustReassign([]int{2}, "--execute", "--throttle", "1000000")
	cluster.Eventually(t, patience, func() bool { return m.partitionDirCount(2) == movedPartitions }, "the new replicas are there")
	want := map[string]string{
		"topics/moved leader.replication.throttled.replicas":   "0:1,1:1,2:1,3:1",
		"topics/moved follower.replication.throttled.replicas": "0:2,1:2,2:2,3:2",
	}
	for id := 1; id <= 2; id++ { // the brokers that take part in the reassignment
		want[fmt.Sprintf("brokers/%d leader.replication.throttled.rate", id)] = "1000000"
		want[fmt.Sprintf("brokers/%d follower.replication.throttled.rate", id)] = "1000000"
	}
	assert.Equal(t, want, m.throttles())
	assert.Contains(t, m.mustReassign([]int{2}, "--verify"), "is still in progress")
	assert.Equal(t, want, m.throttles(), "verifying an unfinished move takes nothing away")

	output, code := m.reassign([]int{3}, "--execute")
	assert.NotZero(t, code, "a second plan needs --additional: %s", output)
	m.mustReassign([]int{3}, "--execute", "--additional", "--throttle", "500000")
	cluster.Eventually(t, patience, func() bool { return m.partitionDirCount(3) == movedPartitions && m.partitionDirCount(2) == 0 }, "the replicas of the plan before are gone")

	m.mustReassign([]int{3}, "--cancel")
	cluster.Eventually(t, patience, func() bool {
		return m.assignedTo(1) && m.partitionDirCount(1) == movedPartitions && m.partitionDirCount(2) == 0 && m.partitionDirCount(3) == 0
	}, "all is as it was")
	assert.Empty(t, m.throttles())
	for p := range int32(movedPartitions) {
		assert.Len(t, readValues(t, dial(t, m.c.Brokers[0].Addr), m.topic, p, 0), 6)
	}
}

func TestAReplicationFactorChangeIsRefusedOnRequest(t *testing.T) {
	const disallow = "--disallow-replication-factor-change"
	m := newReassigner(t)
	// Wait for the metadata of all brokers, because the tool may ask any of them.
	m.c.WaitWhole(t, m.topic, movedPartitions, 1)
	output, code := m.reassign([]int{1, 2}, "--execute", disallow, "--throttle", "1000000")
	assert.Equal(t, 1, code, output)
	for p := range movedPartitions {
		assert.Contains(t, output, fmt.Sprintf("moved-%d: The replication factor is changed from 1 to 2", p))
	}
	assert.True(t, m.assignedTo(1), "nothing has begun")
	assert.Empty(t, m.throttles())

	m.mustReassign([]int{2}, "--execute", disallow)
	cluster.Eventually(t, patience, func() bool { return m.assignedTo(2) }, "a move that keeps the factor ends")
}

// BR-056: losing the controller and a target broker during a reassignment only delays it. It need
// not be resubmitted.
func TestAReassignmentSurvivesLossOfControllerAndTarget(t *testing.T) {
	m := newReassigner(t)
	m.mustReassign([]int{2, 3}, "--execute", "--throttle", "6000000")
	cluster.Eventually(t, patience, func() bool {
		return m.partitionDirCount(2) == movedPartitions && m.partitionDirCount(3) == movedPartitions
	}, "the new replicas are there")
	for _, b := range m.c.Brokers[:2] {
		b.Kill(t)
	}
	for _, b := range m.c.Brokers[:2] {
		b.Start(t)
		b.WaitReady(t)
	}
	cluster.Eventually(t, patience, func() bool { return m.assignedTo(2, 3) && m.partitionDirCount(1) == 0 }, "the move ends")
	assert.Contains(t, m.mustReassign([]int{2, 3}, "--verify"), "is complete.")
	assert.Empty(t, m.throttles())
	awaitLeaders(t, dial(t, m.c.Brokers[2].Addr), m.topic, movedPartitions)

	require.Zero(t, deleteTopic(t, dialController(t, m.c.Brokers[2].Addr), m.topic))
	cluster.Eventually(t, patience, func() bool {
		return m.partitionDirCount(2) == 0 && m.partitionDirCount(3) == 0 && !m.z.exists("/brokers/topics/"+m.topic)
	}, "the topic goes")
	createWritableTopic(t, m.c.Brokers[0].Addr, m.topic, movedPartitions, 3)
	assert.Zero(t, visibleOffset(dial(t, leaderOf(t, m.c, m.topic).Addr), m.topic, uncommitted, latestTimestamp), "the new topic is empty")
}
