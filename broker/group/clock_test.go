package group

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/base/clusterclock"
)

func TestAWrongClockExpiresNoOffsetEarly(t *testing.T) {
	const rightMs, monthMs = int64(1_800_000_000_000), int64(30 * 24 * 3600_000)
	for _, aheadMs := range []int64{monthMs, -monthMs} {
		cfg := harnessConfig()
		cfg.Clock = clusterclock.New(func() time.Duration { return 0 })
		d := newHarness(t, cfg)
		setClocks := func(othersMs, ownMs int64) {
			r := clusterclock.Response{Ms: othersMs, HasTime: true}
			d.nowMs = ownMs
			cfg.Clock.Record(ownMs, map[int32]clusterclock.Response{2: r, 3: r})
		}
		left := func() (groups []string) {
			d.restart()
			d.core.Expire(d.nowMs)
			d.runEffects()
			for _, group := range []string{"before", "during", "emptied"} {
				if d.fetch(group, "t", false).Offset != NoOffset {
					groups = append(groups, group)
				}
			}
			return groups
		}
		setClocks(rightMs, rightMs)
		d.commit(commitOne("before", -1, "", "t", 1))
		setClocks(rightMs, rightMs+aheadMs)
		d.commit(commitOne("during", -1, "", "t", 1))
		member, generation := d.makeStableGroup("emptied", "t")
		d.commit(commitOne("emptied", generation, member, "t", 1))
		assert.NoError(t, d.leave("emptied", member))
		assert.Len(t, left(), 3)
		setClocks(rightMs, rightMs)
		assert.Len(t, left(), 3, "after the correction")
		setClocks(rightMs+cfg.OffsetsRetentionMs, rightMs+cfg.OffsetsRetentionMs)
		assert.Empty(t, left())
	}
}
