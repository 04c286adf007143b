package commitlog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/host/vfs/vfstest"
)

func reportLossUntil(l *Log, until time.Time) {
	l.ChangePolicy(func(p *Policy) { p.Loss = LossReport{Known: true, Until: until} })
}

func TestWhatAPolicyDoesNotKnowProtects(t *testing.T) {
	l := openManager(t, vfstest.NewCrashFS(), smallConfig(), newClock(), "/data").log()
	require.NoError(t, l.AssignEpochStart(FirstDrillEpoch, 0))
	l.ChangePolicy(func(p *Policy) { p.IsMirrored = true })
	assert.True(t, l.IsFrozen())
	assert.Equal(t, Forever, logView{l}.Retention().ReportedUntil)

	l.ChangePolicy(func(p *Policy) { p.Freeze, p.Loss.Known = Unfrozen, true })
	assert.False(t, l.IsFrozen())
	assert.Zero(t, logView{l}.Retention().ReportedUntil)
	assert.True(t, l.FollowsSource())
}
