package reassign

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/kafka/tooltest"
	"barnabas/tools/native/internal/commandtest"
)

func TestThrottleOffNamesABrokerThatIsDown(t *testing.T) {
	got := program.At(t, tooltest.ScriptedBroker(t, commandtest.TopicT(0, 0, 4), commandtest.EmptyGroup)).Run("reassign throttle off")
	assert.Zero(t, got.Code, got.Stderr)
	assert.Contains(t, got.Stderr, "Broker 4 is down, and keeps any throttle rates")

	got = program.At(t, tooltest.ScriptedBroker(t, commandtest.TopicT(0, 0), commandtest.EmptyGroup)).Run("reassign throttle off")
	assert.Zero(t, got.Code)
	assert.NotContains(t, got.Stderr, "down")
}
