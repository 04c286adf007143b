package health

import (
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/extension"
)

func TestAFullDiskGetsACommandIfRetentionCanFreeIt(t *testing.T) {
	for name, c := range map[string]struct {
		policy, tiered string
		size           int64
		want           []string
	}{
		"plain":       {"delete", "false", 8 << 30, []string{"--config retention.bytes=4294967296 orders"}},
		"tiered":      {"delete", "true", 8 << 30, []string{"--config local.retention.bytes=4294967296 orders"}},
		"compacted":   {"compact", "false", 8 << 30, nil},
		"other files": {"delete", "false", 1 << 20, nil},
	} {
		s := healthyCluster()
		s.Topics[1].Settings = map[string]string{"cleanup.policy": c.policy, "remote.storage.enable": c.tiered}
		s.Dirs[1] = []cluster.Dir{{Path: "/d", Total: 10 << 30, Usable: 100 << 20, Full: true,
			Replicas: []cluster.DirReplica{{Partition: plan.Partition{Topic: "orders"}, Size: c.size}}}}
		found, _ := Doctor(s, "h:9092")
		require.Equal(t, "disk_full", found[0].Rule, name)
		require.Contains(t, found[0].Summary, "refuses produce requests", name)
		require.Len(t, found[0].Commands, len(c.want), name)
		for i, want := range c.want {
			require.Contains(t, found[0].Commands[i], want, name)
		}
	}
}

func TestNoElectionIsAdvisedForAFullOrDamagedPreferredReplica(t *testing.T) {
	s := healthyCluster()
	for i := range s.Topics[1].Partitions {
		p := &s.Topics[1].Partitions[i]
		p.Leader = p.Replicas[1]
	}
	s.Dirs[1] = []cluster.Dir{{Path: "/d", Full: true, Replicas: []cluster.DirReplica{{Partition: plan.Partition{Topic: "orders"}}}}}
	s.Damage = map[int32]*extension.StorageStatus{2: {Ranges: []extension.DamagedRange{{Topic: "orders", Partition: 1}}}}
	found, _ := Doctor(s, "h:9092")
	var advised []string
	for _, f := range found {
		if f.Rule == "leaders_not_preferred" && len(f.Commands) > 0 {
			advised = append(advised, f.Subjects...)
		}
	}
	require.Equal(t, []string{"orders-2"}, advised)
}
