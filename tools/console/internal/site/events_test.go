package site

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/consoletest"
	"barnabas/tools/console/internal/core"
)

func TestChangesBetweenSnapshotsBecomeEvents(t *testing.T) {
	gone := consoletest.WithoutBroker(2)
	gone.Controller = 1
	assert.Equal(t, []string{
		"broker: broker 2 is down: it is no longer registered",
		"controller: broker 1 became the controller",
		"isr: broker 2 left the ISR of orders-0, orders-1, orders-2",
		"leader: broker 3 became the leader of orders-1",
	}, texts(core.Changes(consoletest.ThreeBrokers(), gone)))
	assert.Equal(t, []string{
		"broker: broker 2 is registered",
		"controller: broker 2 became the controller",
		"isr: broker 2 rejoined the ISR of orders-0, orders-1, orders-2",
		"leader: broker 2 became the leader of orders-1",
	}, texts(core.Changes(gone, consoletest.ThreeBrokers())))
	assert.Empty(t, core.Changes(consoletest.ThreeBrokers(), consoletest.ThreeBrokers()))
}

func TestAnEventTellsItsBroker(t *testing.T) {
	down := core.Changes(consoletest.ThreeBrokers(), consoletest.WithoutBroker(2))[0]
	assert.True(t, core.IsAboutBroker(down, 2))
	assert.False(t, core.IsAboutBroker(down, 1))
	stored := core.Event{Kind: "broker", Text: "broker 21 is down: it is no longer registered"}
	assert.True(t, core.IsAboutBroker(stored, 21))
	assert.False(t, core.IsAboutBroker(stored, 2))
}

func TestAnUncleanElectionIsABadEvent(t *testing.T) {
	ledBy := func(id, epoch int32) *cluster.Snapshot {
		s := consoletest.ThreeBrokers()
		p := &s.Topics[0].Partitions[0]
		p.Leader, p.LeaderEpoch, p.ISR = id, epoch, []int32{id}
		return s
	}
	leaderEvent := func(before, after *cluster.Snapshot) string {
		list := slices.DeleteFunc(core.Changes(before, after), func(e core.Event) bool { return e.Kind != "leader" })
		require.Len(t, list, 1)
		return fmt.Sprint(list[0].Bad, " ", list[0].Text)
	}
	before, after := ledBy(1, 4), ledBy(2, 5)
	assert.Equal(t, "true broker 2 became the leader of orders-0 and was not in the last known ISR: the election may have been unclean",
		leaderEvent(before, after), "Kafka's controller records nothing")
	before.Losses, after.Losses, after.Damage = &extension.Losses{}, &extension.Losses{}, map[int32]*extension.StorageStatus{2: {}}
	assert.Equal(t, "false broker 2 became the leader of orders-0", leaderEvent(before, after), "two restarts between the snapshots")
	after.Losses.Topics = []extension.TopicLosses{{Topic: "orders", Losses: []extension.Loss{
		{Cause: extension.LossUnclean, Leader: 2, LeaderEpoch: 5, End: 7, Committed: 10},
	}}}
	assert.Equal(t, "true orders-0: offsets 7-9 are lost: broker 2 leads from epoch 5 after an unclean election", leaderEvent(before, after))
	assert.Empty(t, core.Changes(after, after))
}

func texts(list []core.Event) []string {
	var out []string
	for _, e := range list {
		out = append(out, e.Kind+": "+e.Text)
	}
	return out
}
