package api

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"regexp"
	"sort"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/internal/protocol/apis"
)

// liveDifferences lists the responses of a complete broker that differ from Kafka's, each with the
// reason.
var liveDifferences = map[string]string{
	"19_create_topics/empty replicas": "the partition is refused, where Kafka creates one that never gets a leader",

	"45_alter_partition_reassignments/unknown broker":   "the error message is worded differently",
	"45_alter_partition_reassignments/a replica twice":  "the error message is worded differently",
	"45_alter_partition_reassignments/negative replica": "the error message is worded differently",
}

// runSpecificConfigs lists the configs that differ between runs, because they name a port or a
// directory.
var runSpecificConfigs = map[string]bool{"listeners": true, "log.dirs": true, "zookeeper.connect": true}

// oldLockLimit matches a default of Kafka 3.9.1, which has no share groups. Ours is that of Kafka 4.4.
var oldLockLimit = regexp.MustCompile(`("group\.share\.partition\.max\.record\.locks",\s+"Value": )"200"`)

// compareLive compares a live cluster's responses with the goldens. Topic ids, the cluster id and
// addresses are normalized.
func compareLive(t *testing.T, r *recorder) {
	recorded := readCluster(t)
	for _, file := range goldenFiles {
		want := map[string]exchange{}
		for _, e := range readGolden(t, file) {
			want[e.name+" @"+e.listener] = e
		}
		t.Run(file, func(t *testing.T) {
			for _, e := range r.files[file] {
				t.Run(e.name+" @"+e.listener, func(t *testing.T) {
					name := e.name[:strings.LastIndex(e.name, " v")]
					if why := cmp.Or(deliberateDifferences[name], liveDifferences[file+"/"+name]); why != "" {
						t.Skip(why)
					}
					recordedText := recorded.clusterIndependentText(t, want[e.name+" @"+e.listener], expectOwnDefaults(name))
					recordedText = oldLockLimit.ReplaceAllString(recordedText, `$1"2000"`)
					require.Equal(t, recordedText, r.cluster.clusterIndependentText(t, e, func(kmsg.Response) {}))
				})
			}
		})
	}
}

// expectOwnDefaults returns the function that gives Kafka's response to a case the defaults of Barnabas.
func expectOwnDefaults(name string) func(kmsg.Response) {
	return func(resp kmsg.Response) {
		cluster.ExpectTombstoneDefault(resp)
		if created, ok := resp.(*kmsg.CreateTopicsResponse); ok && name == "defaults, validate" && created.Version >= 5 {
			created.Topics[0].ReplicationFactor = 2 // one replica on each broker
		}
	}
}

// clusterIndependentText returns a response as text without cluster-specific values, after adjust has changed it.
func (c recordedCluster) clusterIndependentText(t *testing.T, e exchange, adjust func(kmsg.Response)) string {
	if len(e.response) == 0 {
		return "closed"
	}
	key, version := int16(binary.BigEndian.Uint16(e.request)), int16(binary.BigEndian.Uint16(e.request[2:]))
	if api := apis.Lookup(key); api != nil && apis.Default.Has(api.Needs) && !api.Serves(apis.Default, version) {
		version = 0
	}
	resp := decodeResponse(t, key, version, e.response)
	adjust(resp)
	c.normalizeIDs(resp)
	text := normalizedText(resp)
	for listener, addr := range c.listeners {
		_, port, _ := strings.Cut(addr, ":")
		text = strings.ReplaceAll(text, port, "port of "+listener)
	}
	return strings.ReplaceAll(text, c.clusterID, "cluster")
}

// normalizeIDs replaces topic ids with numbers in topic name order, and session ids with 1.
func (c recordedCluster) normalizeIDs(resp kmsg.Response) {
	var names []string
	for name := range c.topicIDs {
		names = append(names, name)
	}
	sort.Strings(names)
	neutral := func(id *[16]byte) {
		for i, name := range names {
			if c.topicIDs[name] == *id {
				*id = [16]byte{0xff, byte(i)}
				return
			}
		}
		// Mask an id that the broker generated. Ids that test cases invent end in 13 zero bytes,
		// and are kept.
		if hex.EncodeToString(id[3:]) != strings.Repeat("00", 13) {
			*id = [16]byte{0xfe}
		}
	}
	switch r := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		r.FinalizedFeaturesEpoch = 0
	case *kmsg.DescribeConfigsResponse:
		for i := range r.Resources {
			for j := range r.Resources[i].Configs {
				c := &r.Resources[i].Configs[j]
				if c.Documentation != nil {
					c.Documentation = new("in other words")
				}
				if runSpecificConfigs[c.Name] {
					c.Value, c.Source, c.ConfigSynonyms = nil, 0, nil
				}
			}
		}
	case *kmsg.MetadataResponse:
		for i := range r.Topics {
			neutral(&r.Topics[i].TopicID)
		}
	case *kmsg.FetchResponse:
		r.SessionID = min(r.SessionID, 1)
		for i := range r.Topics {
			neutral(&r.Topics[i].TopicID)
		}
	case *kmsg.CreateTopicsResponse:
		for i := range r.Topics {
			neutral(&r.Topics[i].TopicID)
		}
	case *kmsg.DeleteTopicsResponse:
		for i := range r.Topics {
			neutral(&r.Topics[i].TopicID)
		}
	case *kmsg.LeaderAndISRResponse:
		for i := range r.Topics {
			neutral(&r.Topics[i].TopicID)
		}
	}
}
