package topic

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/cluster"
	"barnabas/tools/documents"
	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/native/internal/output"
)

func TestAPendingDeletionIsNotReportedAsDone(t *testing.T) {
	err := notYetDeleted(cluster.ErrorOf(kerr.RequestTimedOut.Code, nil))
	assert.ErrorContains(t, err, "the topic is marked for deletion")
	assert.Equal(t, command.Failed, command.ExitOf(err))
	assert.NoError(t, notYetDeleted(nil))
	assert.Equal(t, kerr.InvalidTopicException, notYetDeleted(kerr.InvalidTopicException))
}

func TestAmbiguousStringsStayStringsInYAML(t *testing.T) {
	var out strings.Builder
	d := &topicsDocument{Version: documents.Version, Topics: []documents.Topic{{Topic: "123"}, {Topic: "true"}, {Topic: "null"}, {Topic: "a: b"}, {Topic: "1e3"}}}
	require.NoError(t, output.Render(&out, "yaml", d, false))
	for _, want := range []string{`topic: "123"`, `topic: "true"`, `topic: "null"`, `topic: 'a: b'`, `topic: "1e3"`} {
		assert.Contains(t, out.String(), want)
	}
}

func TestADeletionThatWaitsForAReassignmentIsNoFailure(t *testing.T) {
	var timeoutMs atomic.Int32
	server := tooltest.ScriptedBroker(t, commandtest.TopicT(0, 0), func(req kmsg.Request) kmsg.Response {
		switch req := req.(type) {
		case *kmsg.ListPartitionReassignmentsRequest:
			return &kmsg.ListPartitionReassignmentsResponse{Topics: []kmsg.ListPartitionReassignmentsResponseTopic{
				{Topic: "t", Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{{Replicas: []int32{0}}}}}}
		case *kmsg.DeleteTopicsRequest:
			if len(req.TopicNames) > 0 {
				timeoutMs.Store(req.TimeoutMillis)
				return &kmsg.DeleteTopicsResponse{Topics: []kmsg.DeleteTopicsResponseTopic{{Topic: new("t"), ErrorCode: kerr.RequestTimedOut.Code}}}
			}
		}
		return nil
	})
	got := program.At(t, server).Run("topic delete t --yes")
	assert.Zero(t, got.Code, got.Stderr)
	assert.Contains(t, got.Stdout, "marked for deletion; waits for the reassignment")
	assert.Less(t, timeoutMs.Load(), int32(cluster.TimeoutMs))

	got = program.At(t, server).Run("topic delete t --yes --purge")
	assert.Equal(t, command.Failed, got.Code, got.Stderr)
	assert.Contains(t, got.Stderr, "Topic t was not purged")
}
