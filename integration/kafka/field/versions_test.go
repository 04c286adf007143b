package field

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// minimalRequest returns a request with only the required fields.
func minimalRequest(t *testing.T, key int16, topic string) kmsg.Request {
	switch req := kmsg.RequestForKey(key).(type) {
	case *kmsg.ProduceRequest:
		return produceRequest(0, topic, 0, 1, batch{records: recordsAt(1, "x")}.encode(t))
	case *kmsg.FetchRequest:
		return fetchRequest(0, topic, 0, 0, 1<<20)
	case *kmsg.MetadataRequest:
		req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
		return req
	case *kmsg.ListOffsetsRequest:
		req.ReplicaID = -1
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: latestTimestamp, CurrentLeaderEpoch: -1, MaxNumOffsets: 1}}}}
		return req
	case *kmsg.OffsetForLeaderEpochRequest:
		req.ReplicaID = -2
		req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1}}}}
		return req
	case *kmsg.DescribeConfigsRequest:
		req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: []string{"retention.ms"}}}
		return req
	case *kmsg.ApiVersionsRequest:
		req.ClientSoftwareName, req.ClientSoftwareVersion = "field", "1"
		return req
	default:
		return req
	}
}

// historyDependentAPIs are APIs whose responses to minimal requests depend on the broker's history.
var historyDependentAPIs = map[string]bool{"InitProducerID": true, "ApiVersions": true, "DescribeCluster": true, "DescribeLogDirs": true, "Metadata": true}

// BR-011: every advertised version is served. Its response has no trailing bytes and matches Apache
// Kafka's. The handlers' own tests compare the details.
func TestEveryAdvertisedVersionIsServed(t *testing.T) {
	responses := map[string]map[string]string{"barnabas": {}, "apache": {}}
	eachBroker(t, func(t *testing.T, addr string) {
		topic := "versions"
		createWritableTopic(t, addr, topic, 1, 1)
		mustProduce(dial(t, addr), topic, 0, batch{records: recordsAt(1, "a")})
		name := t.Name()[strings.LastIndex(t.Name(), "/")+1:]
		for _, api := range roundTrip[*kmsg.ApiVersionsResponse](dial(t, addr), kmsg.NewPtrApiVersionsRequest()).ApiKeys {
			if kmsg.RequestForKey(api.ApiKey) == nil || !standaloneAPIs[api.ApiKey] {
				continue
			}
			if api.ApiKey == 0 {
				api.MinVersion = 3 // Produce v3 is the first version that carries record batches
			}
			for version := api.MinVersion; version <= api.MaxVersion; version++ {
				req := minimalRequest(t, api.ApiKey, topic)
				req.SetVersion(version)
				c := dial(t, addr)
				resp, err := c.readResponse(req, c.send(req))
				what := fmt.Sprintf("%s v%d", kmsg.NameForKey(api.ApiKey), version)
				if assert.NoError(t, err, what) && !historyDependentAPIs[kmsg.NameForKey(api.ApiKey)] {
					responses[name][what] = maskAddressesAndTimes(fmt.Sprintf("%+v", resp))
				}
			}
		}
	})
	require.Greater(t, len(responses["barnabas"]), 50)
	for what, theirs := range responses["apache"] {
		if mine, served := responses["barnabas"][what]; served {
			assert.Equal(t, theirs, mine, what)
		}
	}
}

// standaloneAPIs are the client APIs whose minimal request needs no group or transaction.
var standaloneAPIs = map[int16]bool{0: true, 1: true, 2: true, 3: true, 18: true, 19: true, 20: true, 21: true, 22: true, 23: true, 32: true, 33: true, 35: true, 37: true, 43: true, 44: true, 60: true}

var (
	addresses = regexp.MustCompile(`0x[0-9a-f]+`)
	times     = regexp.MustCompile(`(LogAppendTime):\d{10,}`)
)

// maskAddressesAndTimes masks the addresses and times that differ from run to run.
func maskAddressesAndTimes(text string) string {
	return times.ReplaceAllString(addresses.ReplaceAllString(text, "P"), "$1:T")
}
