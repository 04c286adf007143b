package topic

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/tooltest"
)

func TestDescribeReadsTheConfigsOfOtherTopicsOnlyAfterAFaultOfADisk(t *testing.T) {
	var topics []kmsg.MetadataResponseTopic
	for _, name := range []string{"orders", "other", "probed"} { // the last topic serves to check ZooKeeper
		topics = append(topics, kmsg.MetadataResponseTopic{Topic: &name,
			Partitions: []kmsg.MetadataResponseTopicPartition{{Replicas: []int32{0}, ISR: []int32{0}}}})
	}
	for _, dirError := range []int16{0, kerr.KafkaStorageError.Code} {
		var readsOther atomic.Bool
		server := tooltest.ScriptedBroker(t, func() []kmsg.MetadataResponseTopic { return topics }, func(req kmsg.Request) kmsg.Response {
			switch req := req.(type) {
			case *kmsg.DescribeLogDirsRequest:
				return &kmsg.DescribeLogDirsResponse{Dirs: []kmsg.DescribeLogDirsResponseDir{{Dir: "/a"}, {Dir: "/b", ErrorCode: dirError}}}
			case *kmsg.DescribeConfigsRequest:
				// This broker lists all topics in every response. Only the findings ask for single configs.
				isOther := func(r kmsg.DescribeConfigsRequestResource) bool {
					return r.ResourceName == "other" && len(r.ConfigNames) > 0
				}
				if slices.ContainsFunc(req.Resources, isOther) {
					readsOther.Store(true)
				}
			}
			return nil
		})
		got := program.At(t, server).Run("topic describe orders")
		assert.Equal(t, dirError != 0, readsOther.Load(), got.Text())
	}
}
