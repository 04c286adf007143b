package plans

import (
	"net/url"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/plan"
)

func TestAPlanShowsUnknownSizesAsUnknown(t *testing.T) {
	s := consoletest.Serve(t, consoletest.NewFake(), nil)
	preview := func(alive int, unsized ...int32) *planPreviewData {
		w := smallWorld()
		w.Partitions[0].Bytes, w.Alive, w.Unsized = 0, w.Alive[3-alive:], unsized
		id := planRegistryOf(s.Console).keep(draft{world: w, targets: plan.Assignment{{Topic: "orders"}: {3, 2}}, rate: 1000, batch: 1})
		data, err := planPreview(t.Context(), s.Console, core.Request{Values: url.Values{"draft": {id}}})
		require.NoError(t, err)
		d := data.(*planPreviewData)
		unknown := regexp.MustCompile(`Data to copy</dt>\s*<dd[^>]*>unknown`).MatchString(s.Page("/moves/preview?draft=" + id))
		assert.Equal(t, !d.Sized, unknown)
		return d
	}
	assert.Equal(t, "nothing to copy", preview(3).Time, "the partition is empty")
	assert.Equal(t, "nothing to copy", preview(3, 1).Time, "broker 2 reports it as empty")
	assert.Equal(t, "unknown", preview(3, 1, 2).Time)
	assert.Equal(t, "unknown", preview(2, 2).Time, "broker 1 is down")
	assert.Equal(t, "unknown", preview(1).Time, "both replicas are down")
}
