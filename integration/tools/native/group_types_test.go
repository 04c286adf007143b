package native

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

func (q queue) joinShareGroup(group string) error {
	req := kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: "m", SubscribedTopicNames: []string{"jobs"}}
	resp, err := req.RequestWith(lane.Patience(q.t), q.client.Broker(1))
	require.NoError(q.t, err)
	return kerr.ErrorForCode(resp.ErrorCode)
}

func TestResetsAndDeletionsKnowEachTypeOfGroup(t *testing.T) {
	t.Parallel()
	q := newQueue(t)
	q.produce(3)

	q.must(0, "config set group mailers share.auto.offset.reset=earliest")
	assert.Contains(t, q.must(0, "group reset mailers --topic jobs --to-earliest"), "has the configs of a share group")
	assert.NoError(t, q.joinShareGroup("mailers"))

	// Scripts from before share groups prepare consumer groups like this.
	q.must(0, "config set group modern consumer.session.timeout.ms=50000")
	for _, group := range []string{"plain", "modern"} {
		assert.Contains(t, q.must(0, "group reset "+group+" --topic jobs --to-earliest"), "is created as a consumer group")
	}
	assert.ErrorIs(t, q.joinShareGroup("plain"), kerr.GroupIDNotFound)
	q.await("doctor --stall-time 1s", "cannot join group plain, which is a group of another type")

	// A config does not change the type of a group that exists.
	q.must(0, "config set group plain share.auto.offset.reset=earliest")
	assert.NotContains(t, q.must(0, "group reset plain --topic jobs --to-earliest"), "share")

	join := kmsg.ConsumerGroupHeartbeatRequest{Group: "modern", MemberID: "m", RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{"jobs"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
	cluster.Eventually(t, settle, func() bool {
		resp, err := join.RequestWith(lane.Patience(t), q.client.Broker(1))
		return err == nil && resp.ErrorCode == 0
	})
	warnings := q.must(0, "topic delete-records jobs --all --dry-run")
	for _, text := range []string{"Group plain has not consumed 3", "Group modern has not consumed 3", "Share group mailers has not finished up to 3"} {
		assert.Contains(t, warnings, text)
	}
}

func TestAMistypedToolLeavesNoFinding(t *testing.T) {
	t.Parallel()
	q := newQueue(t)
	tool := exec.CommandContext(t.Context(), cluster.Binary(t), "kafka-topics", "--bootstrap-server", q.server, "--create", "--topic", "orders", "--replication-factor", "9")
	out, err := tool.CombinedOutput()
	require.Error(t, err, "%s", out)
	assert.Empty(t, q.findings())
}
