package interop

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/internal/protocol/undelete"
	"barnabas/zkstate"
	"barnabas/zkstate/brokerstate"
	"barnabas/zkstate/liveness"
	"barnabas/zkstate/zkstamp"
	"barnabas/zkstate/zktest"
)

// The transcripts were recorded with Apache Kafka's tools on three Kafka brokers. Here the same
// commands run with Barnabas's tools and brokers. Output, exit codes and znodes must be the same,
// except as transcripts_text_test.go explains.

func TestRecordedKafkaToolSessionsReplayOnBarnabas(t *testing.T) {
	for _, version := range []string{"2.8.2", "3.9.1"} {
		t.Run(version, func(t *testing.T) { newReplay(t, version).play() })
	}
}

// replay runs the transcripts of one Kafka version.
type replay struct {
	t       *testing.T
	version string
	dir     string // directory of the transcripts
	zk      string
	c       *cluster.Cluster
	live    *exec.Cmd // a consumer of the group, while it runs
	// raisesEpochs is set once a follower has restarted below protocol version 3.5.
	raisesEpochs bool
	reassigned   bool // set once the scenario has reassigned partitions
}

func newReplay(t *testing.T, version string) *replay {
	zk := zktest.Real(t)
	settings := map[string]string{"auto.leader.rebalance.enable": "false", "default.replication.factor": "1",
		"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0"}
	if version == "2.8.2" {
		settings["inter.broker.protocol.version"] = "2.8"
	}
	dir, err := filepath.Abs(filepath.Join("testdata", "transcripts", version))
	require.NoError(t, err)
	s := &replay{t: t, version: version, dir: dir, zk: zk.Addr()}
	s.c = cluster.StartEach(t, s.zk, 3, settings, func(id int) map[string]string {
		return map[string]string{"broker.rack": string(rune('a' + id - 1))}
	})
	return s
}

// scenarioTools maps the tool names in the recorded scenario to commands. It also says whether a
// command connects through ZooKeeper: always, or only in the recording of Kafka 2.8.
var scenarioTools = map[string]struct {
	command        string
	zk28, zkAlways bool
}{
	"topics":    {"kafka-topics", true, false},
	"topicsb":   {"kafka-topics", false, false},
	"configs":   {"kafka-configs", false, false},
	"configsz":  {"kafka-configs", true, true},
	"reassign":  {"kafka-reassign-partitions", true, false},
	"reassignb": {"kafka-reassign-partitions", false, false},
	"prefer":    {"kafka-preferred-replica-election", true, false},
	"electl":    {"kafka-leader-election", false, false},
	"getoff":    {"kafka-get-offsets", false, false},
	"delrec":    {"kafka-delete-records", false, false},
	"logdirs":   {"kafka-log-dirs", false, false},
	"groups":    {"kafka-consumer-groups", false, false},
	"ccons":     {"kafka-console-consumer", false, false},
}

func (s *replay) play() {
	files, err := filepath.Glob(filepath.Join(s.dir, "*.txt"))
	require.NoError(s.t, err)
	files = slices.DeleteFunc(files, func(f string) bool { return transcriptNumber(f) == 0 })
	sort.Slice(files, func(i, j int) bool {
		return transcriptNumber(files[i]) < transcriptNumber(files[j]) || transcriptNumber(files[i]) == transcriptNumber(files[j]) && files[i] < files[j]
	})
	played := 0
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), ".txt")
		_, step, _ := strings.Cut(name, "-")
		s.prepareStep(step)
		if s.step(name, step, file) {
			played++
		}
		s.pinAssignmentsAfter(step)
	}
	assert.Greater(s.t, played, len(files)*4/5)
}

// refusedChanges are the steps after which Kafka's tools exit with 0, and Barnabas's with 1.
var refusedChanges = []string{"groups-reset-active", "groups-delete-active"}

func transcriptNumber(file string) int {
	digits, _, _ := strings.Cut(filepath.Base(file), "-")
	n, _ := strconv.Atoi(digits)
	return n
}

// prepareStep repeats what the recorded scenario did before the given step.
func (s *replay) prepareStep(step string) {
	switch step {
	case "console-produce":
		in, err := os.ReadFile(filepath.Join(s.dir, "in.txt"))
		require.NoError(s.t, err)
		_, stderr, exit := s.run(in, "kafka-console-producer", "--bootstrap-server", s.c.Brokers[0].Addr, "--topic", "orders", "--property", "parse.key=true", "--property", "key.separator=:")
		require.Equal(s.t, "0", exit, stderr)
	case "groups-describe-live":
		s.live = exec.Command(cluster.Binary(s.t), "kafka-console-consumer", "--bootstrap-server", s.c.Brokers[0].Addr, "--topic", "orders", "--group", "g1")
		require.NoError(s.t, s.live.Start())
		s.t.Cleanup(s.stopLiveConsumer)
	case "groups-reset-dry":
		s.stopLiveConsumer()
		require.Eventually(s.t, func() bool {
			out, _, _ := s.run(nil, "kafka-consumer-groups", "--bootstrap-server", s.c.Brokers[0].Addr, "--describe", "--group", "g1", "--state")
			return strings.Contains(out, "Empty")
		}, settle, 100*time.Millisecond)
	case "reassign-execute":
		s.reassigned = true
	case "topics-describe-broker-down":
		s.c.Brokers[1].Stop(s.t)
	case "topics-describe-before-preferred":
		s.c.Brokers[1].Start(s.t)
		s.c.Brokers[1].WaitReady(s.t)
		s.raisesEpochs = s.version == "2.8.2"
	}
}

// stopLiveConsumer ends the consumer of the group as an operator does.
func (s *replay) stopLiveConsumer() {
	if s.live != nil {
		_ = s.live.Process.Signal(os.Interrupt)
		_ = s.live.Wait()
		s.live = nil
	}
}

// pinAssignmentsAfter removes randomness from the replay: it re-creates randomly placed topics with
// the recorded assignment.
func (s *replay) pinAssignmentsAfter(step string) {
	topic := map[string]string{"topics-create": "orders", "topics-create-config": "clicks", "topics-create-collide": "a.b"}[step]
	if topic == "" {
		return
	}
	recorded, err := os.ReadFile(filepath.Join(s.dir, "29-znodes-topics.txt"))
	require.NoError(s.t, err)
	var node struct {
		Partitions map[string][]int32 `json:"partitions"`
	}
	for _, line := range strings.Split(string(recorded), "\n") {
		if fields := strings.Split(line, "\t"); fields[0] == zkstate.TopicPath(topic) {
			require.NoError(s.t, json.Unmarshal([]byte(fields[3]), &node))
		}
	}
	require.NotEmpty(s.t, node.Partitions)
	var lists []string
	// Use only the partitions that exist now; a later step adds the others.
	for id := range s.partitions(topic) {
		lists = append(lists, strings.Trim(strings.Join(strings.Fields(fmt.Sprint(node.Partitions[strconv.Itoa(id)])), ":"), "[]"))
	}
	entryPoint := s.connectionFlags("topics")
	_, stderr, exit := s.run(nil, "kafka-topics", append(slices.Clone(entryPoint), "--delete", "--topic", topic)...)
	require.Equal(s.t, "0", exit, stderr)
	require.Eventually(s.t, func() bool { return s.partitions(topic) == 0 }, settle, 20*time.Millisecond)
	create := append(slices.Clone(entryPoint), "--create", "--topic", topic, "--replica-assignment", strings.Join(lists, ","))
	if topic == "clicks" {
		create = append(create, "--config", "cleanup.policy=compact", "--config", "segment.bytes=1048576")
	}
	_, stderr, exit = s.run(nil, "kafka-topics", create...)
	require.Equal(s.t, "0", exit, stderr)
}

// partitions returns a topic's partition count in ZooKeeper.
func (s *replay) partitions(topic string) int {
	zk := connect(s.t, s.zk)
	defer zk.Close()
	r, err := zk.One(lane.Patience(s.t), zkstate.Get(zkstate.TopicPath(topic)))
	if errors.Is(err, zkstate.ErrNoNode) {
		return 0
	}
	require.NoError(s.t, err)
	assigned, err := zkstate.DecodeTopicAssignment(r.Data)
	require.NoError(s.t, err)
	return len(assigned.Partitions)
}

func (s *replay) connectionFlags(tool string) []string {
	if known := scenarioTools[tool]; known.zk28 && s.version == "2.8.2" || known.zkAlways {
		return []string{"--zookeeper", s.zk}
	}
	return []string{"--bootstrap-server", s.c.Brokers[0].Addr}
}

// settle is how long a read-only command's output may differ from the recording. ISRs change and
// the controller is still working when the next command runs.
const settle = patience

// step replays one step and tells whether there was anything to replay.
func (s *replay) step(name, step, file string) bool {
	recorded, err := os.ReadFile(file)
	require.NoError(s.t, err)
	if strings.Contains(step, "znodes") {
		mask := func(text string) string {
			text = maskKnownZnodeDiffs(text)
			if s.raisesEpochs {
				text = maskRaisedEpochs(text)
			}
			if s.reassigned {
				text = reassignedTopicVersion.ReplaceAllString(text, "${1}N")
			}
			return text
		}
		s.assertSettles(name, func() []string { return treeDifferences(step, mask(string(recorded)), mask(dumpZnodes(s.t, s.zk))) })
		return true
	}
	first, rest, _ := strings.Cut(string(recorded), "\n")
	words := strings.Fields(strings.TrimPrefix(first, "$ "))
	known, ok := scenarioTools[words[0]]
	if !ok {
		return false
	}
	wantOut, wantErr, wantExit := split(rest)
	if slices.Contains(refusedChanges, step) {
		require.Equal(s.t, "0", wantExit, name)
		wantExit = "1"
	}
	args := append(s.connectionFlags(words[0]), words[1:]...)
	look := func() []string {
		out, errs, exit := s.run(nil, known.command, args...)
		diff := differences(s.maskKnownStdoutDiffs(step, wantOut), s.maskKnownStdoutDiffs(step, out))
		diff = append(diff, differences(maskKnownStderrDiffs(wantErr), maskKnownStderrDiffs(errs))...)
		if exit != wantExit {
			diff = append(diff, fmt.Sprintf("exit code %s, recorded was %s", exit, wantExit))
		}
		return diff
	}
	if modifiesCluster(words) {
		assert.Empty(s.t, look(), name)
	} else {
		s.assertSettles(name, look)
	}
	return true
}

// modifiesCluster reports whether a command modifies the cluster, and so must not be retried.
func modifiesCluster(words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool {
		return slices.Contains([]string{"--create", "--alter", "--delete", "--execute", "delrec", "prefer", "electl", "ccons", "--delete-offsets"}, word)
	})
}

// assertSettles waits until look finds no difference. If one remains, the replay still goes on.
func (s *replay) assertSettles(name string, look func() []string) {
	var diff []string
	for deadline := time.Now().Add(settle); time.Now().Before(deadline); {
		if diff = look(); len(diff) == 0 {
			return
		}
		<-time.After(100 * time.Millisecond)
	}
	assert.Empty(s.t, diff, name)
}

// run runs a Barnabas command in the transcripts' directory, which holds its input files.
func (s *replay) run(stdin []byte, command string, args ...string) (stdout, stderr, exit string) {
	s.t.Helper()
	cmd := exec.Command(cluster.Binary(s.t), append([]string{command}, args...)...)
	cmd.Env, cmd.Dir, cmd.Stdin = append(os.Environ(), "BARNABAS_COMPAT="+s.version), s.dir, bytes.NewReader(stdin)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var failed *exec.ExitError
	if err != nil {
		require.ErrorAs(s.t, err, &failed)
	}
	return out.String(), errs.String(), fmt.Sprint(cmd.ProcessState.ExitCode())
}

// differences lists the lines that only one of two texts has.
func differences(want, got string) []string {
	count := map[string]int{}
	for _, line := range strings.Split(want, "\n") {
		count[line]++
	}
	for _, line := range strings.Split(got, "\n") {
		count[line]--
	}
	var diff []string
	for line, n := range count {
		if n > 0 {
			diff = append(diff, "missing: "+line)
		} else if n < 0 {
			diff = append(diff, "surplus: "+line)
		}
	}
	sort.Strings(diff)
	return diff
}

// split takes a transcript apart into what went to standard output and standard error, and the exit
// code.
func split(text string) (stdout, stderr, exit string) {
	at := strings.LastIndex(text, "[exit ")
	exit = strings.Trim(text[at:], "[]exit \n")
	stdout = text[:at]
	if before, after, ok := strings.Cut(stdout, "[stderr]\n"); ok {
		stdout, stderr = before, after
	}
	return stdout, stderr, exit
}

// dumpZnodes dumps all znodes except ZooKeeper's own, in the transcripts' format: path, kind, data
// version, data.
func dumpZnodes(t *testing.T, addr string) string {
	t.Helper()
	zk := connect(t, addr)
	defer zk.Close()
	var lines []string
	var walk func(string)
	walk = func(node string) {
		r, err := zk.One(lane.Patience(t), zkstate.Get(node))
		if errors.Is(err, zkstate.ErrNoNode) {
			return
		}
		require.NoError(t, err)
		if node != "/" {
			kind, data := "persistent", string(r.Data)
			if r.Stat.EphemeralOwner != 0 {
				kind = "ephemeral"
			}
			if r.Data == nil {
				data = "null"
			}
			lines = append(lines, fmt.Sprintf("%s\t%s\tv%d\t%s", node, kind, r.Stat.Version, data))
		}
		listed, err := zk.One(lane.Patience(t), zkstate.Children(node))
		if errors.Is(err, zkstate.ErrNoNode) {
			return
		}
		require.NoError(t, err)
		sort.Strings(listed.Children)
		for _, child := range listed.Children {
			// Skip Barnabas's own znodes, which Kafka ignores.
			at := path.Join(node, child)
			own := []string{path.Dir(zkstate.LogDirGenerationPath(0)), liveness.Dir, zkstate.ACLRangesPath, zkstamp.Dir, undelete.Root,
				brokerstate.RacksRoot, brokerstate.DrainedRoot, brokerstate.RunningRoot, "/cluster/barnabas_mirroring"}
			if child != "zookeeper" && !slices.Contains(own, at) {
				walk(at)
			}
		}
	}
	walk("/")
	return strings.Join(lines, "\n")
}
