package sharegroups

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

func java(t *testing.T, jars string, args ...string) *exec.Cmd {
	return exec.CommandContext(lane.Patience(t), lane.Java(t), append([]string{
		"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m", "-Djava.io.tmpdir=" + t.TempDir(), "-cp", lane.KafkaJars(t, jars) + "/*",
	}, args...)...)
}

func output(t *testing.T, cmd *exec.Cmd) string {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	lane.Bind(cmd)
	out, err := cmd.Output()
	require.NoError(t, err, "%v\n%s\n%s", cmd.Args, out, &stderr)
	return string(out)
}

// What the Java and Python programs print: each poll's offsets and delivery counts. In explicit
// mode, they reject offset 1 and always release offset 2.
const (
	implicit = "implicit [0#1, 1#1, 2#1, 3#1, 4#1]\n"
	explicit = "explicit [0#1, 1#1, 2#1, 3#1, 4#1] [2#2] [2#3] [2#4] [2#5]\n"
)

func (s *script) createClientQueues(names ...string) {
	for _, name := range names {
		queue := s.sub(name)
		queue.createQueue(1)
		queue.produce(0, 5)
	}
}

func runJavaConsumers(s *script) {
	s.createClientQueues("implicit", "explicit", "renew", "record_limit", "expiry", "read_committed", "read_uncommitted")
	expiry := s.sub("expiry")
	expiry.lockMs = 1001
	expiry.configure("share.delivery.count.limit=10")
	for _, level := range []string{"read_committed", "read_uncommitted"} {
		queue := s.sub(level)
		queue.lockMs--
		queue.configure("share.isolation.level=" + level)
		w := queue.producer("")
		for _, commit := range []bool{false, true} {
			w.write(2)
			w.end(commit)
		}
	}
	const want = implicit + explicit + `renew [0#1, 1#1, 2#1, 3#1, 4#1] [2#1]
record_limit [0#1, 1#1] [2#1, 3#1] [4#1]
read_committed [0#1, 1#1, 2#1, 3#1, 4#1, 8#1, 9#1]
read_uncommitted [0#1, 1#1, 2#1, 3#1, 4#1, 5#1, 6#1, 8#1, 9#1]
expiry redelivered=true InvalidRecordStateException
`
	got := output(s.t, java(s.t, "4.4.0", "testdata/Consume.java", s.name, s.peers[kafka].addr, s.peers[barnabas].addr))
	require.Equal(s.t, want+want, got, "Kafka, then Barnabas")
	for _, name := range []string{"implicit", "explicit", "renew", "record_limit", "read_committed", "read_uncommitted"} {
		s.sub(name).awaitLag(0)
	}
}

func runPythonConsumer(s *script) {
	home := os.Getenv("BARNABAS_PYTHON")
	lane.Need(s.t, home != "", "a Python environment with confluent-kafka in BARNABAS_PYTHON")
	s.createClientQueues("implicit", "explicit")
	require.Equal(s.t, implicit+explicit, s.same("consume.py", func(p *peer) string {
		return output(s.t, exec.CommandContext(lane.Patience(s.t), filepath.Join(home, "bin", "python"), "testdata/consume.py", s.name, p.addr))
	}))
	s.sub("implicit").awaitLag(0)
	s.sub("explicit").awaitLag(0)
}

func runPerformanceConsumer(s *script) {
	s.createQueue(3)
	for i := range int32(30) {
		s.produce(i%3, 300)
	}
	for _, p := range s.peers {
		s.expect(", 9000, ", output(s.t, java(s.t, "4.4.0", "org.apache.kafka.tools.ShareConsumerPerformance", "--bootstrap-server", p.addr,
			"--topic", s.name, "--group", s.name, "--num-records", "9000", "--threads", "2", "--timeout", "120000")))
	}
}

func runVerifiableConsumer(s *script) {
	s.createQueue(1)
	s.produce(0, 30, 30)
	s.expect("offsets_acknowledged:60", s.same("events", func(p *peer) string {
		totals := map[string]int{}
		for line := range strings.Lines(output(s.t, java(s.t, "4.4.0", "org.apache.kafka.tools.VerifiableShareConsumer", "--bootstrap-server", p.addr,
			"--topic", s.name, "--group-id", s.name, "--max-messages", "60", "--acknowledgement-mode", "sync", "--ack-pattern", "accept,reject"))) {
			var event struct {
				Name, Error string
				Count       int
			}
			require.NoError(s.t, json.Unmarshal([]byte(line), &event), line)
			assert.Empty(s.t, event.Error, p)
			totals[event.Name] += event.Count
		}
		return fmt.Sprint(totals)
	}))
	s.awaitLag(0)
}

func runFranzGoTests(s *script) {
	tests := []string{"TestShareGroup", "TestShareGroupETL", "TestShareGroupAckOnClose", "TestShareGroupOffsetsAdmin"}
	for _, p := range s.peers {
		cmd := exec.CommandContext(s.t.Context(), "go", "test", "-v", "-vet=off", "-count=1", "-run", "^("+strings.Join(tests, "|")+")$", "github.com/twmb/franz-go/pkg/kgo")
		cmd.Env = append(os.Environ(), "KGO_SEEDS="+p.addr, "KGO_TEST_RF=1", "KGO_TEST_RECORDS=20000", "KGO_LOG_LEVEL=none")
		out := output(s.t, cmd)
		s.t.Logf("%v:\n%s", p, out)
		for _, test := range tests {
			s.expect("--- PASS: "+test+" ", out) // they skip themselves on a broker without share groups
		}
	}
}
