package measure

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/metrics"
	"barnabas/internal/protocol/mirrorstate"
)

func TestAMirrorsUnknownLagHasNoSeries(t *testing.T) {
	r := metrics.New(metrics.JMXExporter)
	r.Add(func(s *metrics.Scrape) {
		measureMirror(s, mirrorstate.Local{Name: "m", Bytes: 70, Sync: &mirrorstate.Sync{Errors: []string{"denied"}}, Partitions: []mirrorstate.PartitionStatus{
			{Topic: "behind", SourceEnd: 5, BehindMs: 1500}, {Topic: "behind", SourceEnd: 2, BehindMs: 300, Gap: &mirrorstate.Gap{}},
			{Topic: "deleted", Absent: true, Error: "unknown topic"},
			{Topic: "down", SourceEnd: 5}, {Topic: "down", Error: "refused", BehindMs: 9000},
			{Topic: "new", SourceEnd: -1}, {Topic: "stopped", Stop: &mirrorstate.Stop{}, BehindMs: 4000}, {Topic: "promoting", State: mirrorstate.Promoting},
		}})
	})
	families, err := r.Gather()
	require.NoError(t, err)
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.Metric {
			if name, ours := strings.CutPrefix(f.GetName(), "barnabas_mirror_"); ours {
				got[fmt.Sprint(name, " ", m.Label[len(m.Label)-1].GetValue())] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	assert.Equal(t, map[string]float64{
		"bytes_total m": 70, "gap_partitions m": 1, "promoting_partitions m": 1, "sync_errors m": 1,
		"lag_records behind": 7, "lag_seconds behind": 1.5, "lag_seconds down": 9, "lag_seconds stopped": 4,
		"stopped_partitions behind": 0, "stopped_partitions down": 0, "stopped_partitions new": 0, "stopped_partitions stopped": 1,
		"lag_unknown_partitions behind": 0, "lag_unknown_partitions down": 1, "lag_unknown_partitions new": 1, "lag_unknown_partitions stopped": 0,
	}, got)
}
