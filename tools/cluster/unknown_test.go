package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/plan"
)

func TestAPartialLagIsCountedAndNeverZero(t *testing.T) {
	caughtUp, behind := GroupPartition{Current: 5, End: 5}, GroupPartition{Current: 5, End: 9}
	for _, c := range []struct {
		other   GroupPartition
		unknown int
	}{
		{GroupPartition{Current: 1, End: -1, Fault: kerr.LeaderNotAvailable}, 1},
		{GroupPartition{Current: -1, End: 700}, 1},
		{GroupPartition{Current: -1, End: 700, Empty: true}, 0},
		{GroupPartition{Current: 1, End: -1, Fault: kerr.UnknownTopicOrPartition}, 0},
	} {
		assert.Equal(t, c.unknown, UnknownLags([]GroupPartition{caughtUp, c.other}), "%+v", c.other)
		_, known := TotalLag([]GroupPartition{caughtUp, c.other})
		assert.Equal(t, c.unknown == 0, known, "%+v", c.other)
		lag, known := TotalLag([]GroupPartition{behind, c.other})
		assert.Equal(t, []any{int64(4), true}, []any{lag, known})
	}
}

func TestProgressIsLearnedFromReadingsWhereBrokersKeepNoHistory(t *testing.T) {
	r := newReadings()
	for _, step := range []struct {
		second, current, end, first int64
		want                        CommitProgress
	}{
		{0, 0, 700, 0, ProgressUnknown}, {74, 0, 700, 0, ProgressUnknown}, {75, 0, 700, 0, Stalled},
		{80, 5, 700, 5, Advancing}, {85, 6, 700, 6, Advancing}, {90, 7, 700, 7, Advancing}, {119, 7, 700, 7, Advancing}, {120, 7, 700, 7, Stalled},
		// The remaining lag of 1 is a transaction marker, so the group is not stalled.
		{121, 699, 700, 700, Advancing}, {500, 699, 700, 700, Advancing},
		{501, 699, 800, 700, Advancing}, {600, 699, 800, 700, Stalled},
		// The log end offset is unknown for a while. That time does not count as a stall.
		{601, 699, -1, 700, ProgressUnknown}, {900, 699, 800, 700, ProgressUnknown},
	} {
		list := []GroupPartition{{Current: step.current, End: step.end, Member: &kadm.DescribedGroupMember{MemberID: "m"}}}
		now := r.began.Add(time.Duration(step.second) * time.Second)
		if r.observe(map[string][]GroupPartition{"g": list}, nil, nil, now, 0); step.end >= 0 {
			r.setBacklog(&list[0], nextRecordProbe{next: step.first, found: step.first < step.end}, -1, now)
		}
		setProgress("Stable", list)
		assert.Equal(t, step.want, list[0].Progress, "second %d", step.second)
	}
}

func TestRatesMarkOfflinePartitionsAndDownBrokers(t *testing.T) {
	p, q := plan.Partition{Topic: "t", ID: 0}, plan.Partition{Topic: "t", ID: 1}
	committed := map[string]map[plan.Partition]int64{"g": {p: 10, q: 0}}
	sizes := map[int32]map[plan.Partition]int64{1: {p: 100}}
	before := &Reading{EndsAt: time.Unix(1, 0), Leaders: map[plan.Partition]int32{p: 1, q: 2}, Ends: map[plan.Partition]int64{p: 10, q: 700}, Committed: committed, Sizes: sizes}
	after := &Reading{EndsAt: time.Unix(2, 0), Leaders: map[plan.Partition]int32{p: 1}, Ends: map[plan.Partition]int64{p: 10}, Committed: committed, Sizes: sizes,
		Offline: map[plan.Partition]bool{q: true}, Down: []int32{2}, Unsized: map[string]bool{"t": true}}
	brokers, topics, groups := Rates(before, after)
	assert.Equal(t, []Traffic{{Name: "g", Size: -1, Lag: -1, Unknown: 1}}, groups)
	assert.Equal(t, []Traffic{{Name: "t", Size: 100, Lag: -1, Unknown: 1, Unsized: true}}, topics)
	assert.Equal(t, Traffic{Broker: 2, Size: -1, Lag: -1, Unsized: true}, brokers[1])
}

func TestServersOfZooKeeperConnect(t *testing.T) {
	assert.Equal(t, []string{"a:2181", "b:2182", "[2001:db8::1]:2181"}, serversOf("a, b:2182,[2001:db8::1],a:2181/kafka", "kafka1"))
	assert.Empty(t, serversOf("localhost:2181", "kafka1"), "that is another machine's loopback")
	assert.Equal(t, []string{"localhost:2181"}, serversOf("localhost:2181", "127.0.0.1"))
	assert.Empty(t, serversOf("", "127.0.0.1"))
}

func TestSrvrResponses(t *testing.T) {
	for response, want := range map[string]ServerState{
		"Zxid: 0x1\nMode: follower\nNode count: 5\n":                  ServerServing,
		"Zxid: 0x1\nMode: read-only\n":                                ServerNoQuorum,
		"This ZooKeeper instance is not currently serving requests\n": ServerNoQuorum,
		"srvr is not executed because it is not in the whitelist.\n":  ServerUnknown,
		"": ServerUnknown,
	} {
		state, _ := parseSrvr(response)
		assert.Equal(t, want, state, response)
	}
}
