package clients

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestAConfigWithoutEffectGetsOneWarning(t *testing.T) {
	for name, value := range map[string]string{"interceptor.classes": "a.B", "partitioner.class": "a.B", "send.buffer.bytes": "1",
		"max.block.ms": "soon", "retry.backoff.ms": "-", "transactional.id": "x", "max.in.flight.requests.per.connection": "2"} {
		c, err := readProducerConfig(map[string]string{name: value}, producerUse{idempotent: true})
		require.NoError(t, err)
		require.Len(t, c.warnings, 1, name)
		assert.Contains(t, c.warnings[0], "'"+name+"' is ignored: ")
	}
	c, err := readProducerConfig(map[string]string{"send.buffer.bytes": "-1", "max.block.ms": "9223372036854775807", "acks": "1"}, producerUse{})
	require.NoError(t, err)
	assert.Empty(t, c.warnings)
	assert.Positive(t, c.maxBlock)

	_, warnings, err := consumerOptions(map[string]string{"exclude.internal.topics": "false"})
	require.NoError(t, err)
	assert.Len(t, warnings, 1)
}

func TestWhichPartitionersUseTheKey(t *testing.T) {
	const producer = "org.apache.kafka.clients.producer."
	for _, c := range []struct {
		class, ignoreKeys string
		byKey             bool
	}{{"", "", true}, {"", "true", false}, {producer + "internals.DefaultPartitioner", "true", true},
		{producer + "UniformStickyPartitioner", "", false}, {producer + "RoundRobinPartitioner", "", false}} {
		s := &clientConfig{of: map[string]string{"partitioner.class": c.class, "partitioner.ignore.keys": c.ignoreKeys}}
		assert.Equal(t, c.byKey, partitioner(s).ForTopic("t").RequiresConsistency(&kgo.Record{Key: []byte("k")}), "%+v", c)
		assert.Empty(t, s.warnings)
	}
}
