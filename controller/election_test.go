package controller

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/controller/internal/logcheck"
	"barnabas/internal/base/lists"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension/logreport"
)

type reportedLogs = map[int32]logreport.Log

// checkAfterTimeout returns a Check whose wait for reports has timed out. Without logs, all online
// replicas have reported an empty one.
func checkAfterTimeout(c candidate, logs reportedLogs) *logcheck.Check {
	k := &logcheck.Check{}
	for _, id := range c.online {
		if l, reported := logs[id]; reported || logs == nil {
			k.Responded(id, logcheck.Response{Log: l, Reported: true}, noLeader, c.current.isr)
		}
	}
	for _, id := range c.unconfirmed {
		k.Distrust(id)
	}
	k.Defer(logcheck.Result{Pending: c.online}, false, time.Time{})
	k.TimeOutReports()
	return k
}

func electOffline(unclean bool, logs reportedLogs) func(candidate) (leadership, bool) {
	return func(c candidate) (leadership, bool) {
		r := checkAfterTimeout(c, logs).Elect(c.forCheck(unclean), time.Time{})
		return c.current.withLeader(r.Leader, r.ISR), r.Elected
	}
}

func TestLeaderElectionRules(t *testing.T) {
	led := func(leader int32, isr ...int32) leadership {
		return leadership{leader: leader, leaderEpoch: 5, isr: isr}
	}
	for name, c := range map[string]struct {
		elect  func(candidate) (leadership, bool)
		in     candidate
		leader int32 // -1: no leader
		isr    []int32
	}{
		"offline: the first replica online and in the ISR":           {electOffline(false, nil), candidate{current: led(1, 1, 2, 3), replicas: []int32{1, 2, 3}, online: []int32{2, 3}}, 2, []int32{2, 3}},
		"offline: no ISR member is online":                           {electOffline(false, nil), candidate{current: led(1, 1), replicas: []int32{1, 2}, online: []int32{2}}, -1, nil},
		"offline: unclean takes the first online":                    {electOffline(true, nil), candidate{current: led(1, 1), replicas: []int32{1, 2, 3}, online: []int32{2, 3}}, 2, []int32{2}},
		"offline: unclean is not used while an ISR member is online": {electOffline(true, nil), candidate{current: led(1, 1, 3), replicas: []int32{1, 2, 3}, online: []int32{2, 3}}, 3, []int32{3}},
		"offline: unclean prefers an old replica to one being added": {electOffline(true, nil),
			candidate{current: led(4, 4), replicas: []int32{3, 2, 4}, adding: []int32{3}, online: []int32{2, 3}}, 2, []int32{2}},
		"offline: unclean takes a replica being added as the last resort": {electOffline(true, nil),
			candidate{current: led(4, 4), replicas: []int32{3, 2, 4}, adding: []int32{3}, online: []int32{3}}, 3, []int32{3}},
		"offline: unclean takes no replica that its broker has not confirmed": {electOffline(true, reportedLogs{}),
			candidate{current: led(4, 4), replicas: []int32{3, 2, 4}, adding: []int32{3}, online: []int32{3}}, -1, nil},
		"offline: unclean passes over whose broker has not confirmed": {electOffline(true, reportedLogs{1: {}}),
			candidate{current: led(4, 4), replicas: []int32{3, 1, 4}, adding: []int32{3, 1}, online: []int32{1, 3}}, 1, []int32{1}},
		"offline: a member of the ISR is not waited for": {electOffline(true, reportedLogs{2: {}}),
			candidate{current: led(4, 4, 3), replicas: []int32{3, 2, 4}, adding: []int32{3}, online: []int32{2, 3}}, 3, []int32{3}},
		"offline: no replica is online":                         {electOffline(true, nil), candidate{current: led(1, 1), replicas: []int32{1}}, -1, nil},
		"reassigned: the first of the target in the ISR":        {electReassigned, candidate{current: led(1, 1, 3), replicas: []int32{2, 3}, online: []int32{2, 3}}, 3, []int32{1, 3}},
		"reassigned: none of the target is in the ISR":          {electReassigned, candidate{current: led(1, 1), replicas: []int32{2, 3}, online: []int32{2, 3}}, -1, nil},
		"preferred: the first replica":                          {electPreferred, candidate{current: led(2, 2, 1), replicas: []int32{1, 2}, online: []int32{1, 2}}, 1, []int32{2, 1}},
		"preferred: only the first replica":                     {electPreferred, candidate{current: led(2, 2, 3), replicas: []int32{1, 3, 2}, online: []int32{1, 2, 3}}, -1, nil},
		"shutdown: another of the ISR, the stopping one leaves": {electControlledShutdown, candidate{current: led(1, 1, 2), replicas: []int32{1, 2}, online: []int32{1, 2}, stopping: []int32{1}}, 2, []int32{2}},
		"shutdown: nobody else is in the ISR":                   {electControlledShutdown, candidate{current: led(1, 1), replicas: []int32{1, 2}, online: []int32{1, 2}, stopping: []int32{1}}, -1, nil},
		"shutdown: two at once":                                 {electControlledShutdown, candidate{current: led(1, 1, 2, 3), replicas: []int32{1, 2, 3}, online: []int32{1, 2, 3}, stopping: []int32{1, 2}}, 3, []int32{3}},
		"no-op: all stays":                                      {electSameLeader, candidate{current: led(1, 1, 2)}, 1, []int32{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			got, ok := c.elect(c.in)
			if c.leader < 0 {
				assert.False(t, ok)
				return
			}
			require.True(t, ok)
			assert.Equal(t, c.leader, got.leader)
			assert.Equal(t, c.isr, got.isr)
			assert.Equal(t, int32(6), got.leaderEpoch, "each success opens a new leader epoch")
		})
	}
}

// For any input, the leader is in its ISR, and a clean election yields a subset of the old ISR.
func TestElectionsKeepTheirInvariants(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	some := func() (ids []int32) {
		for _, i := range r.Perm(6)[:r.IntN(6)] {
			ids = append(ids, int32(i))
		}
		return ids
	}
	for range 20_000 {
		in := candidate{current: leadership{leader: int32(r.IntN(6)), isr: some()}, replicas: some(), online: some(), stopping: some(), unconfirmed: some()}
		unclean, logs := r.IntN(2) == 0, reportedLogs{}
		in.online = lists.Filter(in.online, func(id int32) bool { return slices.Contains(in.replicas, id) })
		for _, id := range some() {
			logs[id] = logreport.Log{Doubt: logreport.Doubt(r.IntN(4)), HighWatermark: r.Int64N(3), Epochs: []logreport.Epoch{{Epoch: r.Int32N(3)}}, End: 2 + r.Int64N(3)}
		}
		in.adding = in.replicas[:r.IntN(len(in.replicas)+1)]
		for _, elect := range []func(candidate) (leadership, bool){electOffline(unclean, logs), electReassigned, electPreferred, electControlledShutdown} {
			got, ok := elect(in)
			if !ok {
				continue
			}
			require.Contains(t, got.isr, got.leader)
			require.Contains(t, in.replicas, got.leader)
			require.Contains(t, in.online, got.leader)
			clean := lists.Subset(got.isr, in.current.isr)
			_, reported := logs[got.leader]
			allowed := unclean || slices.ContainsFunc(in.online, in.inISR) && !checkAfterTimeout(in, logs).HasTrustedMember(in.forCheck(false))
			require.True(t, clean || allowed && slices.Equal(got.isr, []int32{got.leader}) && reported, "%+v", in)
		}
	}
}

func TestReassignmentsAreDescribedAsKIP455Does(t *testing.T) {
	start := assignment{replicas: []int32{1, 2, 3}}
	moving := start.reassignTo([]int32{4, 2})
	assert.Equal(t, assignment{replicas: []int32{4, 2, 1, 3}, adding: []int32{4}, removing: []int32{1, 3}}, moving)
	assert.Equal(t, []int32{4, 2}, moving.target())
	assert.Equal(t, []int32{2, 1, 3}, moving.origin())
	superseded := moving.reassignTo([]int32{5, 1})
	assert.Equal(t, assignment{replicas: []int32{5, 1, 2, 3}, adding: []int32{5}, removing: []int32{2, 3}}, superseded, "4 is not wanted any more")
	cancelled := moving.reassignTo(moving.origin())
	assert.False(t, cancelled.reassigning())
	assert.Equal(t, []int32{2, 1, 3}, cancelled.replicas)
	reordered := start.reassignTo([]int32{3, 2, 1})
	assert.False(t, reordered.reassigning(), "nothing to move")
}

func TestRequestVersionsFollowTheProtocolVersion(t *testing.T) {
	for text, want := range map[string][3]int16{
		"2.4-IV0": {3, 5, 1}, "2.4": {4, 6, 2}, "2.5": {4, 6, 2}, "2.6": {4, 6, 3}, "2.7": {4, 6, 3}, "2.8-IV0": {4, 6, 3}, "2.8": {5, 7, 3},
		"3.0": {5, 7, 3}, "3.1": {5, 7, 3}, "3.2": {6, 7, 3}, "3.3": {6, 7, 3}, "3.4-IV0": {7, 8, 3}, "3.9": {7, 8, 3}, "3.9-IV0": {7, 8, 3},
	} {
		v, err := ParseIBP(text)
		require.NoError(t, err)
		assert.Equal(t, want, [3]int16{v.requestVersion(leaderAndISRVersions), v.requestVersion(updateMetadataVersions), v.requestVersion(stopReplicaVersions)}, text)
		assert.Equal(t, text, v.String())
	}
	for text, want := range map[string]bool{"2.7-IV1": false, "2.7-IV2": true, "2.7": true, "2.6": false} {
		v, err := ParseIBP(text)
		require.NoError(t, err)
		assert.Equal(t, want, v.alterPartition(), text)
	}
	for _, text := range []string{"", "3", "x.y", "2.8-IVx", "2.3", "0.10.2"} {
		_, err := ParseIBP(text)
		assert.Error(t, err, text)
	}
}

func TestTheLastReassignmentOfAPartitionInARequestWins(t *testing.T) {
	asked := func(id int32, replicas ...int32) kmsg.AlterPartitionAssignmentsRequestTopicPartition {
		return kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: id, Replicas: replicas}
	}
	order, wanted := wantedAssignments(&kmsg.AlterPartitionAssignmentsRequest{Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
		{Topic: "a", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{asked(1, 1), asked(0, 2)}}, {Topic: "none"},
		{Topic: "a", Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{asked(1, 3, 4)}},
	}})
	assert.Equal(t, []topicref.TopicPartition{{Topic: "a", Partition: 1}, {Topic: "a", Partition: 0}}, order)
	assert.Equal(t, reassignmentPlan{{Topic: "a", Partition: 1}: {3, 4}, {Topic: "a", Partition: 0}: {2}}, wanted)
}

func TestIDsInMessagesAreFormattedLikeScalaCollections(t *testing.T) {
	assert.Equal(t, "ArrayBuffer(1, 1)", scalaBuffer([]int32{1, 1}))
	assert.Equal(t, "Set(1, 2, 3, 4)", scalaSet([]int32{1, 2, 3, 4}))
	assert.Equal(t, "HashSet(1, 2, 3, 4, 5)", scalaSet([]int32{1, 2, 3, 4, 5}))
}
