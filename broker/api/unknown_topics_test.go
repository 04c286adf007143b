package api

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/metadata"
	"barnabas/internal/protocol/apis"
)

func TestOnlyUnknownTopicsAreLimited(t *testing.T) {
	w := newFullWorld(t)
	w.t = t
	topics := slices.Collect(w.d.deps.Metadata.Load().Topics())
	at := slices.IndexFunc(topics, func(t *metadata.Topic) bool { return !t.ID.IsZero() })
	require.GreaterOrEqual(t, at, 0)
	requests := func(n int, name string, id [16]byte) []kmsg.Request {
		return []kmsg.Request{
			&kmsg.MetadataRequest{Version: 4, Topics: slices.Repeat([]kmsg.MetadataRequestTopic{{Topic: &name}}, n)},
			&kmsg.MetadataRequest{Version: 12, Topics: slices.Repeat([]kmsg.MetadataRequestTopic{{TopicID: id}}, n)},
			&kmsg.DeleteTopicsRequest{TopicNames: slices.Repeat([]string{name}, n)},
			&kmsg.ListOffsetsRequest{Topics: slices.Repeat([]kmsg.ListOffsetsRequestTopic{{Topic: name}}, n)},
			&kmsg.AlterConfigsRequest{Resources: slices.Repeat([]kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}}, n)},
		}
	}
	const limit, unknown = apis.MaxUnknownTopics, "no-such-topic"
	unknownID := [16]byte{0xee, 0xee}
	for _, req := range slices.Concat(requests(limit, unknown, unknownID), requests(limit+1, topics[at].Name, topics[at].ID)) {
		assert.NoError(t, w.d.checkUnknownTopics(req, len(frame(req))), "%T", req)
	}
	for _, req := range requests(limit+1, unknown, unknownID) {
		assert.ErrorContains(t, w.handle("PLAINTEXT", frame(req)).closed, "names 100001 topics that do not exist, and the limit is 100000", "%T", req)
	}
	fromController := &kmsg.StopReplicaRequest{Version: 1, Topics: make([]kmsg.StopReplicaRequestTopic, limit+1)}
	assert.NoError(t, w.d.checkUnknownTopics(fromController, len(frame(fromController))))
}
