package cluster

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestANewTopicGetsUpToThreeReplicasAndAMinimumThatItCanMeet(t *testing.T) {
	for name, c := range map[string]struct {
		cluster         replicationDefaults
		shown, asked    int16
		getsUsualMinISR bool
	}{
		"one broker":                 {replicationDefaults{1, 1, true}, -1, -1, false},
		"two brokers":                {replicationDefaults{2, 2, true}, 2, -1, false},
		"five brokers":               {replicationDefaults{5, 3, true}, 3, -1, true},
		"one of three restarts":      {replicationDefaults{2, 3, true}, 3, -1, true},
		"two of three restart":       {replicationDefaults{1, 3, true}, 3, -1, false},
		"the brokers have a minimum": {replicationDefaults{3, 3, false}, 3, -1, false},
		"Kafka with one broker":      {replicationDefaults{1, 0, true}, -1, -1, false},
		"Kafka with two brokers":     {replicationDefaults{2, 0, true}, 2, 2, false},
		"Kafka with five brokers":    {replicationDefaults{5, 0, true}, 3, 3, true},
	} {
		spec := c.cluster.apply(TopicSpec{ReplicationFactor: -1})
		assert.Equal(t, c.shown, spec.ReplicationFactor, name)
		assert.Equal(t, c.asked, spec.requested().ReplicationFactor, name)
		assert.Equal(t, c.getsUsualMinISR, spec.AddedMinISR, name)
		assert.Equal(t, c.getsUsualMinISR, len(spec.Settings) == 1 && spec.Settings[0] == UsualMinISR, name)
	}
	own := []Setting{{Name: "min.insync.replicas", Value: "1"}}
	assert.Equal(t, own, replicationDefaults{3, 3, true}.apply(TopicSpec{Settings: own}).Settings)
}
