package interop

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// Our tool and Kafka's compute every kind of offset reset for the same two groups, as a table and
// as CSV. The reference is 2.8.2: 3.9.1 gives the same offsets, but omits its table's line ends and
// writes warnings into its CSV.
func TestOffsetsAreResetInEveryModeAsByKafkasTool(t *testing.T) {
	t.Parallel()
	lane.Java(t)
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{"transaction.partition.verification.enable": "false", "offsets.topic.num.partitions": "1",
		"offsets.topic.replication.factor": "1", "transaction.state.log.num.partitions": "1", "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1"})
	createToolFixtures(t, c)
	one, both := filepath.Join(t.TempDir(), "one.csv"), filepath.Join(t.TempDir(), "both.csv")
	require.NoError(t, os.WriteFile(one, []byte("readings,0,7\norders,0,99\n"), 0o600))
	require.NoError(t, os.WriteFile(both, []byte("a,readings,0,4\na,orders,0,5\nb,readings,0,6\n"), 0o600))
	const command, version = "kafka-consumer-groups", "2.8.2"
	reset := func(args string) []string {
		return strings.Fields("--bootstrap-server " + c.Bootstrap() + " --reset-offsets " + args)
	}
	first := runBarnabasTool(t, version, command, reset("--group a --group b --execute --from-file "+both))
	require.Contains(t, first.out, "readings", "the first groups of a cluster have no coordinator yet, and it is waited for")
	kafka := startToolJVM(t, version)
	for _, args := range []string{
		"--group a --all-topics --to-earliest",
		"--group a --topic readings --topic orders:1 --to-latest",
		"--group b --topic readings --topic orders --to-current",
		"--group a --all-topics --to-offset 11",
		"--group a --all-topics --shift-by -5",
		"--all-groups --all-topics --shift-by 5",
		"--group a --all-topics --to-datetime 2001-01-01T00:00:00.000",
		"--group a --all-topics --to-datetime 2201-01-01T00:00:00.000+02:00",
		"--group a --all-topics --by-duration P1DT1H",
		"--group a --from-file " + one,
		"--all-groups --from-file " + both,
	} {
		for _, form := range []string{" --dry-run", " --dry-run --export"} {
			want, got := kafka.run(t, classesOf[command][0], reset(args+form)), runBarnabasTool(t, version, command, reset(args+form))
			require.Contains(t, want.out, "readings", args+form)
			compareTools(t, toolCall{command: command, args: args + form}, want, got)
		}
	}
}
