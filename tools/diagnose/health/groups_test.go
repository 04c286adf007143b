package health

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
)

func TestANewLeaderWithoutALogEndOffsetIsNotCalledOffline(t *testing.T) {
	d := doctor{s: &cluster.Snapshot{Groups: map[string][]cluster.GroupPartition{"g": {{Current: 1, End: -1, Fault: kerr.OffsetNotAvailable}}}}}
	found := d.unconsumedLagFindings()
	require.Len(t, found, 1)
	assert.Contains(t, found[0].Summary, "the high watermark of a new leader has not caught up")
	assert.Contains(t, found[0].Advice, "under min ISR")
}
