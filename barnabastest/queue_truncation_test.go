package barnabastest_test

import (
	"cmp"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/barnabastest"
	"barnabas/broker/sharing/delivery"
)

// The start offset moves without a read here, as it does with share.auto.offset.reset=latest.
func TestAQueueThatHasReadNothingNoticesAnUncleanElection(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithBrokers(3), barnabastest.WithConfig("default.replication.factor=2", "min.insync.replicas=1",
		"unclean.leader.election.enable=true", "share.coordinator.state.topic.replication.factor=3", "share.coordinator.state.topic.min.isr=1"))
	admin := kadm.NewClient(j.client)
	topics, err := admin.ListTopics(t.Context(), "jobs")
	require.NoError(t, err)
	replicas := topics["jobs"].Partitions[0].Replicas
	ahead, behind := int(replicas[0]), int(replicas[1])
	j.StopBroker(behind)
	j.produce(0, "lost", "lost")
	deleted, err := admin.DeleteRecords(t.Context(), kadm.Offsets{"jobs": {0: {Topic: "jobs", At: 2}}})
	require.NoError(t, cmp.Or(err, deleted.Error()))
	w := j.member("a", ahead)
	w.MaxWaitMillis = 50
	j.await(func() bool { return w.fetch() == "" && w.finish(acknowledge(0, 1, delivery.Gap)) == "" }) // the start offset 2 is stored

	j.StopBroker(ahead)
	j.RestartBroker(behind)
	j.client = j.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	j.produce(0, "0", "1", "2")
	require.Equal(t, "0-2×1", j.member("b", behind).fetch())
}

// No member fetches between the reset and the election.
func TestAResetQueueNoticesAnUncleanElection(t *testing.T) {
	j := startJobs(t, 1, barnabastest.WithBrokers(3), barnabastest.WithConfig("default.replication.factor=2", "min.insync.replicas=1",
		"unclean.leader.election.enable=true", "share.coordinator.state.topic.replication.factor=3", "share.coordinator.state.topic.min.isr=1"))
	topics, err := kadm.NewClient(j.client).ListTopics(t.Context(), "jobs")
	require.NoError(t, err)
	replicas := topics["jobs"].Partitions[0].Replicas
	ahead, behind := int(replicas[0]), int(replicas[1])
	j.StopBroker(behind)
	j.produce(0, "lost", "lost")
	j.resetTo(2)

	j.StopBroker(ahead)
	j.RestartBroker(behind)
	j.client = j.connect(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	j.produce(0, "0", "1", "2")
	require.Equal(t, "0-2×1", j.member("b", behind).fetch())
}
