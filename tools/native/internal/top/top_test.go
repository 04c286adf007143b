package top

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/zkgroups"
	"barnabas/tools/native/internal/group"
	"barnabas/tools/plan"
)

func TestTopSortsDescendingAndShowsUnknownAsADash(t *testing.T) {
	p, q := plan.Partition{Topic: "quiet", ID: 0}, plan.Partition{Topic: "busy", ID: 0}
	reading := func(second, end, size int64) *topSample {
		at := time.Unix(second, 0)
		return &topSample{Reading: &cluster.Reading{CommittedAt: at, EndsAt: at, SizesAt: at, Leaders: map[plan.Partition]int32{p: 1, q: 1}, Ends: map[plan.Partition]int64{p: 10, q: end}, Sizes: map[int32]map[plan.Partition]int64{1: {p: 1000, q: size}},
			Committed: map[string]map[plan.Partition]int64{"slow": {q: 100}, "new": {}}}}
	}
	before, after := reading(0, 1000, 50000), reading(2, 3000, 150000)
	show := func(by string) string {
		d := topOf(by, before, after)
		if by == "group" {
			slow := cluster.GroupPartition{Partition: q, Current: 100, End: 3000, Member: &kadm.DescribedGroupMember{},
				Progress: cluster.Advancing, Window: 20 * time.Second, EndBefore: 1000}
			d.setVerdicts(group.GroupsRead{Groups: zkgroups.Groups{Partitions: map[string][]cluster.GroupPartition{"slow": {slow}}}}, after.Reading)
		}
		d.busiest()
		var out strings.Builder
		d.Show(&out)
		return out.String()
	}
	assert.Equal(t, "TOPIC  MESSAGES/S  IN         OUT (EST.)  SIZE\nbusy   1000.0      50.0 kB/s  -           150.0 kB\nquiet  0.0         0 B/s      -           1.0 kB\n", show("topic"))
	assert.Equal(t, "BROKER  MESSAGES/S  IN         OUT (EST.)  SIZE\n1       1000.0      50.0 kB/s  -           151.0 kB\n", show("broker"))
	assert.Equal(t, `GROUP  READS/S  OUT (EST.)  LAG   LAG/S  CATCH-UP  STATUS
slow   5.0      250 B/s     2900  +95.0  -         growing, 100 records/s produced and 5 consumed
new    -        -           -     -      -         no committed offsets
`, show("group"))

	// No commit falls between the samples, but the broker has counted the reads.
	before.out = map[int32]cluster.BytesOut{1: {Uptime: time.Second}}
	after.out = map[int32]cluster.BytesOut{1: {Uptime: 3 * time.Second, Total: 80000, Topics: map[string]int64{"busy": 80000}}}
	assert.Equal(t, "TOPIC  MESSAGES/S  IN         OUT        SIZE\nbusy   1000.0      50.0 kB/s  40.0 kB/s  150.0 kB\nquiet  0.0         0 B/s      0 B/s      1.0 kB\n", show("topic"))
	assert.Contains(t, show("broker"), "40.0 kB/s")
	assert.Equal(t, cluster.Rate{PerSecond: 40000, Known: true}, partitionTraffic(before, after)[0].BytesOut)

	after.Uncommitted = map[string][]plan.Partition{"slow": {p}}
	assert.Contains(t, show("group"), ">=2900")
}
