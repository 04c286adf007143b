package health

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

func TestABrokerThatRefusesMetadataFor30SecondsIsCritical(t *testing.T) {
	s := &cluster.Snapshot{Controller: 1, Brokers: []cluster.Broker{{ID: 1}, {ID: 2}, {ID: 3}}}
	examine := func(refusals ...extension.MetadataRefusal) []finding.Finding {
		s.MetadataRefusals = &extension.MetadataRefusals{Brokers: refusals}
		found, _ := Examine(s)
		return found
	}
	assert.Empty(t, examine())
	assert.Empty(t, examine(extension.MetadataRefusal{Broker: 2, Code: kerr.StaleBrokerEpoch.Code, ForMs: 29_999}))

	found := examine(extension.MetadataRefusal{Broker: 1, Code: 9999, ForMs: 30_000},
		extension.MetadataRefusal{Broker: 2, Code: kerr.StaleControllerEpoch.Code, ForMs: 61_500},
		extension.MetadataRefusal{Broker: 3, Code: kerr.ClusterAuthorizationFailed.Code, ForMs: 30_000})
	require.Len(t, found, 3)
	assert.Equal(t, StatusUnhealthy, StatusOf(found))
	assert.Contains(t, found[0].Summary, "(error code 9999)")
	assert.Equal(t, "broker 2 has refused the controller's UpdateMetadata requests for 1m1s (STALE_CONTROLLER_EPOCH), "+
		"so its metadata is frozen; delete the znode /controller to elect a new controller", found[1].Summary)
	assert.Contains(t, found[2].Summary, "allow the brokers' principal ClusterAction on the cluster")
}

func TestAControllerThatCannotReportRefusalsChangesNoStatus(t *testing.T) {
	found, _ := Examine(&cluster.Snapshot{Controller: 1, Brokers: []cluster.Broker{{ID: 1}}, MetadataRefusalsErr: errors.New("it is Apache Kafka")})
	assert.Empty(t, found)
}
