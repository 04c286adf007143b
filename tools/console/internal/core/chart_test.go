package core

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/console/internal/history"
)

func TestEachLineOfAChartHasItsPeak(t *testing.T) {
	point := func(to, in, out int64) history.Point {
		p := history.Point{From: to - 60, To: to, Values: history.None}
		p.Values[history.ByteRate], p.Values[history.ByteOutRate] = in, out
		return p
	}
	figure := trafficCharts[1].draw([]history.Point{point(60, 300, 10), point(120, 5, 900)}, Period{From: time.Unix(0, 0), To: time.Unix(120, 0)})
	assert.Equal(t, "peak in 300 B/s at Jan 1 00:01 · peak out 900 B/s at Jan 1 00:02", figure.Summary)
}
