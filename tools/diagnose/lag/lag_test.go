package lag

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// moved is a partition whose offsets went from the first pair to the second in 100 s.
func moved(currentBefore, endBefore, current, end int64) cluster.GroupPartition {
	return cluster.GroupPartition{
		Partition: plan.Partition{Topic: "t"}, Member: &kadm.DescribedGroupMember{}, Progress: cluster.Advancing,
		Current: current, End: end, CurrentBefore: currentBefore, EndBefore: endBefore, Window: 100 * time.Second,
	}
}

type summary struct {
	status  verdict.Status
	reason  string
	bad     bool
	trend   int
	catchUp time.Duration
}

func TestVerdicts(t *testing.T) {
	stable := func(p ...cluster.GroupPartition) Group { return Group{State: "Stable", Partitions: p} }
	stalled := moved(5, 50, 5, 90)
	stalled.Progress, stalled.Idle = cluster.Stalled, 3*time.Hour
	for _, c := range []struct {
		group Group
		want  summary
	}{
		{stable(moved(0, 0, 9, 9)), summary{verdict.CaughtUp, "caught up", false, 0, 0}},
		{stable(moved(990, 1000, 50_000, 55_000)), summary{verdict.Steady, "steady, and committing", false, 0, -1}}, // only between commits
		{stable(moved(0, 5000, 1000, 7000)), summary{verdict.Growing, "growing, 20 records/s produced and 10 consumed", true, 1, -1}},
		{stable(moved(0, 8000, 3000, 9000)), summary{verdict.CatchingUp, "catching up, done in about 5 min", false, -1, 5 * time.Minute}},
		{stable(stalled), summary{verdict.Stalled, "stalled, no progress on t-0 for 3 h 0 min", true, 1, -1}},
		{Group{State: "Empty", Partitions: []cluster.GroupPartition{{End: 7}}}, summary{verdict.NoMembers, "no members", true, 0, -1}},
		{stable(cluster.GroupPartition{End: 7, Member: stalled.Member}), summary{verdict.Unknown, "not known yet: no commit seen for 0 s", false, 0, -1}},
		{stable(moved(0, 0, 9, 9), cluster.GroupPartition{End: -1}), summary{verdict.Unknown, "log end offset unknown for 1 partition", true, 0, -1}},
		{Group{Err: errors.New("denied")}, summary{verdict.Unknown, "unknown: denied", true, 0, -1}},
	} {
		v := Judge(c.group)
		assert.Equal(t, c.want, summary{v.Status, v.Reason, v.Bad, v.Trend, v.CatchUp})
	}
}

// oneRecordPerSecond has a record with the timestamp N s at every offset N.
type oneRecordPerSecond struct {
	fetches int
	err     error
}

func (f *oneRecordPerSecond) Read(_ context.Context, _ int32, _ plan.Partition, from int64, _ int32) (cluster.Piece, error) {
	f.fetches++
	return cluster.Piece{Records: []*kgo.Record{{Offset: from, Timestamp: time.Unix(from, 0)}}, Next: from + 1, End: 1000}, f.err
}

func TestLagInTime(t *testing.T) {
	topics := []cluster.Topic{{Name: "t", Partitions: []cluster.Partition{{Leader: 1, LeaderAlive: true}}}}
	var ages Ages
	f := &oneRecordPerSecond{}
	age := func(fetches int, p cluster.GroupPartition) time.Duration {
		ages.Begin(f, topics, fetches)
		return ages.Of(t.Context(), []cluster.GroupPartition{p}, time.Unix(1000, 0))[""]
	}
	assert.Zero(t, age(9, moved(0, 900, 1000, 1000)))
	assert.Equal(t, 25*time.Second, age(9, moved(0, 900, 975, 1000)))
	assert.Zero(t, f.fetches, "an offset within the window is interpolated")
	assert.Equal(t, 600*time.Second, age(9, moved(0, 900, 400, 1000)))
	assert.Equal(t, 600*time.Second, age(9, moved(0, 900, 400, 1000)))
	assert.Equal(t, 1, f.fetches, "an unchanged offset is not fetched again")
	assert.Negative(t, age(0, moved(0, 900, 500, 1000)), "no fetches left")
	f.err = kerr.TopicAuthorizationFailed
	assert.Negative(t, age(9, moved(0, 900, 600, 1000)))
}
