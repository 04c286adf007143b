package logging

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestACauseIsLoggedOnceUntilItHasBeenAbsent(t *testing.T) {
	var c Causes
	now := time.Unix(1_700_000_000, 0)
	assert.True(t, c.IsNew(now, "a"))
	for range 100 {
		now = now.Add(causeQuietTime / 2)
		assert.False(t, c.IsNew(now, "a"))
	}
	assert.True(t, c.IsNew(now, "b"))
	assert.True(t, c.IsNew(now.Add(causeQuietTime), "a"))
}

func TestEndlessCausesAreBoundedAndDoNotHideALaterOne(t *testing.T) {
	var c Causes
	now, logged := time.Unix(1_700_000_000, 0), 0
	for i := range 10 * maxCauses {
		if c.IsNew(now, fmt.Sprint(i)) {
			logged++
		}
	}
	assert.Equal(t, maxCauses+1, logged)
	assert.True(t, c.IsNew(now.Add(overflowInterval), "later"))
	assert.Len(t, c.lastSeen, maxCauses)
}
