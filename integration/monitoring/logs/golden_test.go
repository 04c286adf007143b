package logs

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
)

const golden = "testdata/scenario.txt"

func anyOf(patterns ...string) *regexp.Regexp { return regexp.MustCompile(strings.Join(patterns, "|")) }

// optional matches the log lines that depend on timing or on the machine. They are left out of the
// golden file.
var optional = anyOf(
	`(?i)memory (limit|budgets)`,
	// Logged when a request or response races with a leader change, or a broker's start or
	// shutdown.
	`Error fetching from the leader`, `Failed to update the ISR`, `Rejected AlterPartition`,
	`Rejected an? (LeaderAndIsr|UpdateMetadata|StopReplica) request`, `rejected an? (LeaderAndIsr|UpdateMetadata) request`,
	`Ignoring (LeaderAndIsr|StopReplica) from controller`, `The controller (cannot reach|reaches) broker`,
	`Controlled shutdown request failed`,
	// These lines describe brief states, which a broker may skip if the next controller request
	// arrives first.
	`Waiting for a leader election`, `Cannot follow broker`, `The replica was reassigned to another broker`,
	`Leader of 1 partition: (clicks-0 \(leader epoch [345]|orders-0 \(leader epoch 4)`,
	`ISR updated to .* partition=clicks-0`,
	// These name the client's version and its retries. The tests of broker/api check their text.
	` Audit: `,
	// Logged on a slow machine.
	`Disconnected from ZooKeeper`, `Reconnected to ZooKeeper`, `Log recovery in progress`,
)

// retried matches the lines of requests that may be sent again. Duplicates of such a line are
// ignored.
var retried = anyOf(`Expanding ISR`, `(?i)controlled shutdown`)

// variable lists the parts of log lines that differ from run to run, with their replacements.
var variable = []struct {
	pattern *regexp.Regexp
	with    string
}{
	// First, because a part of a random id can match one of the other patterns.
	{regexp.MustCompile(`cluster [\w-]{22}`), "cluster ID"},
	{regexp.MustCompile(`Barnabas .*?(,| as) process \d+`), "Barnabas VERSION$1 process PID"},
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "HOST:PORT"},
	{regexp.MustCompile(`/[^ ]*/logs\b`), "DIR"},
	{regexp.MustCompile(`0x[0-9a-f]+`), "SESSION"},
	{regexp.MustCompile(`\d{8}T\d{6}Z`), "TIME"},
	{regexp.MustCompile(`kgo-[0-9a-f-]{36}`), "MEMBER"},
	{regexp.MustCompile(`(broker epoch|partition epoch|as broker \d, epoch) \d+`), "$1 N"},
	{regexp.MustCompile(`(loaded,? .* in) [\d.a-zµ]+`), "$1 DURATION"},
}

var logLine = regexp.MustCompile(`^time="[^"]+" level=(\w+) msg=("(?:[^"\\]|\\.)*"|\S+)(.*)$`)

// normalizedLogLines normalises a broker's log. Each line starts with the broker's id.
func normalizedLogLines(t *testing.T, id int, log string) []string {
	var out []string
	for line := range strings.Lines(log) {
		m := logLine.FindStringSubmatch(strings.TrimSpace(line))
		require.NotNil(t, m, "not a log line: %s", line)
		message, err := strconv.Unquote(m[2])
		if err != nil {
			message = m[2] // a message of one word is not quoted
		}
		assert.NotRegexp(t, `map\[|\[\d+( \d+)+\]|\{\d|%!`, message, "a Go value in a log line")
		event := fmt.Sprintf("%d %-7s %s", id, m[1], message)
		if fields := strings.Replace(m[3], fmt.Sprintf(" broker=%d", id), "", 1); fields != "" {
			event += " |" + fields
		}
		for _, v := range variable {
			event = v.pattern.ReplaceAllString(event, v.with)
		}
		if !optional.MatchString(event) && !(retried.MatchString(event) && slices.Contains(out, event)) {
			out = append(out, event)
		}
	}
	return out
}

func TestEveryClusterIDIsNormalized(t *testing.T) {
	for _, id := range []string{"U8IDC1LRKkNXWp7a5FsIsA", "U8IDC10xa4NXWp7a5FsIsA", "0x1DC1LRKkNX-p7a5F_IsA"} {
		line := `time="2027-01-08 13:07:44.961Z" level=info msg="Registered broker 1 in cluster ` + id + `" broker=1`
		assert.Equal(t, []string{"1 info    Registered broker 1 in cluster ID"}, normalizedLogLines(t, 1, line))
	}
}

// The brokers' log lines match the golden file. The file lists them in the order of one run, which
// makes it readable, but the comparison ignores the order.
func TestScenarioLog(t *testing.T) {
	var got []string
	for i, log := range runAndCheckPhrases(t, "barnabas", cluster.Barnabas) {
		got = append(got, normalizedLogLines(t, i+1, log)...)
	}
	if *update {
		require.NoError(t, os.WriteFile(golden, []byte(strings.Join(got, "\n")+"\n"), 0o644))
	}
	data, err := os.ReadFile(golden)
	require.NoError(t, err)
	want := strings.Split(strings.TrimSpace(string(data)), "\n")
	slices.Sort(want)
	slices.Sort(got)
	assert.Equal(t, strings.Join(want, "\n"), strings.Join(got, "\n"), "after a deliberate change, run with -update")
}
