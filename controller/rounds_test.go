package controller

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

const manyTopics = 150

// countedHarness has one broker and manyTopics topics, and counts what the controller does.
type countedHarness struct {
	*harness
	zkBatches, zkOps, leaderAndISRs int
	sent                            map[string]int // by topic: its partitions in LeaderAndIsr requests
}

// forEachTopic repeats a command with the name of each topic in place of TOPIC.
func forEachTopic(command string) string {
	commands := make([]string, manyTopics)
	for i := range commands {
		commands[i] = strings.ReplaceAll(command, "TOPIC", fmt.Sprintf("t%03d", i))
	}
	return strings.Join(commands, ";")
}

func withManyTopics(t *testing.T, eachTopic string) *countedHarness {
	s := &countedHarness{harness: newHarness(t), sent: map[string]int{}}
	t.Cleanup(func() { s.core.Stop(s.now) })
	s.runLine("given broker 1;" + forEachTopic(eachTopic) + ";session")
	s.observe = func(e Effect) {
		if batch, isBatch := e.(ZKBatch); isBatch {
			s.zkBatches++
			s.zkOps += len(batch.Ops)
		}
		send, _ := e.(Send)
		if req, ok := send.Request.(*kmsg.LeaderAndISRRequest); ok {
			s.leaderAndISRs++
			for _, topic := range req.TopicStates {
				s.sent[topic.Topic] += len(topic.PartitionStates)
			}
		}
	}
	return s
}

func putMirrored(state mirrorstate.State, minEpoch int32) string {
	znode := mirrorstate.Topic{Version: mirrorstate.TopicVersion, Mirror: "east", State: state, MinEpoch: minEpoch}
	return fmt.Sprintf("put %s %s", mirrorstate.TopicPath("TOPIC"), znode.Encode())
}

// In these tests the first watch has a round of its own, and all others are queued meanwhile.

func TestTheFailoverOfManyTopicsTakesTwoRounds(t *testing.T) {
	s := withManyTopics(t, "topic TOPIC 1;"+putMirrored(mirrorstate.Following, 10))
	s.runLine("together " + forEachTopic(putMirrored(mirrorstate.Promoting, 20)))
	assert.Equal(t, 2, s.leaderAndISRs)
	assert.LessOrEqual(t, s.zkBatches, 8)
	require.Len(t, s.sent, manyTopics)
	for name, topic := range s.core.cluster.topics {
		assert.EqualValues(t, 20, topic.partition(0).leadership.leaderEpoch, name)
	}
}

func TestAnUnreadableMirroredTopicDoesNotHoldUpTheOthers(t *testing.T) {
	s := withManyTopics(t, "topic TOPIC 1;"+putMirrored(mirrorstate.Following, 10))
	s.runLine("deny get " + mirrorstate.TopicPath("t005"))
	s.runLine("together " + forEachTopic(putMirrored(mirrorstate.Promoting, 20)))
	assert.Len(t, s.sent, manyTopics-1)
	assert.Contains(t, s.printed.String(), "t005: zookeeper: not authorised")
}

func TestRemovedZnodesOfManyMirroredTopicsAreNotReadOneByOne(t *testing.T) {
	s := withManyTopics(t, "topic TOPIC 1;"+putMirrored(mirrorstate.Following, 10))
	s.runLine("together " + forEachTopic("delete "+mirrorstate.TopicPath("TOPIC")))
	assert.LessOrEqual(t, s.zkOps, 5)
	assert.Empty(t, s.core.cluster.mirrored)

	s.runLine("together " + forEachTopic(putMirrored(mirrorstate.Following, 20)))
	assert.Len(t, s.core.cluster.mirrored, manyTopics, "znodes that are created again are found")
}

func TestAFailedListingDoesNotHoldUpAFailover(t *testing.T) {
	s := withManyTopics(t, "topic TOPIC 1;"+putMirrored(mirrorstate.Following, 10))
	s.runLine("deny children " + mirrorstate.TopicsRoot)
	s.runLine("together " + forEachTopic(putMirrored(mirrorstate.Promoting, 20)))
	assert.Contains(t, s.printed.String(), "not authorised")
	assert.Len(t, s.sent, manyTopics)
}

func TestNewPartitionsOfManyTopicsTakeTwoRounds(t *testing.T) {
	s := withManyTopics(t, "topic TOPIC 1")
	s.runLine("deny get " + zkstate.TopicPath("t005"))
	s.runLine("together " + forEachTopic("topic TOPIC 1 1"))
	assert.LessOrEqual(t, s.leaderAndISRs, 4, "a round has one request for new partitions, and one for online replicas")
	assert.LessOrEqual(t, s.zkBatches, 16)
	assert.Len(t, s.sent, manyTopics-1, "an unreadable topic does not hold up the others")
}

func TestTheZnodesOfManyDeletedTopicsAreRemovedTogether(t *testing.T) {
	s := withManyTopics(t, "topic TOPIC 1;"+putMirrored(mirrorstate.Following, 10))
	s.runLine("together " + forEachTopic("create "+zkstate.DeleteTopicPath("TOPIC")))
	assert.LessOrEqual(t, s.zkBatches, 50)
	assert.Empty(t, s.core.cluster.topics)
	for _, root := range []string{zkstate.TopicsPath, zkstate.DeleteTopicsPath, mirrorstate.TopicsRoot} {
		assert.Empty(t, s.children(root), root)
	}
}

func TestATopicWhoseZnodesCannotBeRemovedDoesNotHoldUpOtherDeletions(t *testing.T) {
	s := withManyTopics(t, "topic TOPIC 1")
	s.runLine("deny delete " + zkstate.PartitionStatePath("t005", 0))
	s.runLine("together " + forEachTopic("create "+zkstate.DeleteTopicPath("TOPIC")))
	assert.Equal(t, []string{"t005"}, s.children(zkstate.TopicsPath))
}
