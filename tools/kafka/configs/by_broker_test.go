package configs

import (
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/tooltest"
)

func TestTopicsAreDescribedTogetherUpToTheFirstRefusal(t *testing.T) {
	var topics []kmsg.MetadataResponseTopic
	for i := range 700 {
		topics = append(topics, kmsg.MetadataResponseTopic{Topic: new(fmt.Sprintf("t%03d", i))})
	}
	var requests atomic.Int32
	server := tooltest.ScriptedBroker(t, func() []kmsg.MetadataResponseTopic { return topics }, func(req kmsg.Request) kmsg.Response {
		describe, ok := req.(*kmsg.DescribeConfigsRequest)
		if !ok {
			return nil
		}
		requests.Add(1)
		resp := &kmsg.DescribeConfigsResponse{}
		for _, r := range describe.Resources {
			row := kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName,
				Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: "of", Value: &r.ResourceName, Source: kmsg.ConfigSourceDynamicTopicConfig}}}
			if r.ResourceName == "t600" {
				row.ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
			resp.Resources = append([]kmsg.DescribeConfigsResponseResource{row}, resp.Resources...) // Kafka keeps no order
		}
		return resp
	})
	got := runConfigs("--bootstrap-server", server, "--describe", "--entity-type", "topics")
	assert.Equal(t, 1, got.Code)
	assert.EqualValues(t, 2, requests.Load())
	assert.Equal(t, 601, strings.Count(got.Stdout, "Dynamic configs"))
	assert.Contains(t, got.Stdout, "for topic t599 are:\n  of=t599 sensitive=false synonyms={}\nDynamic configs for topic t600 are:\n")

	var writes writeCount
	Run([]string{"--bootstrap-server", server, "--describe", "--entity-type", "topics"}, nil, &writes, io.Discard)
	assert.EqualValues(t, 2, writes, "one for each request")
}

type writeCount int

func (w *writeCount) Write(p []byte) (int, error) {
	*w++
	return len(p), nil
}
