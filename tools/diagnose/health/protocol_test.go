package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/config"
	"barnabas/internal/protocol/apis"
	"barnabas/tools/cluster"
)

func TestAProtocolVersionThatABrokerLacksIsNamedWithTheLowestRelease(t *testing.T) {
	of := func(release string, version config.ProtocolVersion) cluster.Protocol {
		p := cluster.Protocol{Version: &version, APIs: apis.MaxVersions{}}
		kversion.FromString(release).EachMaxKeyVersion(func(key, version int16) { p.APIs[kmsg.Key(key)] = version })
		return p
	}
	s := healthyCluster()
	s.Protocols = map[int32]cluster.Protocol{1: of("3.9", config.V3_9IV0), 2: of("2.8", config.V2_4IV1), 3: of("2.4", config.V2_4IV1)}
	found, _ := diagnoseAt(s, "kafka:9092")
	require.Equal(t, []string{"critical protocol_version_mismatch"}, rules(found))
	assert.Equal(t, []string{"broker 1"}, found[0].Subjects)
	assert.Contains(t, found[0].Advice, "set inter.broker.protocol.version=2.4")

	s.Protocols[1] = of("3.9", config.V2_4IV1)
	found, _ = diagnoseAt(s, "kafka:9092")
	assert.Empty(t, found)
}
