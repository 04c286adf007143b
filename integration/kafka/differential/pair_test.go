package differential

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
)

// sharedConfigs apply to both brokers. No timer fires during a test.
var sharedConfigs = map[string]string{
	"auto.create.topics.enable": "true", "num.partitions": "2", "group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "2", "transaction.state.log.num.partitions": "2",
	"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1", "authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
	"zookeeper.session.timeout.ms": "20000", "log.retention.ms": "-1", "auto.leader.rebalance.enable": "false", "log.cleaner.enable": "false",
}

// settleTimeout is how long responses may differ while the brokers finish background work.
const settleTimeout = 15 * time.Second

// pair is the Kafka broker and the Barnabas broker. Both get the same requests in the same order.
type pair struct {
	t              *testing.T
	kafka          *side
	ours           *side
	recentRequests []string       // for failure messages
	compared       map[string]int // number of compared requests, by API and version
	found          []string
}

func startPair(t *testing.T) *pair {
	t.Helper()
	p := &pair{t: t, compared: map[string]int{}}
	p.kafka = startSide(t, "Kafka", cluster.Kafka("3.9.1"), nil)
	p.ours = startSide(t, "Barnabas", cluster.Barnabas, nil)
	for _, s := range []*side{p.kafka, p.ours} {
		s.makeInternalTopics(t)
	}
	return p
}

// makeInternalTopics waits until the group and transaction coordinators are ready.
func (s *side) makeInternalTopics(t *testing.T) {
	t.Helper()
	cluster.Eventually(t, patience, func() bool {
		group := kmsg.NewPtrDescribeGroupsRequest()
		group.Groups = []string{"any"}
		find := kmsg.NewPtrFindCoordinatorRequest()
		find.Version, find.CoordinatorKey = 1, "any" // version 1 added the coordinator type
		do[*kmsg.FindCoordinatorResponse](t, s, find)
		find.CoordinatorType = 1
		do[*kmsg.FindCoordinatorResponse](t, s, find)
		begin := kmsg.NewPtrInitProducerIDRequest()
		begin.TransactionalID, begin.TransactionTimeoutMillis = new("any"), 1000
		return do[*kmsg.DescribeGroupsResponse](t, s, group).Groups[0].ErrorCode == 0 && do[*kmsg.InitProducerIDResponse](t, s, begin).ErrorCode == 0
	}, s.name+" has no coordinators")
}

// sendToBoth sends a request to both brokers concurrently.
func (p *pair) sendToBoth(req kmsg.Request) (kafka, ours reply) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		kafka = p.kafka.send(req)
	}()
	ours = p.ours.send(req)
	<-done
	return kafka, ours
}

// sendAndCompare sends a request to both brokers and records where the responses differ.
func (p *pair) sendAndCompare(req kmsg.Request) {
	sent, err := clone(req) // drops the fields that this version lacks
	require.NoError(p.t, err)
	what := fmt.Sprintf("%s v%d %s", kmsg.NameForKey(req.Key()), req.GetVersion(), formatOneLine(sent))
	p.recentRequests = append(p.recentRequests, what)
	p.compared[fmt.Sprintf("%s v%d", kmsg.NameForKey(req.Key()), req.GetVersion())]++
	kafka, ours := p.sendToBoth(req)
	found := p.compare(kafka, ours)
	for until := time.Now().Add(settleTimeout); len(found) > 0 && onlyReads(req) && time.Now().Before(until); found = p.compare(kafka, ours) {
		time.Sleep(50 * time.Millisecond) // polling interval
		kafka, ours = p.sendToBoth(req)
	}
	if len(found) > 0 {
		p.found = append(p.found, what+"\n    "+strings.Join(found, "\n    "))
	}
	p.awaitBackgroundWork(req)
}

func (p *pair) compare(kafka, ours reply) []string {
	switch {
	case kafka.broken != nil:
		p.ours.disconnect()
		return []string{"Kafka: " + kafka.broken.Error()}
	case ours.broken != nil:
		return []string{"Barnabas: " + ours.broken.Error()}
	case kafka.closed != ours.closed:
		return []string{fmt.Sprintf("closed the connection: Kafka %t, Barnabas %t", kafka.closed, ours.closed)}
	case kafka.resp == nil || ours.resp == nil:
		return nil
	}
	if described, ok := kafka.resp.(*kmsg.DescribeConfigsResponse); ok {
		expectNewLockLimit(described)
	}
	cluster.ExpectTombstoneDefault(kafka.resp)
	return differences("", p.kafka.normalize(kafka.resp), p.ours.normalize(ours.resp))
}

// expectNewLockLimit replaces a default of Kafka 3.9.1, which has no share groups, with Kafka 4.4's.
func expectNewLockLimit(resp *kmsg.DescribeConfigsResponse) {
	for _, r := range resp.Resources {
		for i, c := range r.Configs {
			if c.Name == "group.share.partition.max.record.locks" {
				r.Configs[i].Value = new("2000")
				for j := range c.ConfigSynonyms {
					c.ConfigSynonyms[j].Value = new("2000")
				}
			}
		}
	}
}

// onlyReads reports whether a request changes nothing. Such a request can be repeated until both
// brokers have finished their background work.
func onlyReads(req kmsg.Request) bool {
	switch r := req.(type) {
	case *kmsg.MetadataRequest:
		return r.Version >= 4 && !r.AllowAutoTopicCreation
	case *kmsg.FetchRequest:
		return r.SessionEpoch == -1 || r.Version < 7
	}
	return slices.Contains([]kmsg.Key{kmsg.ListOffsets, kmsg.OffsetFetch, kmsg.FindCoordinator, kmsg.DescribeGroups, kmsg.ListGroups, kmsg.ApiVersions, kmsg.OffsetForLeaderEpoch, kmsg.DescribeACLs, kmsg.DescribeConfigs,
		kmsg.DescribeLogDirs, kmsg.ListPartitionReassignments, kmsg.DescribeClientQuotas, kmsg.DescribeUserSCRAMCredentials, kmsg.DescribeCluster, kmsg.DescribeProducers, kmsg.DescribeTransactions, kmsg.ListTransactions}, kmsg.Key(req.Key()))
}

// awaitBackgroundWork waits until both brokers have finished the background work that a request
// started.
func (p *pair) awaitBackgroundWork(req kmsg.Request) {
	p.t.Helper()
	if _, moves := req.(*kmsg.AlterPartitionAssignmentsRequest); moves {
		defer p.awaitLeaderEpochs()
	}
	what := p.recentRequests[len(p.recentRequests)-1]
	for _, s := range []*side{p.kafka, p.ours} {
		switch req.(type) {
		case *kmsg.MetadataRequest, *kmsg.CreateTopicsRequest, *kmsg.DeleteTopicsRequest, *kmsg.CreatePartitionsRequest:
			cluster.Eventually(p.t, patience, func() bool { return s.topicsAreSettled(p.t) }, s.name+" does not come to rest after "+what)
		case *kmsg.AlterPartitionAssignmentsRequest:
			cluster.Eventually(p.t, patience, func() bool {
				return len(do[*kmsg.ListPartitionReassignmentsResponse](p.t, s, kmsg.NewPtrListPartitionReassignmentsRequest()).Topics) == 0
			}, s.name+" is not done with "+what)
		case *kmsg.InitProducerIDRequest, *kmsg.EndTxnRequest:
			cluster.Eventually(p.t, patience, func() bool {
				list := kmsg.NewPtrListTransactionsRequest()
				list.StateFilters = []string{"PrepareCommit", "PrepareAbort", "PrepareEpochFence"}
				return len(do[*kmsg.ListTransactionsResponse](p.t, s, list).TransactionStates) == 0
			}, s.name+" is not done with "+what)
		}
	}
}

// awaitLeaderEpochs waits until both brokers report the same leader epochs. The last epoch change
// of a reassignment arrives after the reassignment is no longer listed. A transaction marker
// written before then would store a different epoch on each broker for good.
//
// A timeout is not an error here: a later Metadata request reports the difference.
func (p *pair) awaitLeaderEpochs() {
	p.t.Helper()
	for until := time.Now().Add(settleTimeout); p.kafka.leaderEpochs(p.t) != p.ours.leaderEpochs(p.t) && time.Now().Before(until); {
		time.Sleep(5 * time.Millisecond) // polling interval
	}
}

// leaderEpochs returns the leader epochs of all partitions as one string.
func (s *side) leaderEpochs(t *testing.T) string {
	t.Helper()
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 12, nil
	epochs := map[string]int32{}
	for _, topic := range do[*kmsg.MetadataResponse](t, s, req).Topics {
		for _, p := range topic.Partitions {
			epochs[fmt.Sprintf("%s-%d", *topic.Topic, p.Partition)] = p.LeaderEpoch
		}
	}
	return formatOneLine(epochs)
}

// topicsAreSettled tells whether a broker knows of the topics that ZooKeeper has, all of their
// partitions have leaders, and none waits to be deleted.
func (s *side) topicsAreSettled(t *testing.T) bool {
	t.Helper()
	results, err := s.zkClient.Do(lane.Patience(t), []zkstate.Op{zkstate.Children(zkstate.DeleteTopicsPath), zkstate.Children("/brokers/topics")})
	require.NoError(t, err)
	require.NoError(t, results[0].Err)
	require.NoError(t, results[1].Err)
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 12, nil
	known := do[*kmsg.MetadataResponse](t, s, req).Topics
	if len(results[0].Children) > 0 || len(known) != len(results[1].Children) {
		return false
	}
	for _, topic := range known {
		if topic.ErrorCode != 0 || topic.Topic == nil || !slices.Contains(results[1].Children, *topic.Topic) || len(topic.Partitions) == 0 {
			return false
		}
		for _, partition := range topic.Partitions {
			if partition.ErrorCode != 0 || partition.Leader < 0 {
				return false
			}
		}
	}
	return true
}
