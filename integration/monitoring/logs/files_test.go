package logs

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

func awaitLine(t *testing.T, file, text string) (found string) {
	t.Helper()
	require.Eventually(t, func() bool {
		log, _ := os.ReadFile(file)
		for line := range strings.Lines(string(log)) {
			if found = line; strings.Contains(line, text) && strings.HasSuffix(line, "\n") {
				return true
			}
		}
		return false
	}, time.Minute, 20*time.Millisecond, "no %q in %s", text, file)
	return found
}

func TestLogFilesAndLoggers(t *testing.T) {
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	c := cluster.StartMixed(t, zktest.Embedded(t).Addr(), []cluster.Program{func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Barnabas(t, properties)
		cmd.Env = append(cmd.Environ(), "LOG_DIR="+dir)
		return cmd
	}}, map[string]string{"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "allow.everyone.if.no.acl.found": "true"})
	try := func(tool string, args ...string) (string, error) {
		out, err := exec.Command(cluster.Binary(t), append([]string{tool, "--bootstrap-server", c.Bootstrap()}, args...)...).CombinedOutput()
		return string(out), err
	}
	run := func(tool string, args ...string) string {
		out, err := try(tool, args...)
		require.NoError(t, err, out)
		return out
	}
	loggers := func(args ...string) string {
		return run("kafka-configs", append([]string{"--entity-type", "broker-loggers", "--entity-name", "1"}, args...)...)
	}

	run("kafka-topics", "--create", "--topic", "before")
	assert.Regexp(t, `INFO \[KafkaServer id=1\] started \(kafka.server.KafkaServer\)\n$`, awaitLine(t, file("server.log"), "] started"))
	awaitLine(t, file("controller.log"), "successfully elected as the controller")
	awaitLine(t, file("state-change.log"), "Leader of 1 partition: before-0")

	loggers("--alter", "--add-config", "kafka.request.logger=DEBUG,kafka.authorizer.logger=DEBUG")
	described := loggers("--describe")
	for _, level := range []string{" kafka.request.logger=DEBUG", " kafka.controller=INFO", " root=INFO"} {
		assert.Contains(t, described, level)
	}
	run("kafka-topics", "--create", "--topic", "logged")
	run("kafka-configs", "--alter", "--entity-type", "topics", "--entity-name", "logged", "--add-config", "retention.ms=987654321")
	assert.Contains(t, awaitLine(t, file("audit.log"), "retention.ms: (none) -> 987654321"), "principal=User:ANONYMOUS resource=topic:logged")
	awaitLine(t, file("kafka-authorizer.log"), "is Allowed Operation = Create")
	line := awaitLine(t, file("kafka-request.log"), `"CREATE_TOPICS"`)
	var request struct {
		Topics                      []string
		Principal, Listener         string
		RequestBytes, ResponseBytes int
	}
	require.NoError(t, json.Unmarshal([]byte(line[strings.Index(line, "{"):strings.LastIndex(line, "}")+1]), &request), line)
	assert.Equal(t, []string{"logged"}, request.Topics)
	assert.Equal(t, "User:ANONYMOUS", request.Principal)
	assert.Equal(t, "PLAINTEXT", request.Listener)
	assert.Positive(t, request.RequestBytes)
	assert.Positive(t, request.ResponseBytes)

	loggers("--alter", "--delete-config", "kafka.request.logger")
	run("kafka-topics", "--create", "--topic", "after")
	out, err := try("kafka-configs", "--entity-type", "broker-loggers", "--entity-name", "1", "--alter", "--add-config", "kafka.none=DEBUG")
	assert.Error(t, err, out)
	c.Brokers[0].Stop(t)

	awaitLine(t, file("server.log"), "shut down completed")
	layout := regexp.MustCompile(`^\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\] (DEBUG|INFO|WARN|ERROR) .* \([\w.]+\)\n$`)
	for name, absent := range map[string][]string{
		"server.log": {"elected as the controller", "Completed request", "is Allowed", "Audit:"}, "audit.log": nil, "controller.log": nil, "state-change.log": nil,
		"kafka-authorizer.log": nil, "kafka-request.log": {`"after"`, "987654321"}, "log-cleaner.log": nil,
	} {
		log, err := os.ReadFile(file(name))
		require.NoError(t, err)
		for line := range strings.Lines(string(log)) {
			assert.Regexp(t, layout, line, name)
		}
		for _, text := range absent {
			assert.NotContains(t, string(log), text, name)
		}
	}
}

// Under a systemd unit with StandardOutput=null, only server.log can say why the broker did not
// start.
func TestFailedStartIsInServerLog(t *testing.T) {
	dir := t.TempDir()
	cmd := exec.Command(cluster.Binary(t), "broker", "--override", "num.partitions=many")
	cmd.Env = append(cmd.Environ(), "LOG_DIR="+dir, "BARNABAS_LOG_FORMAT=json")
	require.Error(t, cmd.Run())
	var line struct{ Level, Message string }
	require.NoError(t, json.Unmarshal([]byte(awaitLine(t, filepath.Join(dir, "server.log"), "Exiting")), &line))
	assert.Equal(t, "ERROR", line.Level)
	assert.Contains(t, line.Message, "num.partitions")
}
