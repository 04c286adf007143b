package native

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/roundtrip"
)

func TestAnExportOfKafkaAppliesToAnEmptyKafka(t *testing.T) {
	lane.Java(t)
	s := newFixture(t, cluster.Kafka("3.9.1"), authorizerConfigs...)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.server))
	require.NoError(t, err)
	defer client.Close()
	c := roundtrip.Cluster{Client: client, Brokers: 1, Run: func(args ...string) string {
		got := run(t, s.server, args...)
		require.Zero(t, got.code, "%s\n%s%s", args, got.stdout, got.stderr)
		return got.stdout
	}}
	for seed := range uint64(3) {
		c.Check(t, seed)
	}
}
