package txn

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/clusterclock"
)

func TestAWrongClockExpiresNoTransactionalIDEarly(t *testing.T) {
	const rightMs, monthMs = int64(1_800_000_000_000), int64(30 * 24 * 3600_000)
	for _, aheadMs := range []int64{monthMs, -monthMs} {
		s, clock := newFixture(t), clusterclock.New(func() time.Duration { return 0 })
		s.core.cfg.Clock = clock
		setClocks := func(othersMs, ownMs int64) {
			r := clusterclock.Response{Ms: othersMs, HasTime: true}
			s.nowMs = ownMs
			clock.Record(ownMs, map[int32]clusterclock.Response{2: r, 3: r})
		}
		setClocks(rightMs, rightMs)
		s.init("before", nil)
		setClocks(rightMs, rightMs+aheadMs)
		s.init("during", nil)
		p := s.init("committed", nil).Producer
		assert.NoError(t, s.add("committed", p, p0))
		assert.NoError(t, s.end("committed", p, true))
		s.completeMarkers(nil)
		assert.Zero(t, s.core.Expire(s.nowMs))
		setClocks(rightMs, rightMs)
		assert.Zero(t, s.core.Expire(s.nowMs), "after the correction")
		laterMs := rightMs + s.core.cfg.IDExpirationMs
		setClocks(laterMs, laterMs)
		assert.Equal(t, 3, s.core.Expire(s.nowMs))
	}
}
