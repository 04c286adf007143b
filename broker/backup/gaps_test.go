package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
)

func TestLateGroupOffsetsOfACopyAreNoGap(t *testing.T) {
	const failedBack = mirrorstate.PromotionMargin + mirrorstate.EpochMargin
	for name, test := range map[string]struct {
		epoch   int32
		offsets []int64 // the group's, in points that are a minute apart
		gaps    int
	}{
		"an ordinary topic":        {3, []int64{10}, 1},
		"the offset arrives":       {failedBack, []int64{10, 10, 20}, 0},
		"the offset never arrives": {failedBack, []int64{10, 10, 10}, 1},
	} {
		tr, found := &tracker{trackerConfig: trackerConfig{logf: t.Logf}}, time.Unix(1e9, 0)
		c := &cursor{topic: &topic{Name: "t"}, Missed: []mirrorstate.Missed{{From: 10, To: 20, Time: found.UnixMilli()}}}
		for i, offset := range test.offsets {
			groups := []mirrorstate.GroupOffsets{{Group: "g", Offsets: []mirrorstate.Offset{{Topic: "t", Offset: offset}}}}
			p := &pendingPoint{Point: &backupstore.Point{Groups: groups}, began: found.Add(time.Duration(i) * time.Minute)}
			tr.judgeMissed(c, &target{point: p, topic: &backupstore.Topic{}, start: 20, end: 20, epoch: test.epoch})
		}
		assert.Len(t, tr.gaps, test.gaps, name)
		assert.Empty(t, c.Missed, name)
	}
}
