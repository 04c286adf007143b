package controller

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/logcheck"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
)

func TestEveryUncleanElectionIsNamedAndCounted(t *testing.T) {
	const partitions = uncleanElectionsPerLine + 1
	orders := &topic{partitions: map[int32]*partition{}}
	c := &Core{cluster: &cluster{topics: map[string]*topic{"orders": orders}}}
	var elected []storedElection
	for id := range int32(partitions + 1) {
		orders.partitions[id] = &partition{}
		elected = append(elected, storedElection{tp: topicref.TopicPartition{Topic: "orders", Partition: id}, before: leadership{isr: []int32{1, 2}},
			result: electionResult{leadership: leadership{leader: 3}, Result: logcheck.Result{Compared: true}}})
	}
	// Make the last election a clean one: its new leader, broker 3, was in the ISR.
	elected[partitions].before.isr, elected[partitions].result.Compared = []int32{1, 3}, false

	c.reportComparisons(elected, forOfflineUnclean)
	require.Len(t, c.out, 2)
	assert.Equal(t, uncleanElectionsPerLine, strings.Count(c.out[0].(Log).Message, "(leader 3, ISR was 1,2)"))
	assert.Equal(t, Log{Level: LogWarn, Message: "Unclean leader election for 1 partition, committed records may be lost: " +
		"no replica in the ISR is online and an administrator requested it: orders-100 (leader 3, ISR was 1,2)"}, c.out[1])

	c.cluster = nil
	assert.Equal(t, Counts{UncleanElections: partitions}, c.Counts(), "the counter outlives a resignation")
}

func TestRejectedISRChangesOfOneRequestAreCounted(t *testing.T) {
	c := NewCore(CoreConfig{})
	c.cluster = newCluster(1)
	c.cluster.brokers[1] = &broker{id: 1}
	unknown := kmsg.AlterPartitionRequestTopic{Topic: "orders"}
	for id := range int32(lists.Shown + 5) {
		unknown.Partitions = append(unknown.Partitions, kmsg.AlterPartitionRequestTopicPartition{Partition: id})
	}
	require.NoError(t, c.alterPartition(1, &kmsg.AlterPartitionRequest{BrokerID: 1, Topics: []kmsg.AlterPartitionRequestTopic{unknown}}))
	require.Len(t, c.out, lists.Shown+1)
	require.Equal(t, "Rejected AlterPartition from broker 1 for 5 more of its request's partitions", c.out[lists.Shown].(Log).Message)
}
