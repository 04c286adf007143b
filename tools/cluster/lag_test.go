package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestTheRateWindowSlidesAndRestartsAfterAnOffsetReset(t *testing.T) {
	var w offsetRateWindow
	for _, step := range []struct{ at, current, window, before int64 }{
		{0, 10, 0, 0}, {60, 20, 60, 10}, {120, 30, 120, 10}, {210, 40, 90, 30},
		{240, 5, 0, 0}, {270, 6, 30, 5}, // the group's offset was reset to 5
		{3000, 7, 0, 0}, // no readings for a long time
	} {
		list := []GroupPartition{{Current: step.current, End: 1000}}
		w.advance(&list[0], time.Duration(step.at)*time.Second)
		assert.Equal(t, time.Duration(step.window)*time.Second, list[0].Window, step)
		assert.Equal(t, step.before, list[0].CurrentBefore, step)
	}
}
