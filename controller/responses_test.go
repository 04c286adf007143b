package controller

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/base/topicref"
)

// These tests check the parts of requests and responses that the scripts do not print.

// effectsOf returns the effects of type E that a line of commands has after those of given.
func effectsOf[E Effect](t *testing.T, given, line string) (effects []E) {
	s := newHarness(t)
	defer func() { s.core.Stop(s.now) }()
	s.runLine(given)
	s.observe = func(e Effect) {
		if e, ok := e.(E); ok {
			effects = append(effects, e)
		}
	}
	s.runLine(line)
	require.NotEmpty(t, effects)
	return effects
}

func TestResponsesHaveOneEntryForEachTopic(t *testing.T) {
	const given = "brokers 1 2; topic t 1,2 1,2; topic u 1,2; session"
	const all = " t-0 t-1 u-0 "
	respond := func(line string) kmsg.Response {
		responses := effectsOf[Respond](t, given, line)
		return responses[len(responses)-1].Response
	}
	partitionsByTopic := map[string][]int{}
	for _, topic := range respond("ask elect" + all).(*kmsg.ElectLeadersResponse).Topics {
		partitionsByTopic["elect"] = append(partitionsByTopic["elect"], len(topic.Partitions))
	}
	for _, topic := range respond("ask reassign" + all + "to=2,1").(*kmsg.AlterPartitionAssignmentsResponse).Topics {
		partitionsByTopic["reassign"] = append(partitionsByTopic["reassign"], len(topic.Partitions))
	}
	for _, topic := range respond("broker 3; ask reassign" + all + "to=3; ask list").(*kmsg.ListPartitionReassignmentsResponse).Topics {
		partitionsByTopic["list"] = append(partitionsByTopic["list"], len(topic.Partitions))
	}
	for _, topic := range respond("ask isr" + all + "broker=1 epoch=0 version=0 to=1").(*kmsg.AlterPartitionResponse).Topics {
		partitionsByTopic["isr"] = append(partitionsByTopic["isr"], len(topic.Partitions))
	}
	assert.Equal(t, map[string][]int{"elect": {2, 1}, "reassign": {2, 1}, "list": {2, 1}, "isr": {2, 1}}, partitionsByTopic)
}

func TestAlterPartitionResponsesHaveTopicIDsFromVersion2(t *testing.T) {
	idIn := func(version string) string {
		responses := effectsOf[Respond](t, "broker 1; topic t 1; session", "ask isr t-0 broker=1 epoch=0 version=0 to=1 api="+version)
		return topicref.TopicID(responses[0].Response.(*kmsg.AlterPartitionResponse).Topics[0].TopidID).String()
	}
	assert.Equal(t, "AAAAAAAAAAAAAAAAAAAAAA", idIn("1"))
	assert.Equal(t, firstTopicID, idIn("2"))
}

func TestLeaderAndISRHasTheAddressOfEachLiveLeaderOnce(t *testing.T) {
	var leaders []kmsg.LeaderAndISRRequestLiveLeader
	for _, e := range effectsOf[Send](t, "brokers 1 2 3; topic t 2,4 1,4 2,4 3,4; session; lost 3", "broker 4") {
		if req, ok := e.Request.(*kmsg.LeaderAndISRRequest); ok {
			leaders = append(leaders, req.LiveLeaders...)
		}
	}
	assert.Equal(t, []kmsg.LeaderAndISRRequestLiveLeader{{BrokerID: 1, Host: "b", Port: 9091}, {BrokerID: 2, Host: "b", Port: 9092}}, leaders)
}

func TestMetadataHasNoTopicWithoutPartitions(t *testing.T) {
	for _, e := range effectsOf[Send](t, "brokers 1 2; deny create /brokers/topics/t/partitions/0/state; topic t 2; session", "lost 2") {
		assert.Empty(t, e.Request.(*kmsg.UpdateMetadataRequest).TopicStates)
	}
}

func TestElectionsAreSummedUpAndEachIsLoggedOnlyForDebugging(t *testing.T) {
	for _, debugging := range []bool{false, true} {
		s := newHarness(t)
		s.runLine("given brokers 1 2; topic t" + strings.Repeat(" 2,1", 11) + "; session")
		s.log = LogDebug
		s.core.wantsDebug = func() bool { return debugging }
		s.runLine("lost 2")
		assert.Contains(t, s.printed.String(), "t-9 (leader 1, was 2; ISR 1), and 1 more\n")
		assert.Equal(t, debugging, strings.Contains(s.printed.String(), "Partition t-10 changed from Offline to Online"))
		s.core.Stop(s.now)
	}
}

func TestAnElectionThatFindsNothingToChangeForAFaultIsNoFailure(t *testing.T) {
	c := NewCore(CoreConfig{})
	c.cluster = newCluster(1)
	outcomes := map[topicref.TopicPartition]error{{Topic: "t", Partition: 0}: errNoLeader}
	for _, s := range []strategy{forFenced, forDamaged, forUnansweredLeader} {
		c.reportFailedElections(outcomes, s)
	}
	assert.Empty(t, c.out)
	c.reportFailedElections(outcomes, forPreferred)
	assert.Len(t, c.out, 1)
}

func TestAnInvalidStateChangeIsLoggedAndSkipped(t *testing.T) {
	s := newHarness(t)
	defer s.core.Stop(s.now)
	p := s.partitionAfter("broker 1; topic t 1; session")
	known, unknown := topicref.TopicPartition{Topic: "t", Partition: 0}, topicref.TopicPartition{Topic: "unknown", Partition: 0}
	s.core.setPartitionStates([]topicref.TopicPartition{known, unknown}, nonExistentPartition)
	require.NoError(t, s.core.transitionReplicas([]replica{{known, 1}, {unknown, 1}}, deletionStarted))
	s.core.transitionReplica(replica{known, 1}, newReplica)
	assert.Equal(t, onlinePartition, p.state)
	assert.Equal(t, onlineReplica, p.replicas[1])
	var lines []string
	for _, e := range s.core.out {
		lines = append(lines, e.(Log).Message)
	}
	assert.Equal(t, []string{
		"Invalid state change of partition t-0 from Online to NonExistent",
		"Cannot change unknown partition unknown-0 to state NonExistent",
		"Invalid state change of replica 1 of partition t-0 from Online to DeletionStarted",
		"Cannot change replica 1 of unknown partition unknown-0 to state DeletionStarted",
		"Replica 1 of partition t-0 is the leader and cannot change to state New",
	}, lines)
}
