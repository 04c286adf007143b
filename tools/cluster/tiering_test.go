package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/plan"
)

func TestTiersTakeTheLagFromTheLeaderOnly(t *testing.T) {
	status := func(replicas ...extension.TieredReplica) *extension.StorageStatus {
		return &extension.StorageStatus{Tiering: &extension.Tiering{Replicas: replicas}}
	}
	follower := extension.TieredReplica{Topic: "t", Known: true, LocalStart: 3, RemoteEnd: 90, RemoteBytes: 900, RemoteSegments: 9, LagBytes: 1, LagSegments: 1}
	leader := extension.TieredReplica{Topic: "t", Leader: true, Known: true, LocalStart: 50, RemoteEnd: 80, RemoteBytes: 800, RemoteSegments: 8,
		LagBytes: 2000, LagSegments: 2, LagMs: 120_000}
	ofKafka := follower
	ofKafka.Partition = 1
	s := &Snapshot{
		Damage: map[int32]*extension.StorageStatus{1: status(follower, ofKafka), 3: status(follower), 4: nil, 5: {},
			2: status(leader, extension.TieredReplica{Topic: "t", Partition: 2, Leader: true, LocalStart: 7})},
		Topics: []Topic{
			{Name: "plain", Partitions: []Partition{{}}, Settings: map[string]string{tieredConfig: "false"}},
			{Name: "t", Partitions: []Partition{{ID: 0}, {ID: 1}, {ID: 2}, {ID: 3}}, Settings: map[string]string{tieredConfig: "true"}},
		},
	}
	at := func(id int32) plan.Partition { return plan.Partition{Topic: "t", ID: id} }
	tiers := s.Tiers()
	assert.Equal(t, Tiers{
		at(0): {50, 79, 800, 8, 2000, 2, 2 * time.Minute, ""},
		at(1): {-1, 89, 900, 9, -1, -1, -1, ""},
		at(2): {7, -1, -1, -1, -1, -1, -1, ""},
		at(3): UnknownTier(),
	}, tiers)
	assert.Equal(t, "2.0 kB for 2m", tiers[at(0)].LagText())
	assert.Equal(t, Tier{-1, -1, 1700, 17, -1, -1, -1, ""}, tiers[at(0)].Plus(tiers[at(1)]))
	assert.Equal(t, "unknown", tiers.ByTopic()["t"].RemoteText())

	w := &World{Tiers: tiers, WithoutTiering: []int32{5}}
	notes, warnings := w.TieringRemarks([]plan.Change{
		{Partition: at(0), Adds: []int32{5}}, {Partition: at(3)}, {Partition: plan.Partition{Topic: "plain"}, Adds: []int32{5}},
	})
	assert.Equal(t, []string{"new replicas of tiered partitions (1) copy only the local segments; the remote ones (size: 800 B) stay where they are"}, notes)
	assert.Equal(t, []string{"broker 5 has remote.log.storage.system.enable=false, so its new replicas of tiered partitions such as t-0 would be offline"}, warnings)
}
