package clients

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestLatenciesAreSummedUp(t *testing.T) {
	assert.Equal(t, "Avg latency: 2.5000 ms\n\nPercentiles: 50th = 3, 99th = 4, 99.9th = 4\n",
		latencyLines([]time.Duration{4 * time.Millisecond, time.Millisecond, 3 * time.Millisecond, 2 * time.Millisecond}))
}
