package elections

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/kafka/cli"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/plan"
)

func TestElectionUsageErrors(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"--topic", "t"}, "Missing required option(s): election-type, bootstrap-server"},
		{[]string{"--bootstrap-server", "b", "--election-type", "preferred"}, "One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file"},
		{[]string{"--bootstrap-server", "b", "--election-type", "preferred", "--topic", "t", "--all-topic-partitions"}, "One and only one of the following options is required: topic, all-topic-partitions, path-to-json-file"},
		{[]string{"--bootstrap-server", "b", "--election-type", "preferred", "--topic", "t"}, "Missing required option(s): partition"},
		{[]string{"--bootstrap-server", "b", "--election-type", "preferred", "--all-topic-partitions", "--partition", "1"}, "Option partition is only allowed if topic is used"},
		{[]string{"--bootstrap-server", "b", "--election-type", "dirty", "--all-topic-partitions"}, "Cannot parse argument 'dirty' of option election-type"},
	} {
		assert.EqualError(t, leaderElection(cli.Command{}, tooltest.Parsed(t, leaderElectionOptions, c.args...)), c.want)
	}
}

func TestElectionFilesAreReadStrictly(t *testing.T) {
	for text, want := range map[string]string{
		`{}`:                 `Replica election data is missing "partitions" field`,
		`{"partitions":{}}`:  "Expected a list at partitions, but it is an object",
		`{"partitions":[1]}`: "Expected an object at partitions[0], but it is 1",
		`{"partitions":[{"topic":"t","partition":1},{"topic":"t","partition":1}]}`: "Replica election data contains duplicate partitions: t-1",
		`{"partitions":[{"topic":"t","partition":"1"}]}`:                           `Expected a whole number at partitions[0].partition, but it is the text "1"`,
	} {
		_, err := readElectionFile(tooltest.Parsed(t, leaderElectionOptions, "--path-to-json-file", tooltest.TempFile(t, text)), "Replica")
		assert.EqualError(t, err, want)
	}
	got, err := readElectionFile(tooltest.Parsed(t, leaderElectionOptions, "--path-to-json-file", tooltest.TempFile(t, `{"partitions":[{"topic":"t","partition":1}],"more":1}`)), "Replica")
	require.NoError(t, err)
	assert.Equal(t, []plan.Partition{{Topic: "t", ID: 1}}, got)
}

func TestElectionResultsAreDistinguished(t *testing.T) {
	var out, errs bytes.Buffer
	cmd := cli.Command{Stdout: &out, Stderr: &errs}
	gone := &cli.ResponseError{Code: kerr.UnknownTopicOrPartition, Message: "The partition does not exist."}
	err := printElection(cmd, map[plan.Partition]error{
		{Topic: "a", ID: 1}: nil, {Topic: "a", ID: 0}: nil, {Topic: "b", ID: 0}: &cli.ResponseError{Code: kerr.ElectionNotNeeded}, {Topic: "nope", ID: 1}: gone,
	}, electionMessages{"Successfully completed leader election (PREFERRED) for partitions", "Valid replica already elected for partitions", "Error completing leader election (PREFERRED) for partition:", "replica(s) could not be elected"})
	assert.Equal(t, `Successfully completed leader election (PREFERRED) for partitions a-0, a-1
Valid replica already elected for partitions b-0
Error completing leader election (PREFERRED) for partition: nope-1: org.apache.kafka.common.errors.UnknownTopicOrPartitionException: The partition does not exist.
`, out.String())
	require.EqualError(t, err, "1 replica(s) could not be elected")
	assert.Equal(t, 1, cmd.Uncaught(err))
	assert.Equal(t, "Exception in thread \"main\" kafka.common.AdminCommandFailedException: 1 replica(s) could not be elected\n\tSuppressed: org.apache.kafka.common.errors.UnknownTopicOrPartitionException: The partition does not exist.\n", errs.String())

	out.Reset()
	require.NoError(t, printElection(cmd, nil, electionMessages{}))
	assert.Empty(t, out.String(), "all partitions and nothing to do")
}

func TestASetIsShownAsScalaDoes(t *testing.T) {
	var list []plan.Partition
	for id := range int32(5) {
		list = append(list, plan.Partition{Topic: "t", ID: id})
	}
	assert.Equal(t, "Set(t-0, t-1, t-2, t-3)", scalaSet(list[:4]))
	assert.Equal(t, "HashSet(t-0, t-1, t-2, t-3, t-4)", scalaSet(list))
}
