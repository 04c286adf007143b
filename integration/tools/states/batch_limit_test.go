package states

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/app/faults"
	"barnabas/integration/lane"
)

// The usual ACLs of a producer do not allow it to read max.message.bytes.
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

	s.must("barnabas kafka-configs --zookeeper $ZK --alter --topic $N --add-config max.message.bytes=1000")
	s.write("noise", noise(1000))
	s.write("long", strings.ReplaceAll(noise(100), "\n", ""))
	s.eventually(func() error { return prints("barnabas produce $N:0 < long", "MESSAGE_TOO_LARGE")(s, "") })
	require.Contains(t, s.must("barnabas produce $N:0 < noise"), "1000 records")
	s.must("barnabas consume $N:0 | tail -n 1000 | grep -oE '[A-Z2-7]{26}' | cmp - noise")
	require.NotContains(t, s.must("barnabas kafka-console-producer --bootstrap-server $SERVER --producer.config $CONFIG --topic $N < noise 2>&1"), "ERROR")
	require.NotContains(t, s.log.String(), "is Denied")

	require.NotZero(t, s.exitCode(s.begin("barnabas config get topic $N")))
	require.Contains(t, s.log.String(), "is Denied", "a denied request would have shown")
}

func noise(lines int) string {
	var text strings.Builder
	for range lines {
		text.WriteString(rand.Text() + "\n")
	}
	return text.String()
}

// On Kafka's brokers, DescribeConfigs holds a request handler while ZooKeeper is away.
func TestProducingReadsNoTopicConfig(t *testing.T) {
	lane.Long(t)
	t.Parallel()
	s := newSite(t).scene(t, "orders")
	s.createTopic(s.name, defaultReplicas, "max.message.bytes=20000")
	s.write("noise", noise(5000))
	hang, err := s.Faults().Add(faults.Rule{API: "DescribeConfigs", Delay: patience})
	require.NoError(t, err)
	defer s.Faults().Clear()

	require.Contains(t, s.must("barnabas produce $N:0 < noise"), "5000 records")
	require.Zero(t, hang.Hits())
}
