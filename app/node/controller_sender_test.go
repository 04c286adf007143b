package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestOutageIsReportedOnceAfterADelay(t *testing.T) {
	start := time.Unix(1000, 0)
	var o outage
	assert.False(t, o.fail(start))
	assert.False(t, o.fail(start.Add(unreachableAfter-time.Millisecond)))
	assert.True(t, o.fail(start.Add(unreachableAfter)))
	assert.False(t, o.fail(start.Add(time.Hour)))
	assert.Equal(t, 4, o.failures)
}
