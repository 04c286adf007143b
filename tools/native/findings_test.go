package native

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/diagnose/finding"
)

func TestEffectsAreShownBeneathTheirCause(t *testing.T) {
	var out strings.Builder
	showFindings(&out, finding.Join([]finding.Finding{
		{Rule: "under_replicated_partitions", Summary: "1 partition", Advice: "wait", Cause: finding.Brokers(3)},
		{Rule: "broker_missing", Summary: "down", Subjects: []string{"t-0"}, Advice: "start it", About: finding.Brokers(3)},
	}))
	assert.Equal(t, `
[critical] broker_missing: down
    t-0
    What to do: start it.
    Effect: [critical] under_replicated_partitions: 1 partition
`, out.String())
}

func TestATimeoutNamesAnUnavailableZooKeeper(t *testing.T) {
	explain := func(rule string) error {
		found := finding.Join([]finding.Finding{{Rule: rule, Summary: "ZooKeeper is down", About: []finding.Subject{finding.ZooKeeper()}}})
		return diagnosis{index: new(finding.NewIndex(found))}.explain(os.ErrDeadlineExceeded)
	}
	assert.EqualError(t, explain("zookeeper_unavailable"), "i/o timeout; ZooKeeper is down")
	assert.Equal(t, Unreachable, exitOf(explain("zookeeper_unavailable")))
	assert.EqualError(t, explain("zookeeper_servers_down"), "i/o timeout")
}

func TestANameCannotControlTheTerminal(t *testing.T) {
	const name = "a\x1b[2J\u202e\u2066\u009bb"
	g := describedGroup{Group: name, Strategy: name, Coordinator: &coordinator{}, Members: []member{{ID: name, Client: name}}}
	g.Reason, g.Incomplete = name, new(name)
	g.Findings = []finding.Finding{{Summary: name, Subjects: []string{name}, Inspect: []string{name}}}
	var out strings.Builder
	(&describedGroups{Groups: []describedGroup{g, {Group: name, Error: new(name)}}}).show(&out)
	assert.Contains(t, out.String(), "Group a␛[2J���b ")
	assert.False(t, strings.ContainsAny(out.String(), "\x1b\u202e\u2066\u009b"), out.String())
}
