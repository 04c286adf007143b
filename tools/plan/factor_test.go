package plan

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMoreReplicasGoToOtherRacksThenToTheLeastLoaded(t *testing.T) {
	brokers := []Broker{{ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}, {ID: 3, Rack: "b"}, {ID: 4, Rack: "b"}}
	p0, p1 := Partition{Topic: "t", ID: 0}, Partition{Topic: "t", ID: 1}
	placed := []Placed{{Partition: p1, Replicas: []int32{3}}, {Partition: p0, Replicas: []int32{1}}}
	unlisted := map[int32]int{2: 7, 3: 5, 4: 5}
	got, err := Cluster{Partitions: placed, Brokers: brokers, Unlisted: unlisted}.Factor(2)
	require.NoError(t, err)
	assert.Equal(t, Assignment{p0: {1, 4}, p1: {3, 2}}, got, "the topic is spread over all brokers")
	assert.Equal(t, map[int32]int{2: 7, 3: 5, 4: 5}, unlisted)
	unlisted[3]++ // p1 is not listed below
	got, err = Cluster{Partitions: placed[1:], Brokers: brokers, Unlisted: unlisted}.Factor(3)
	require.NoError(t, err)
	assert.Equal(t, Assignment{p0: {1, 3, 4}}, got, "both racks have one, so that the load decides")
}

func TestFewerReplicasKeepTheLeader(t *testing.T) {
	p := Partition{Topic: "t", ID: 0}
	got, err := Cluster{Partitions: []Placed{{Partition: p, Replicas: []int32{3, 1, 2}}}, Brokers: []Broker{{ID: 1}, {ID: 2}, {ID: 3}}}.Factor(2)
	require.NoError(t, err)
	assert.Equal(t, Assignment{p: {3, 1}}, got)
}

func TestReplicationFactorCannotExceedTheBrokerCount(t *testing.T) {
	p := Partition{Topic: "t", ID: 0}
	_, err := Cluster{Partitions: []Placed{{Partition: p, Replicas: []int32{1}}}, Brokers: []Broker{{ID: 1}, {ID: 2}}}.Factor(3)
	var few *TooFewBrokersError
	assert.ErrorAs(t, err, &few)
	_, err = Cluster{Partitions: []Placed{{Partition: p, Replicas: []int32{1}}}, Brokers: []Broker{{ID: 1}}}.Factor(0)
	assert.Error(t, err)
}
