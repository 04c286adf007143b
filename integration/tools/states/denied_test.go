package states

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// The tools look up max.message.bytes, which the usual ACLs of a producer do not allow.
func TestProducingNeedsNoDescribeConfigs(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t).scene(t, "orders")
	s.createTopic(s.name, defaultReplicas)
	s.must("barnabas kafka-acls $KAFKA --add --deny-principal User:operator --operation DescribeConfigs --topic $N")
	for _, server := range s.Addrs() {
		s.eventually(func() error {
			return prints("barnabas kafka-acls --list --command-config $CONFIG --bootstrap-server "+server, "DENY")(s, "")
		})
	}
	s.write("lines", strings.Repeat("a record\n", 1000))

	s.must("barnabas produce $N:0 < lines")
	s.must("barnabas kafka-console-producer --bootstrap-server $SERVER --producer.config $CONFIG --topic $N < lines")
	require.Equal(t, "2030", strings.TrimSpace(s.must("barnabas consume $N | wc -l")))
	require.NotContains(t, s.log.String(), "is Denied")

	require.NotZero(t, s.exitCode(s.begin("barnabas config get topic $N")))
	require.Contains(t, s.log.String(), "is Denied", "a denied request would have shown")
}
