package topics

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/tooltest"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// topicsIn is kafka-topics on a ZooKeeper that has some topics of one partition.
func topicsIn(t *testing.T, names ...string) tooltest.Tool {
	servers := zktest.Embedded(t).Addr()
	zk, err := connect.ZooKeeper(servers, "", "")
	require.NoError(t, err)
	defer zk.Close()
	for path := range strings.FieldsSeq("/brokers /brokers/ids /brokers/topics /admin /admin/delete_topics") {
		_, err := zk.One(context.Background(), zkstate.Create(path, nil))
		require.NoError(t, err)
	}
	for _, name := range names {
		_, err := zk.One(context.Background(), zkstate.Create(zkstate.TopicPath(name), []byte(`{"version":1,"partitions":{"0":[1]}}`)))
		require.NoError(t, err)
	}
	return func(args []string, out, errs *bytes.Buffer) int {
		return Run(append(args, "--zookeeper", servers), nil, out, errs)
	}
}

func TestAnEmptyTopicMatchesNothing(t *testing.T) {
	tool := topicsIn(t, "a", "b")
	for _, call := range []string{"--delete --topic=", "--alter --partitions 2 --topic="} {
		t.Setenv("BARNABAS_COMPAT", "2.8")
		got := tooltest.RunLine(tool, call)
		assert.Equal(t, 1, got.Code, call)
		assert.Contains(t, got.Stdout, "Topic '' does not exist as expected", call)
		assert.Zero(t, tooltest.RunLine(tool, call+" --if-exists"), call)
		t.Setenv("BARNABAS_COMPAT", "3.9")
		assert.Zero(t, tooltest.RunLine(tool, call), call)
	}
	assert.Equal(t, "a\nb\n", tooltest.RunLine(tool, "--list").Stdout)
}

func TestCountsDoNotWrapAround(t *testing.T) {
	tool := topicsIn(t, "a")
	for call, want := range map[string]string{
		"--create --topic b --partitions 4294967298 --replication-factor 1": "Cannot parse argument '4294967298' of option partitions",
		"--alter --topic a --partitions 4294967298":                         "Cannot parse argument '4294967298' of option partitions",
		"--create --topic b --partitions 1 --replication-factor 4294967297": "Cannot parse argument '4294967297' of option replication-factor",
		"--create --topic b --partitions 1 --replication-factor 65537":      "The replication factor must be between 1 and 32767",
	} {
		got := tooltest.RunLine(tool, call)
		assert.Equal(t, 1, got.Code, call)
		assert.Contains(t, got.Stdout+got.Stderr, want, call)
	}
	assert.Equal(t, "a\n", tooltest.RunLine(tool, "--list").Stdout)
}

func TestInternalTopicsAreNeitherDeletedNorEnlargedThroughZooKeeper(t *testing.T) {
	tool := topicsIn(t, "A", "__consumer_offsets", "b")
	for call, want := range map[string]string{
		"--delete --topic .*":                               "Topic __consumer_offsets is a kafka internal topic",
		"--delete --topic __consumer_offsets":               "Topic __consumer_offsets is a kafka internal topic",
		"--alter --partitions 2 --topic __consumer_offsets": "internal topic __consumer_offsets cannot be changed",
	} {
		got := tooltest.RunLine(tool, call)
		assert.Equal(t, 1, got.Code, call)
		assert.Contains(t, got.Stdout, want, call)
	}
	assert.Equal(t, "A - marked for deletion\n__consumer_offsets\nb\n", tooltest.RunLine(tool, "--list").Stdout)
}
