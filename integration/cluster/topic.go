package cluster

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/lane"
)

// CreateTopic creates a topic, with configs of the form NAME=VALUE. It returns when the controller
// has responded. Other brokers may learn of the topic later; see WaitWhole.
func CreateTopic(t testing.TB, client kmsg.Requestor, name string, partitions, replicationFactor int, configs ...string) {
	t.Helper()
	create(t, client, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(partitions), ReplicationFactor: int16(replicationFactor)}, configs)
}

// CreateTopicOn is like CreateTopic, but takes the replicas of each partition.
func CreateTopicOn(t testing.TB, client kmsg.Requestor, name string, assignment [][]int32, configs ...string) {
	t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for partition, replicas := range assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition), Replicas: replicas})
	}
	create(t, client, topic, configs)
}

// Request sends one request with a new client, so that a Cluster is itself a kmsg.Requestor.
func (c *Cluster) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return client.Request(ctx, req)
}

func create(t testing.TB, client kmsg.Requestor, topic kmsg.CreateTopicsRequestTopic, configs []string) {
	t.Helper()
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest() // with a timeout of a minute
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(lane.Patience(t), client)
	require.NoError(t, err, "creating %s", topic.Topic)
	require.Len(t, resp.Topics, 1)
	require.NoError(t, kerr.ErrorForCode(resp.Topics[0].ErrorCode), "creating %s", topic.Topic)
}
