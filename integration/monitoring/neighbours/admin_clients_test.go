package neighbours

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// playAdminClient exercises admin clients that scripts use: every call of librdkafka's, and the
// command line of kafka-python.

func playAdminClient(s *scenario) {
	script, err := filepath.Abs(filepath.Join("testdata", "admin_client.py"))
	require.NoError(s, err)
	for l := range strings.Lines(s.run("", lane.Program(s, "python3"), "-W", "ignore", script, s.Bootstrap())) {
		if strings.HasPrefix(l, "%") { // librdkafka's log of connections
			continue
		}
		require.True(s, strings.HasPrefix(l, "{"), "%s", l)
		s.note("librdkafka's admin client", canonicalJSON(s.mask(l)))
	}
	s.awaitNoPendingAdminOps()
}

// kafkaPythonCalls are typical command lines.
var kafkaPythonCalls = []string{
	"cluster describe", "cluster broker-version --broker 2", "cluster describe-features", "cluster describe-log-dirs --topic orders",
	"topics describe -t orders -t payments", "topics describe -t nowhere", "topics create -t typed --num-partitions 1 --replication-factor 3", "topics create -t orders --num-partitions 1",
	"configs describe -r topic -n payments --modified", "configs alter -r topic -n typed -c retention.ms=5000 -c cleanup.policy=add(compact)", "configs describe -r topic -n typed --modified",
	"configs reset -r topic -n typed -c retention.ms", "configs describe -r broker -n 1 --static",
	"partitions create -p typed:1", "partitions list-offsets -t orders -s latest",
	"partitions alter-reassignments -r orders:0=1,9", "partitions elect-leaders -t orders",
	"groups describe -g live -g billing -g nobodys", "groups list-offsets -g audit", "groups alter-offsets -g typing -o orders:0:3 -o orders:1:4", "groups reset-offsets -g typing -s earliest",
	"groups delete-offsets -g typing -p orders:1", "groups delete -g typing", "groups delete -g live",
	"acls describe", "topics delete -t typed",
}

// diskSpace matches values that depend on other activity on the machine.
var diskSpace = regexp.MustCompile(`"(total_bytes|usable_bytes)": ?[0-9.e+]+`)

func playKafkaPython(s *scenario) {
	program := lane.Program(s, "kafka-python")
	for _, call := range kafkaPythonCalls {
		out, code := s.try("", program, append([]string{"admin", "-b", s.Brokers[0].Addr, "--format", "json"}, strings.Fields(call)...)...)
		s.note("kafka-python admin "+call, fmt.Sprintf("%s\nexit code %d", diskSpace.ReplaceAllString(canonicalJSON(s.mask(out)), `"$1":"SOME"`), code))
	}
	cluster.Eventually(s, patience, func() bool { return s.node("/brokers/topics/typed") == "none" }, "typed is gone")
}
