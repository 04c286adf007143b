package api

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/storage/commitlog"
	"barnabas/zkstate/admin"
)

var startingCluster = recordedCluster{listeners: map[string]string{"PLAINTEXT": "one:9092", "B2": "two:9092"}}

// startingBroker has no metadata yet.
func startingBroker(t *testing.T, wait time.Duration, hasLogs bool) *world {
	w := openWorld(t, 1, "cluster", func(string) commitlog.Config { return commitlog.DefaultConfig() })
	deadline := time.Now().Add(wait)
	w.d.startupDeadline, w.d.cfg.HasLogs = func() time.Time { return deadline }, hasLogs
	return w
}

func (w *world) startMetadataOf(topic string) (pending <-chan outcome, response func() *kmsg.MetadataResponse) {
	pending = w.start("PLAINTEXT", frame(&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}))
	return pending, func() *kmsg.MetadataResponse {
		return decodeResponse(w.t, int16(kmsg.Metadata), 9, await(w.t, pending).response).(*kmsg.MetadataResponse)
	}
}

func TestARestartedBrokerCallsNoTopicUnknownBeforeItHasTheTopics(t *testing.T) {
	w := startingBroker(t, time.Hour, true)
	pending, response := w.startMetadataOf("orders")
	require.Empty(t, pending)
	w.applyUpdate(startingCluster)
	require.Empty(t, pending, "a new controller's first update has only brokers")

	w.applyUpdate(startingCluster, topicState("orders", [16]byte{1}, [][]int32{{2, 1}}))
	resp := response()
	require.Len(t, resp.Brokers, 2)
	require.EqualValues(t, 2, resp.Topics[0].Partitions[0].Leader)

	w.applyUpdate(startingCluster, topicState("orders", [16]byte{1}, [][]int32{nil}))
	_, response = w.startMetadataOf("orders")
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, response().Topics[0].ErrorCode, "the last topic was deleted")
}

func TestAListingAfterALongWaitForAControllerHasTheTopics(t *testing.T) {
	w, deadline := startingBroker(t, -time.Second, true), time.Now().Add(time.Hour)
	w.d.topicsDeadline = func() time.Time { return deadline }
	w.applyUpdate(startingCluster)
	pending := w.start("PLAINTEXT", frame(&kmsg.MetadataRequest{Version: 9}))
	require.Empty(t, pending, "a new controller's first update has only brokers")
	w.applyUpdate(startingCluster, topicState("orders", [16]byte{1}, [][]int32{{2, 1}}))
	require.Contains(t, string(await(t, pending).response), "orders")
}

func TestAdminRequestsOfARestartedBrokerWaitForTheTopics(t *testing.T) {
	const topic = "orders"
	describe := &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}}
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{topic}}
	w, deadline := startingBroker(t, time.Hour, true), time.Now().Add(time.Hour)
	w.d.topicsDeadline = func() time.Time { return deadline }
	w.admin.describe = func(specs []admin.DescribeSpec, _ admin.DescribeOptions) []admin.DescribeResult {
		return []admin.DescribeResult{{Resource: specs[0].Resource}}
	}
	w.admin.deleteTopics = func(names []string) []admin.DeleteResult { return []admin.DeleteResult{{Name: names[0]}} }
	w.applyUpdate(startingCluster)
	describing, removing := w.start("PLAINTEXT", frame(describe)), w.start("OUT", frame(remove))
	require.Empty(t, describing, "a new controller's first update has only brokers")
	require.Empty(t, removing)

	w.applyUpdate(startingCluster, topicState(topic, [16]byte{1}, [][]int32{{2, 1}}))
	described := decodeResponse(t, describe.Key(), 4, await(t, describing).response).(*kmsg.DescribeConfigsResponse)
	require.Zero(t, described.Resources[0].ErrorCode)
	removed := decodeResponse(t, remove.Key(), 5, await(t, removing).response).(*kmsg.DeleteTopicsResponse)
	require.Equal(t, kerr.RequestTimedOut.Code, removed.Topics[0].ErrorCode, "a deletion that has begun, without a timeout")
}

func TestANewBrokerWaitsOnlyForTheBrokers(t *testing.T) {
	w := startingBroker(t, time.Hour, false)
	pending, response := w.startMetadataOf("orders")
	require.Empty(t, pending)
	w.applyUpdate(startingCluster)
	require.Len(t, response().Brokers, 2)
}

func TestARestartedBrokerWithoutAControllerSendsClientsElsewhere(t *testing.T) {
	w, deadline := startingBroker(t, 20*time.Millisecond, true), time.Now().Add(time.Hour)
	w.d.topicsDeadline = func() time.Time { return deadline }
	for range 2 { // without the brokers, and with only them
		pending, _ := w.startMetadataOf("orders")
		require.ErrorIs(t, await(t, pending).closed, errOutdated)
		w.applyUpdate(startingCluster)
	}
	deadline = time.Time{}
	_, response := w.startMetadataOf("orders")
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, response().Topics[0].ErrorCode, "the cluster has no topics")
}

func TestANewBrokerWithoutAControllerRespondsAsKafkaAfterTheWait(t *testing.T) {
	_, response := startingBroker(t, 20*time.Millisecond, false).startMetadataOf("orders")
	resp := response()
	require.Empty(t, resp.Brokers)
	require.Equal(t, kerr.UnknownTopicOrPartition.Code, resp.Topics[0].ErrorCode)
}

func TestOnlyAProbeIsToldThatThereAreNoBrokers(t *testing.T) {
	w := startingBroker(t, time.Hour, false)
	onlyBrokers := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{}}
	probe := kmsg.NewRequestFormatter(kmsg.FormatterClientID("2")).AppendRequest(nil, onlyBrokers, 1)[4:]
	require.NotEmpty(t, w.start(w.d.cfg.InterBrokerListener, probe))

	var waiting []<-chan outcome
	for _, req := range []kmsg.Request{onlyBrokers, &kmsg.MetadataRequest{Version: 9}, kmsg.NewPtrDescribeClusterRequest()} {
		pending := w.start("PLAINTEXT", frame(req))
		require.Empty(t, pending)
		waiting = append(waiting, pending)
	}
	w.applyUpdate(startingCluster)
	for _, pending := range waiting {
		require.Contains(t, string(await(t, pending).response), "two")
	}
}
