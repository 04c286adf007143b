package damage

// The cleaner runs only while the test waits for it, so that it does not replace a file that is
// about to be damaged.

import (
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const (
	topicLag   = "min.compaction.lag.ms"
	brokerLag  = "log.cleaner.min.compaction.lag.ms"
	noCleaning = "9000000000000"
)

// dropsTombstones has the only broker that cleans each of these topics.
var dropsTombstones = map[string]int32{droppedByPeer: 2, droppedByVictim: victim}

func (s *testCluster) compactAllReplicas(t *testing.T) {
	topics := []string{compacted}
	if s.variant == cleaned {
		s.fetch(t, 1<<20) // so that the ledger has the coordinators' records
		topics = append(topics, internalTopics...)
	}
	for _, topic := range topics {
		s.compact(t, topic, kadm.AlterConfig{Name: topicLag, Value: new("0")}, s.Brokers...)
	}
}

// compactOneReplica lets topics follow a broker config that allows cleaning on only one broker.
func (s *testCluster) compactOneReplica(t *testing.T) {
	for topic, id := range dropsTombstones {
		if s.counts[topic] == 0 {
			continue
		}
		b := s.Brokers[id-1]
		setLag := func(lag string) {
			altered, err := kadm.NewClient(s.clients[id-1]).AlterBrokerConfigs(lane.Patience(t), []kadm.AlterConfig{{Name: brokerLag, Value: &lag}}, id)
			require.NoError(t, err)
			require.NoError(t, altered[0].Err)
		}
		setLag("0")
		s.compact(t, topic, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: topicLag}, b)
		setLag(noCleaning)
		s.awaitConfig(t, b, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strconv.Itoa(int(id))}, brokerLag)
	}
}

// compact changes a topic's config, waits until the brokers have cleaned all its closed segments,
// and stops the cleaning again.
func (s *testCluster) compact(t *testing.T, topic string, allow kadm.AlterConfig, brokers ...*cluster.Broker) {
	alter := func(change kadm.AlterConfig) {
		altered, err := kadm.NewClient(s.clients[1]).AlterTopicConfigs(lane.Patience(t), []kadm.AlterConfig{change}, topic)
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
	}
	alter(allow)
	s.retryUntilDone(t, "waiting for compaction", s.unfailedPartitions(topic), func(ps []*partition) {
		for _, p := range ps {
			p.waiting = nil
		}
		for _, b := range brokers {
			checkpoints := readCheckpoint(b.Dir, cleanerOffsets)
			for _, p := range ps {
				p.cleanedTo = max(p.cleanedTo, checkpoints[p.name()])
				segments, _ := filepath.Glob(filepath.Join(b.Dir, p.name(), "*.log"))
				if len(segments) < 2 || checkpoints[p.name()] < segmentBase(t, segments[len(segments)-1]) {
					p.waiting = errors.New("closed segments are left")
				}
			}
		}
	})
	alter(kadm.AlterConfig{Name: topicLag, Value: new(noCleaning)})
	for _, b := range brokers {
		s.awaitConfig(t, b, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}, topicLag)
		// A follower may have rolled one more segment after it was checked.
		checkpoints := readCheckpoint(b.Dir, cleanerOffsets)
		for _, p := range s.unfailedPartitions(topic) {
			p.cleanedTo = max(p.cleanedTo, checkpoints[p.name()], p.end+1)
		}
	}
}

// awaitConfig waits until a broker has the value noCleaning for a config.
func (s *testCluster) awaitConfig(t *testing.T, b *cluster.Broker, of kmsg.DescribeConfigsRequestResource, name string) {
	of.ConfigNames = []string{name}
	require.Eventually(t, func() bool {
		resp, err := request[*kmsg.DescribeConfigsResponse](s, int32(b.ID), &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{of}})
		return err == nil && len(resp.Resources[0].Configs) == 1 && *resp.Resources[0].Configs[0].Value == noCleaning
	}, *patience, pollInterval, "%s of %s on broker %d", name, of.ResourceName, b.ID)
}

// requireDroppedTombstones checks that one replica has dropped tombstones, and that the others have all.
func (s *testCluster) requireDroppedTombstones(t *testing.T) {
	for _, p := range s.unfailedPartitions(droppedByPeer, droppedByVictim) {
		for _, b := range s.Brokers {
			require.NoError(t, p.checkReplica(t, filepath.Join(b.Dir, p.name())), "%s on broker %d", p.name(), b.ID)
			dropped := slices.ContainsFunc(slices.Collect(maps.Keys(p.records)), func(offset int64) bool {
				return p.records[offset].isTombstone() && !p.seen[offset]
			})
			require.Equal(t, int32(b.ID) == dropsTombstones[p.topic], dropped, "tombstones of %s on broker %d", p.name(), b.ID)
		}
	}
}
