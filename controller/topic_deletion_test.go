package controller

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestADeletionEndsOnlyAfterEachBrokerKnowsItForAllPartitions(t *testing.T) {
	s := newHarness(t)
	defer s.core.Stop(s.now)
	s.partitionAfter("broker 1; broker 3; topic t 1 1; session; silent 3; create /admin/delete_topics/t")
	// The response to an earlier request, about the state of one partition.
	earlier := s.held[0]
	req := *earlier.Request.(*kmsg.UpdateMetadataRequest)
	req.TopicStates = slices.Clone(req.TopicStates)
	req.TopicStates[0].PartitionStates = req.TopicStates[0].PartitionStates[:1]
	earlier.Request = &req
	s.step(s.responseEvent(earlier))
	require.Contains(t, s.core.cluster.topics, "t")
	require.Nil(t, s.partitionAfter("respond 3"))
}

func TestALateStorageErrorDoesNotStopADeletion(t *testing.T) {
	s := newHarness(t)
	defer s.core.Stop(s.now)
	require.NotNil(t, s.partitionAfter(`broker 1; broker 2; session; silent 2; topic t 1,2; create /admin/delete_topics/t
		faulty 2 t-0 56; respond 2; faulty 2 t-0 0`))
	require.Nil(t, s.partitionAfter("silent 2 no"), s.printed.String())
}
