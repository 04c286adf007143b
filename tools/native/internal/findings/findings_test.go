package findings

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/diagnose/finding"
	"barnabas/tools/native/internal/command"
)

func TestEffectsAreShownBeneathTheirCause(t *testing.T) {
	var out strings.Builder
	Show(&out, finding.Join([]finding.Finding{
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

func TestTheUsersPartitionsAreListedBeforeInternalOnes(t *testing.T) {
	var out strings.Builder
	names := []string{"__consumer_offsets-0", "orders-0"}
	Show(&out, finding.Join([]finding.Finding{{Rule: "broker_missing", Subjects: names, Partitions: names}}))
	assert.Equal(t, 2, strings.Count(out.String(), "orders-0, __consumer_offsets-0\n"), out.String())
}

func TestATimeoutNamesAnUnavailableZooKeeper(t *testing.T) {
	explain := func(rule string) error {
		found := finding.Join([]finding.Finding{{Rule: rule, Summary: "ZooKeeper is down", About: []finding.Subject{finding.ZooKeeper()}}})
		return diagnosis{index: new(finding.NewIndex(found))}.Explain(os.ErrDeadlineExceeded)
	}
	assert.EqualError(t, explain("zookeeper_unavailable"), "i/o timeout; ZooKeeper is down")
	assert.Equal(t, command.Unreachable, command.ExitOf(explain("zookeeper_unavailable")))
	assert.EqualError(t, explain("zookeeper_servers_down"), "i/o timeout")
}
