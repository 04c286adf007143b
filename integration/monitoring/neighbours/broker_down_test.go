package neighbours

import (
	"slices"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// One of three brokers is down, and the monitors must report it.
func playBrokerDown(s *scenario) {
	lost := s.Brokers[2]
	lost.Stop(s)
	cluster.Eventually(s, patience, func() bool {
		return s.node("/brokers/ids/3") == "none" && s.knowsBrokerIsDown(3, 1) && s.knowsBrokerIsDown(3, 2)
	}, "the remaining brokers know")

	try := kafkaUtils(s)
	for _, check := range []string{"min_isr", "offline", "replica_unavailability"} {
		out, code := try("kafka-check", "-v", check)
		s.note("kafka-check "+check, sortedMatchingLines(out, "."))
		require.Equal(s, map[string]int{"min_isr": 0, "offline": 0, "replica_unavailability": 2}[check], code, "%s", out)
	}

	lost.Start(s)
	lost.WaitReady(s)
	s.WaitWhole(s.T, orders, 4, 2)
	s.WaitWhole(s.T, payments, 2, 3)
	_, err := s.admin.ElectLeaders(lane.Patience(s), kadm.ElectPreferredReplica, nil)
	require.NoError(s, err)
	s.noteTopicZnodes(orders, 4, 2)
	out, code := try("kafka-check", "-v", "replica_unavailability")
	require.Zero(s, code, "%s", out)
	s.note("kafka-check of the whole cluster", out)
}

// knowsBrokerIsDown reports whether the broker with id asked knows that the broker with id gone is
// down, and that the replicas of "orders" on that broker are out of sync.
func (s *scenario) knowsBrokerIsDown(gone int32, asked int) bool {
	s.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: new(orders)})
	response, err := s.client.Broker(asked).RetriableRequest(lane.Patience(s), req)
	require.NoError(s, err)
	resp := response.(*kmsg.MetadataResponse)
	for _, p := range resp.Topics[0].Partitions {
		if p.Leader == gone || p.Leader < 0 || slices.Contains(p.ISR, gone) {
			return false
		}
	}
	return len(resp.Brokers) == len(s.Brokers)-1
}
