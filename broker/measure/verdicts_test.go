package measure

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/verdict"
)

func TestASlowLeaderResponseDoesNotClearAGroupsUnhealthyStatus(t *testing.T) {
	var unhealthyGroups lastUnhealthyVerdicts
	for _, step := range []struct {
		second      int64
		found, want verdict.Status
	}{
		{0, verdict.Stalled, verdict.Stalled}, {30, verdict.Unknown, verdict.Stalled}, {60, verdict.Unknown, verdict.Unknown},
		{70, verdict.Stalled, verdict.Stalled}, {80, verdict.Steady, verdict.Steady}, {90, verdict.Unknown, verdict.Unknown},
	} {
		verdicts := map[string]verdict.Verdict{"g": {Status: step.found, Bad: step.found == verdict.Stalled}}
		unhealthyGroups.keepUnhealthy(verdicts, time.Unix(step.second, 0))
		assert.Equal(t, step.want, verdicts["g"].Status, "second %d", step.second)
	}
}
