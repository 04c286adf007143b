package broker

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestOnlyTheDenialOfThisRegistrationsUpdateIsBlamed(t *testing.T) {
	var s startupProgress
	assert.NotErrorIs(t, s.whyNoMetadata(7), kerr.ClusterAuthorizationFailed)
	s.noteDenial("User:client", -1)
	assert.NotErrorIs(t, s.whyNoMetadata(7), kerr.ClusterAuthorizationFailed)
	s.noteDenial("User:kafka", 7)
	assert.ErrorIs(t, s.whyNoMetadata(7), kerr.ClusterAuthorizationFailed)
	assert.ErrorContains(t, s.whyNoMetadata(7), "User:kafka lacks ClusterAction")
	assert.NotErrorIs(t, s.whyNoMetadata(8), kerr.ClusterAuthorizationFailed)
}
