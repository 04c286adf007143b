package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/cluster"
)

func TestADeletedCredentialOfTheBrokersIsReported(t *testing.T) {
	s := &cluster.Snapshot{}
	assert.Empty(t, doctor{s: s}.deletedBrokerLogins())
	s.DeletedBrokerLogins = []cluster.BrokerLogin{{User: "kafka", Mechanism: "SCRAM-SHA-512"}}
	found := doctor{s: s}.deletedBrokerLogins()
	require.Len(t, found, 1)
	assert.Contains(t, found[0].Summary, "as user kafka, whose SCRAM-SHA-512 credential is deleted")
	assert.Contains(t, remedyOf(found[0].Rule), "barnabas user add")
}
