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
	load := map[int32]int{1: 1, 2: 7, 3: 6, 4: 5}
	got, err := WithFactor(placed, brokers, load, 2)
	require.NoError(t, err)
	assert.Equal(t, Assignment{p0: {1, 4}, p1: {3, 2}}, got, "the topic is spread over all brokers")
	assert.Equal(t, map[int32]int{1: 1, 2: 7, 3: 6, 4: 5}, load)
	got, err = WithFactor(placed[1:], brokers, load, 3)
	require.NoError(t, err)
	assert.Equal(t, Assignment{p0: {1, 3, 4}}, got, "both racks have one, so that the load decides")
}

func TestFewerReplicasKeepTheLeader(t *testing.T) {
	p := Partition{Topic: "t", ID: 0}
	got, err := WithFactor([]Placed{{Partition: p, Replicas: []int32{3, 1, 2}}}, []Broker{{ID: 1}, {ID: 2}, {ID: 3}}, nil, 2)
	require.NoError(t, err)
	assert.Equal(t, Assignment{p: {3, 1}}, got)
}

func TestReplicationFactorCannotExceedTheBrokerCount(t *testing.T) {
	p := Partition{Topic: "t", ID: 0}
	_, err := WithFactor([]Placed{{Partition: p, Replicas: []int32{1}}}, []Broker{{ID: 1}, {ID: 2}}, nil, 3)
	var few *TooFewBrokersError
	assert.ErrorAs(t, err, &few)
	_, err = WithFactor([]Placed{{Partition: p, Replicas: []int32{1}}}, []Broker{{ID: 1}}, nil, 0)
	assert.Error(t, err)
}
