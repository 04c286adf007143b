package field

import (
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
)

var topicNumber atomic.Int64

// newTopic creates a topic for this test only, and waits until each partition accepts records.
func newTopic(t testing.TB, addr string, partitions int32, configs ...string) string {
	t.Helper()
	name := topicName(t)
	createWritableTopic(t, addr, name, partitions, 1, configs...)
	return name
}

func topicName(t testing.TB) string {
	plain := func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '-'
	}
	name := strings.Map(plain, t.Name())
	return name[:min(len(name), 100)] + "-" + strconv.FormatInt(topicNumber.Add(1), 10)
}

// createWritableTopic creates a topic with a hand-built request, and waits until each partition
// accepts records. configs are name, value, name, value.
func createWritableTopic(t testing.TB, addr, name string, partitions int32, factor int16, configs ...string) {
	t.Helper()
	c := dialController(t, addr)
	req := withVersion(5, kmsg.NewPtrCreateTopicsRequest())
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, factor
	for i := 0; i < len(configs); i += 2 {
		config := kmsg.NewCreateTopicsRequestTopicConfig()
		config.Name, config.Value = configs[i], &configs[i+1]
		topic.Configs = append(topic.Configs, config)
	}
	req.Topics = append(req.Topics, topic)
	req.TimeoutMillis = int32(patience.Milliseconds())
	for _, made := range roundTrip[*kmsg.CreateTopicsResponse](c, req).Topics {
		require.NoError(t, kerr.ErrorForCode(made.ErrorCode), "%s", made.Topic)
	}
	awaitLeaders(t, c, name, partitions)
}

// dialController asks the broker at addr for the controller, and connects to the controller.
func dialController(t testing.TB, addr string) *conn {
	t.Helper()
	c := dial(t, addr)
	controller := ""
	cluster.Eventually(t, patience, func() bool {
		known := describe(c)
		for _, b := range known.Brokers {
			if b.NodeID == known.ControllerID {
				controller = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
				return true
			}
		}
		return false
	}, "there is a controller")
	return dial(t, controller)
}

func awaitLeaders(t testing.TB, c *conn, name string, partitions int32) {
	t.Helper()
	cluster.Eventually(t, patience, func() bool {
		led := int32(0)
		for _, topic := range describe(c, name).Topics {
			for _, p := range topic.Partitions {
				if p.ErrorCode == 0 && p.Leader >= 0 {
					led++
				}
			}
		}
		return led == partitions
	}, "every partition of %s has a leader", name)
}

// describe asks for the metadata of topics, at version 4, without creating any.
func describe(c *conn, names ...string) *kmsg.MetadataResponse {
	c.t.Helper()
	req := withVersion(4, kmsg.NewPtrMetadataRequest())
	req.Topics = []kmsg.MetadataRequestTopic{}
	for _, name := range names {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = new(name)
		req.Topics = append(req.Topics, topic)
	}
	return roundTrip[*kmsg.MetadataResponse](c, req)
}

func deleteTopic(t testing.TB, c *conn, name string) int16 {
	t.Helper()
	req := withVersion(4, kmsg.NewPtrDeleteTopicsRequest())
	req.TopicNames = []string{name}
	req.TimeoutMillis = int32(patience.Milliseconds())
	return roundTrip[*kmsg.DeleteTopicsResponse](c, req).Topics[0].ErrorCode
}

func allTopics(c *conn) *kmsg.MetadataResponse {
	c.t.Helper()
	req := withVersion(4, kmsg.NewPtrMetadataRequest())
	req.Topics = nil
	return roundTrip[*kmsg.MetadataResponse](c, req)
}

func assignment(partition int32, replicas ...int32) kmsg.CreateTopicsRequestTopicReplicaAssignment {
	return kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: partition, Replicas: replicas}
}
