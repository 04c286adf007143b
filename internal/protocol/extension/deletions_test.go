package extension

import (
	"io"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAPendingDeletionNamesItsObstacleAndRemedy(t *testing.T) {
	const marked = "topic t is marked for deletion"
	for want, d := range map[string]PendingDeletion{
		"": {},
		", and the deletion waits for a reassignment": {Reassigning: true},
		", and the deletion waits for a reassignment and for broker 3, which is down. " +
			"To complete it, start broker 3, or an empty broker with broker.id=3": {Reassigning: true, Down: []int32{3}},
		", and the deletion waits for brokers 3, 1001, which are down. To complete it, start broker 3, or an empty broker with broker.id=3; " +
			"start broker 1001, or an empty broker with broker.id=1001 and broker.id.generation.enable=false": {Down: []int32{3, 1001}},
		", and the deletion waits for broker 2, where a replica is offline or could not be deleted. " +
			"To complete it, check the log directories and the log of broker 2, and repair or replace a failed disk": {Failing: []int32{2}},
	} {
		d.Topic = "t"
		assert.Equal(t, marked+want, d.String())
	}
}

func TestOnlyADeletionThatWaitsForABrokerExplainsAMissingTopic(t *testing.T) {
	var unknown *Deletions
	known := &Deletions{Pending: []PendingDeletion{{Topic: "running"}, {Topic: "waiting", Down: []int32{3}}}}
	for _, d := range []*PendingDeletion{unknown.Of("waiting"), known.Of("other"), known.Of("running")} {
		assert.Equal(t, io.EOF, d.Explain(io.EOF))
	}
	err := known.Of("waiting").Explain(io.EOF)
	assert.ErrorIs(t, err, io.EOF)
	assert.ErrorContains(t, err, "waits for broker 3")
}
