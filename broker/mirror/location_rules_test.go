package mirror

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
)

var (
	copiedID = topicref.TopicID{1}
	otherID  = topicref.TopicID{2}
)

func ledBy(broker, epoch int32) *location {
	return &location{topicID: copiedID, leader: partition.Endpoint{ID: broker}, epoch: epoch}
}

func TestFromWhichLeaderAPartitionIsFetched(t *testing.T) {
	for name, c := range map[string]struct {
		found, fetchingAt, stoppedAt *location
		hasNoID                      bool
		want                         placement
	}{
		"the first lookup":              {found: ledBy(1, 7), want: startFetching},
		"a new leader":                  {found: ledBy(2, 9), fetchingAt: ledBy(1, 8), want: startFetching},
		"a new address, the same epoch": {found: ledBy(2, 8), fetchingAt: ledBy(1, 8), want: startFetching},
		"the same leader":               {found: ledBy(1, 8), fetchingAt: ledBy(1, 8), want: keepFetching},
		"stale metadata":                {found: ledBy(2, 7), fetchingAt: ledBy(1, 8), want: keepFetching},
		"stopped at this leader":        {found: ledBy(1, 8), stoppedAt: ledBy(1, 8), want: stayStopped},
		"stopped at an earlier leader":  {found: ledBy(2, 9), stoppedAt: ledBy(1, 8), want: startFetching},
		"just below the copy's epoch":   {found: ledBy(1, 999), want: startFetching},
		"at the copy's epoch":           {found: ledBy(1, 1000), want: awaitHigherEpoch},
		"older than the last batch":     {found: ledBy(1, 6), want: awaitNewerMetadata},
		"another topic id":              {found: &location{topicID: otherID}, fetchingAt: ledBy(1, 8), want: stopAsRecreated},
		"the response has no id":        {found: &location{epoch: 7}, want: startFetching},
		"the copy has no id":            {found: &location{topicID: otherID, epoch: 7}, hasNoID: true, want: startFetching},
	} {
		l := lookup{found: *c.found, sourceID: copiedID.String(), fetchingAt: c.fetchingAt, stoppedAt: c.stoppedAt, ownEpoch: 1000, latestEpoch: 7}
		if c.hasNoID {
			l.sourceID = ""
		}
		assert.Equal(t, c.want, decidePlacement(l), name)
	}
}

func TestWhatMetadataShows(t *testing.T) {
	resp := &kmsg.MetadataResponse{
		ClusterID: new("east"),
		Brokers:   []kmsg.MetadataResponseBroker{{NodeID: 1}},
		Topics: []kmsg.MetadataResponseTopic{
			{Topic: new("orders"), TopicID: copiedID, Partitions: []kmsg.MetadataResponseTopicPartition{
				{Partition: 0, Leader: 1, LeaderEpoch: 7},
				{Partition: 1, Leader: -1},
			}},
			{Topic: new("deleted"), ErrorCode: kerr.UnknownTopicOrPartition.Code},
			{Topic: new("denied"), ErrorCode: kerr.TopicAuthorizationFailed.Code},
		},
	}
	m, err := readMetadata(resp, "east")
	require.NoError(t, err)

	at, err := m.locate(topicref.TopicPartition{Topic: "orders"}, copiedID.String())
	require.NoError(t, err)
	assert.Equal(t, *ledBy(1, 7), at)
	_, err = m.locate(topicref.TopicPartition{Topic: "orders", Partition: 1}, copiedID.String())
	assert.ErrorIs(t, err, errNoLeader)
	at, err = m.locate(topicref.TopicPartition{Topic: "orders", Partition: 5}, otherID.String())
	require.NoError(t, err, "a recreated topic may have fewer partitions")
	assert.Equal(t, location{topicID: copiedID}, at)
	assert.True(t, m.saysAbsent("deleted"))
	assert.False(t, m.saysAbsent("denied"))

	resp.Brokers = nil
	m, _ = readMetadata(resp, "east")
	assert.False(t, m.saysAbsent("deleted"), "a broker that has just started knows no topics")

	_, err = readMetadata(resp, "west")
	assert.EqualError(t, err, `the source's cluster id is "east", and was "west" when the mirror was created`)
	resp.ClusterID = nil
	_, err = readMetadata(resp, "east")
	assert.ErrorContains(t, err, `cluster id is ""`)
}

func TestAMetadataRequestNamesEachTopicOnceAndCreatesNone(t *testing.T) {
	req := metadataRequest([]*replica{
		{tp: topicref.TopicPartition{Topic: "a", Partition: 0}},
		{tp: topicref.TopicPartition{Topic: "a", Partition: 1}},
		{tp: topicref.TopicPartition{Topic: "b", Partition: 0}},
	})
	assert.Equal(t, []kmsg.MetadataRequestTopic{{Topic: new("a")}, {Topic: new("b")}}, req.Topics)
	assert.False(t, req.AllowAutoTopicCreation)
}
