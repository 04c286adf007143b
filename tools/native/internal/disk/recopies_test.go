package disk

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

func TestRecopiesAreListedApartFromTheSizes(t *testing.T) {
	dirs := map[int32][]cluster.Dir{1: {{Path: "/x", Replicas: []cluster.DirReplica{
		{Partition: plan.Partition{Topic: "a"}, Size: 8, Recopy: &extension.Recopy{State: extension.RecopyCopying, Bytes: 5}},
		{Partition: plan.Partition{Topic: "b"}, Size: 4, Recopy: &extension.Recopy{State: extension.RecopyWaiting, Detail: "for others"}},
	}}}}
	d := diskOf(dirs, "broker", "")
	var out strings.Builder
	d.Show(&out)
	assert.EqualValues(t, 12, d.Total)
	assert.Contains(t, strings.Join(strings.Fields(out.String()), " "), "COPIED STATE a 0 1 /x 5 B copying b 0 1 /x 0 B waiting: for others")
	assert.Len(t, diskOf(dirs, "broker", "b").Recopies, 1)
}
