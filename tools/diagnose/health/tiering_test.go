package health

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
)

// tieredCluster is healthyCluster with orders tiered. The first replica of each broker leads.
func tieredCluster() *cluster.Snapshot {
	s := snapshotWithScrubbers()
	s.Damage[3] = new(*s.Damage[1])
	s.Topics[1].Settings["remote.storage.enable"], s.Topics[1].Settings["local.retention.ms"] = "true", "3600000"
	for id, status := range s.Damage {
		status.Tiering = &extension.Tiering{Store: "s3://b/"}
		for i := range int32(3) {
			status.Tiering.Replicas = append(status.Tiering.Replicas, extension.TieredReplica{Topic: "orders", Partition: (id - 1 + i) % 3, Leader: i == 0, Known: true})
		}
	}
	return s
}

func TestTieringFindings(t *testing.T) {
	const minute = 60_000
	lag := func(s *cluster.Snapshot, replica int, ms int64) *extension.TieredReplica {
		r := &s.Damage[2].Tiering.Replicas[replica]
		r.LagBytes, r.LagSegments, r.LagMs = 5000, 5, ms
		return r
	}
	for name, c := range map[string]struct {
		change     func(s *cluster.Snapshot)
		want, text string
	}{
		"healthy":           {func(*cluster.Snapshot) {}, "", ""},
		"a short lag":       {func(s *cluster.Snapshot) { lag(s, 0, 9*minute) }, "", ""},
		"a follower's lag":  {func(s *cluster.Snapshot) { lag(s, 1, 99*minute) }, "", ""},
		"copying is paused": {func(s *cluster.Snapshot) { lag(s, 0, 99*minute).CopyDisabled = true }, "", ""},
		"a long lag": {func(s *cluster.Snapshot) { lag(s, 0, 11*minute).Blocked = "damage" },
			"warning upload_lagging", "orders-1 (5.0 kB for 11m: damage)"},
		"a follower's disk fills": {func(s *cluster.Snapshot) {
			lag(s, 0, 2*minute)
			s.Liveness = map[int32]*extension.Liveness{1: {Process: &extension.Process{Disks: []extension.Disk{{Path: "/d", Total: 9000, Usable: 7200, Headroom: 7200, Growth: 1, WindowMs: 1}}}}}
		}, "critical upload_lagging", "a disk of broker 1 will be full in about 2h"},
		"one failed request": {func(s *cluster.Snapshot) {
			s.Damage[1].Tiering.StoreFailure = &extension.TieringFailure{Error: "503", Since: 900}
		},
			"warning remote_store_failing", "503"},
		"the store is down": {func(s *cluster.Snapshot) {
			s.Damage[1].Tiering.StoreFailure = &extension.TieringFailure{Error: "503", Since: 900}
			s.Damage[3].Tiering.StoreFailure = &extension.TieringFailure{Error: "refused", Since: 2 * minute}
		}, "critical remote_store_failing", "s3://b/ has been failing for 2m on broker 1, broker 3"},
		"a restarted log": {func(s *cluster.Snapshot) { s.Damage[1].Tiering.Replicas[0].SupersededEpoch = new(int32(0)) },
			"warning remote_history_hidden", "orders-0 (up to leader epoch 0)"},
		"loading": {func(s *cluster.Snapshot) { s.Damage[1].Tiering.Replicas[1].Known = false }, "unknown remote_metadata_loading", "broker 1"},
		"the metadata topic is offline": {func(s *cluster.Snapshot) {
			s.Damage[1].Tiering.Replicas[1].Known, s.Damage[1].Tiering.MetadataFailure = false, &extension.TieringFailure{Error: "no leader", Since: minute}
		}, "critical remote_metadata_failing", "no leader"},
		"a broker without tiering": {func(s *cluster.Snapshot) { s.Damage[3].Tiering = nil }, "critical tiered_storage_off", "broker 3"},
		"Kafka leads":              {func(s *cluster.Snapshot) { s.Damage[3] = nil }, "note upload_lag_not_reported", "orders-2"},
		"unreferenced objects": {func(s *cluster.Snapshot) { s.Damage[2].Tiering.Unreferenced = 3 },
			"warning remote_objects_unreferenced", "broker 2 (3 objects"},
		"no local retention": {func(s *cluster.Snapshot) { s.Topics[1].Settings["local.retention.ms"] = "-2" }, "note local_retention_not_set", "orders"},
		"the metadata expires": {func(s *cluster.Snapshot) {
			s.Topics[0].Name, s.Topics[0].Settings = cluster.RemoteMetadataTopic, map[string]string{"retention.ms": "604800000"}
		}, "critical remote_metadata_expires", "--config retention.ms=-1"},
		"the metadata is tiered": {func(s *cluster.Snapshot) {
			s.Topics[0].Name, s.Topics[0].Settings = cluster.RemoteMetadataTopic, map[string]string{"remote.storage.enable": "true"}
		}, "warning internal_topic_tiered", "--config remote.storage.enable=false"},
		"the metadata has few replicas": {func(s *cluster.Snapshot) {
			s.Topics[0].Name, s.Topics[0].ReplicationFactor, s.Topics[0].MinISR, s.Topics[0].Settings = cluster.RemoteMetadataTopic, 2, 1, nil
		}, "warning remote_metadata_few_replicas", "--replication-factor 3"},
	} {
		s := tieredCluster()
		c.change(s)
		found, _ := diagnoseAt(s, "h:9092")
		if c.want == "" {
			assert.Empty(t, found, name)
			continue
		}
		require.Equal(t, []string{c.want}, rules(found), name)
		assert.Contains(t, fmt.Sprint(found[0]), c.text, name)
		assert.NotEmpty(t, found[0].Advice, name)
	}
}
