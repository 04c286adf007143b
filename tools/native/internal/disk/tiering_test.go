package disk

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/tools/cluster"
	"barnabas/tools/native/internal/output"
	"barnabas/tools/plan"
)

func TestDiskCountsARemotePartOnce(t *testing.T) {
	a, b := plan.Partition{Topic: "a"}, plan.Partition{Topic: "b"}
	dir := []cluster.Dir{{Path: "/x", Replicas: []cluster.DirReplica{{Partition: a, Size: 10}, {Partition: b, Size: 7}}}}
	dirs := map[int32][]cluster.Dir{1: dir, 2: dir}
	show := func(tier cluster.Tier, topic, format string) string {
		var out strings.Builder
		d := diskOf(dirs, "topic", topic)
		d.addRemote(cluster.Tiers{a: tier}, dirs, topic)
		assert.NoError(t, output.Render(&out, format, d, true))
		return out.String()
	}
	tier := cluster.Tier{RemoteBytes: 900, Segments: 3, LagBytes: 5, LagSegments: 1, LagAge: time.Minute}
	assert.Equal(t, `TOPIC  SIZE  REPLICAS  REMOTE  UPLOAD-LAG
a      20 B  2         900 B   5 B for 1m
b      14 B  2         -       -

Remote storage, not included in SIZE: 900 B. Upload lag: 5 B for 1m.
`, show(tier, "", "table"))
	assert.Contains(t, show(cluster.UnknownTier(), "", "table"), "SIZE: unknown. Upload lag: unknown.")
	assert.Contains(t, show(cluster.UnknownTier(), "", "json"), `"size_bytes":null,"segments":null,"upload_lag_bytes":null`)
	assert.NotContains(t, show(tier, "b", "json"), "remote")
}

func TestEachFigureOfARemotePartHasItsField(t *testing.T) {
	tier := cluster.Tier{LocalStart: 1, LastTiered: 2, RemoteBytes: 3, Segments: 4, LagBytes: 5, LagSegments: 6, LagAge: 7 * time.Second, Blocked: "why"}
	text, err := output.AsJSON(RemoteOf(map[string]cluster.Tier{"a": tier}, "a"), true)
	assert.NoError(t, err)
	assert.JSONEq(t, `{"local_log_start_offset":1,"last_tiered_offset":2,"size_bytes":3,"segments":4,"upload_lag_bytes":5,
		"upload_lag_segments":6,"upload_lag_seconds":7,"upload_blocked":"why"}`, string(text))
	assert.Nil(t, RemoteOf(map[string]cluster.Tier{"a": cluster.UnknownTier()}, "a").LagSeconds)
}
