package backup

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/internal/storage/backupstore"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/workflow/backups"
)

// brokersWithOrders has the topic orders if it gets replicas.
func brokersWithOrders(brokers int, replicas ...int32) *cluster.Snapshot {
	s := &cluster.Snapshot{Brokers: make([]cluster.Broker, brokers)}
	if len(replicas) > 0 {
		s.Topics = []cluster.Topic{{Name: "orders", Partitions: []cluster.Partition{{Replicas: replicas}}}}
	}
	return s
}

func restoreOfOrders(here *cluster.Snapshot, earlier string, factor int) *restoration {
	d := &restoration{Earlier: earlier, Point: &pointLine{}, plan: &backups.Plan{}, here: here, factor: factor, connection: health.Connection{Bootstrap: "h:1"},
		Topics: []restoredTopic{{As: "orders", SourceReplicas: 3}}}
	d.Topics[0].Replicas = d.plannedReplicas(d.Topics[0])
	d.warnOfFewerReplicas()
	return d
}

func TestARestoreNamesTheTopicsWithFewerReplicas(t *testing.T) {
	for name, c := range map[string]struct {
		d        *restoration
		replicas int
		warns    bool
	}{
		"enough brokers":            {restoreOfOrders(brokersWithOrders(3), noEarlierRun, 0), 3, false},
		"a broker is down":          {restoreOfOrders(brokersWithOrders(2), noEarlierRun, 0), 2, true},
		"as asked for":              {restoreOfOrders(brokersWithOrders(3), noEarlierRun, 2), 2, false},
		"resumed with the broker":   {restoreOfOrders(brokersWithOrders(3, 1, 2), interrupted, 0), 2, true},
		"resumed before the topics": {restoreOfOrders(brokersWithOrders(3), interrupted, 0), 3, false},
	} {
		assert.Equal(t, c.replicas, c.d.Topics[0].Replicas, name)
		var plan, result strings.Builder
		restorePlan{c.d}.Show(&plan)
		c.d.restoredIn(c.d.here)
		c.d.Show(&result)
		for _, text := range []string{plan.String(), result.String()} {
			for _, part := range []string{"orders (2 instead of 3)", "barnabas topic alter --bootstrap-server h:1 --replication-factor 3 orders"} {
				assert.Equal(t, c.warns, strings.Contains(text, part), "%s: %s", name, text)
			}
		}
	}
}

func TestThePlanOfARestoreCountsABrokerThatRestarts(t *testing.T) {
	d := &restoration{Earlier: noEarlierRun, here: brokersWithOrders(2), defaultFactor: 3}
	assert.Equal(t, 3, d.plannedReplicas(restoredTopic{SourceReplicas: 3}))
	assert.Equal(t, 1, d.plannedReplicas(restoredTopic{SourceReplicas: 1}))
}

func TestThePlanOfARestoreWarnsOfGroupsThatNeedAnotherBroker(t *testing.T) {
	s := brokersWithOrders(2)
	s.Liveness = map[int32]*extension.Liveness{1: {Setup: extension.Setup{Uncreatable: []extension.InternalTopic{
		{Topic: "__consumer_offsets", Factor: 3}, {Topic: "__share_group_state", Factor: 3}, {Topic: "__transaction_state", Factor: 3}}}}}
	d := restoreOfOrders(s, noEarlierRun, 2)
	d.warnOfUncreatableTopics(s)
	assert.Empty(t, d.Warnings, "without groups")

	d.offsets = []mirrorstate.GroupOffsets{{Group: "billing"}}
	d.warnOfUncreatableTopics(s)
	assert.Equal(t, []string{"groups cannot be restored, so the restore cannot end, until you start 1 more broker: " +
		"__consumer_offsets cannot be created with offsets.topic.replication.factor=3 and 2 brokers"}, d.Warnings)

	d.restoredIn(brokersWithOrders(3, 1, 2))
	assert.Empty(t, d.Warnings, "after the restore")
}

func TestBackupStatusSaysWhyTheLagIsUnknown(t *testing.T) {
	assert.Contains(t, whyLagIsUnknown(nil), "no writer")
	assert.Contains(t, whyLagIsUnknown(&backupstore.Writer{Renewals: 1, LeaseMs: 60_000}), "has just started, and reports it every 20")
	assert.Contains(t, whyLagIsUnknown(&backupstore.Writer{Renewals: 2, Problem: "no source"}), "problem")
	assert.Empty(t, whyLagIsUnknown(&backupstore.Writer{Renewals: 2}))
}
