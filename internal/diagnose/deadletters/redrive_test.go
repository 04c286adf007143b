package deadletters

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestADeniedRedriveNamesTheMissingACL(t *testing.T) {
	err := explainDenial(kerr.ClusterAuthorizationFailed, "jobs")
	assert.ErrorContains(t, err, "needs Write on topic jobs")
	assert.ErrorIs(t, err, kerr.ClusterAuthorizationFailed)
	assert.Equal(t, kerr.MessageTooLarge, explainDenial(kerr.MessageTooLarge, "jobs"))
}
