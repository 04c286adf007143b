package kafka

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestMainClassesOfBothErasAreKnown(t *testing.T) {
	assert.Equal(t, "kafka-get-offsets", CommandOfClass("kafka.tools.GetOffsetShell"))
	assert.Equal(t, "kafka-topics", CommandOfClass("org.apache.kafka.tools.TopicCommand"))
	assert.Empty(t, CommandOfClass("kafka.tools.NoSuch"))
}
