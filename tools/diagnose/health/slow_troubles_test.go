package health

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/diagnose/finding"
)

func blockedByTheFuture(topic string) *cluster.Snapshot {
	s := healthyCluster()
	s.Overdue = map[int32][]cleanup.Wait{1: {{Topic: topic, Policy: cleanup.Delete, Reason: cleanup.FutureTimestamp, Bytes: 5000, Overdue: true}}}
	return s
}

// A record from the future is within its retention, and so may be the others in its segment.
func TestDeleteRecordsIsNotAdvisedForAFutureTimestamp(t *testing.T) {
	doubted := blockedByTheFuture("orders")
	doubted.ClockOffsets = map[int32]time.Duration{1: -time.Hour}
	for advice, s := range map[string]*cluster.Snapshot{
		"retention.bytes":             blockedByTheFuture("orders"),
		"retention.bytes, which":      blockedByTheFuture("__consumer_offsets"),
		"check the clock of broker 1": doubted,
	} {
		found, _ := diagnoseAt(s, "h:1")
		require.Equal(t, []string{"warning log_not_shrinking"}, rules(found))
		assert.Contains(t, found[0].Summary, "-0 should have been deleted")
		assert.Contains(t, found[0].Advice, advice)
		assert.Empty(t, found[0].Commands)
		assert.NotContains(t, fmt.Sprint(found[0]), "delete-records")
	}
}

func TestEveryObstacleHasItsOwnWordsAndAdvice(t *testing.T) {
	for _, reason := range cleanup.Obstacles {
		w := cleanup.Wait{Topic: "orders", Policy: cleanup.Compact, Reason: reason, Bytes: 1, Overdue: true}
		if reason == cleanup.Upload {
			w.Policy = cleanup.Delete
		}
		s := healthyCluster()
		s.Overdue = map[int32][]cleanup.Wait{1: {w}, 2: {w}}
		found, _ := diagnoseAt(s, "h:1")
		require.Len(t, found, 1)
		assert.Equal(t, []string{"orders-0 (1 B on brokers 1, 2)"}, found[0].Subjects)
		assert.NotContains(t, found[0].Summary, "but "+string(reason))
		assert.NotEqual(t, remedyOf(found[0].Rule), found[0].Advice, reason)
	}
}

func TestLogAppendTimeIsAdvisedOnlyIfTheBrokersClocksAreRight(t *testing.T) {
	const years = 20 * 365 * 24 * time.Hour
	now := time.UnixMilli(1_800_000_000_000)
	for name, c := range map[string]struct {
		brokers  map[int32]time.Duration
		producer time.Duration
		cause    extension.Cause
		want     string
		advised  bool
	}{
		"the producer is ahead":    {map[int32]time.Duration{1: 0}, years, extension.FutureTimestamps, "client_timestamps_wrong", true},
		"the broker is behind":     {map[int32]time.Duration{1: -years}, 0, extension.FutureTimestamps, "broker_clock_wrong", false},
		"the broker is ahead":      {map[int32]time.Duration{1: years, 2: 0}, 0, extension.FutureTimestamps, "broker_clock_wrong", false},
		"all three differ":         {map[int32]time.Duration{1: -years}, years, extension.FutureTimestamps, "client_timestamps_wrong", false},
		"an older broker's behind": {nil, 0, extension.FutureTimestamps, "client_timestamps_wrong", false},
	} {
		s := healthyCluster()
		refusal := extension.Refusal{Cause: c.cause, Name: "orders", Value: now.Add(c.producer).UnixMilli(), Episode: extension.Episode{Count: 1}}
		report := &extension.Clients{UptimeMs: new(int64(1000)), Clients: []extension.Client{
			{ClientKey: extension.ClientKey{ID: "shop"}, Refusals: []extension.Refusal{refusal}},
		}}
		s.Taken, s.ClockOffsets, s.Clients = now, c.brokers, clients.Merge(now, map[int32]*extension.Clients{1: report}, nil)
		found, _ := diagnoseAt(s, "h:1")
		require.Equal(t, []string{"warning " + c.want}, rules(found), name)
		if c.advised {
			assert.Contains(t, found[0].Summary, "client shop", name)
			assert.Contains(t, fmt.Sprint(found[0].Commands), "LogAppendTime", name)
		} else {
			assert.NotContains(t, fmt.Sprint(found[0]), "LogAppendTime", name)
		}
	}
}

func TestAnEnlargedOffsetsTopicIsReportedBeforeAndAfterTheRestarts(t *testing.T) {
	only := func(group string, inUse ...int32) finding.Finding {
		s := healthyCluster()
		s.Placements = map[int32][]extension.Placement{}
		for i, count := range inUse {
			s.Placements[int32(i+1)] = []extension.Placement{{Topic: "__consumer_offsets", Partitions: 7, InUse: count}}
		}
		s.Placements[1][0].Misplaced, s.Placements[1][0].Names = 1, []extension.Misplaced{{Name: group, Partition: 2}}
		found, _ := diagnoseAt(s, "h:1")
		require.Len(t, found, 1)
		return found[0]
	}
	before := only("g", 3, 3)
	assert.Equal(t, finding.Warning, before.Severity)
	assert.Contains(t, before.Summary, "from 3 to 7 partitions, and brokers 1, 2 will")
	assert.Contains(t, only("g", 7, 3).Summary, "disagree")
	after := only("lost", 7, 7)
	assert.Equal(t, finding.Warning, after.Severity)
	assert.Contains(t, after.Subjects, "group lost (stored in partition 2)")
	assert.Equal(t, finding.Note, only("g", 7, 7).Severity, "it has offsets again")
}
