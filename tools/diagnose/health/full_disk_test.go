package health

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

func TestAFullDiskGetsACommandIfRetentionCanFreeIt(t *testing.T) {
	for name, c := range map[string]struct {
		policy, tiered string
		size           int64
		want           []string
	}{
		"plain":        {"delete", "false", 8 << 30, []string{"--config retention.bytes=4294967296 orders"}},
		"tiered":       {"delete", "true", 8 << 30, []string{"--config local.retention.bytes=4294967296 orders"}},
		"compacted":    {"compact", "false", 8 << 30, nil},
		"1.5 segments": {"delete", "false", 3 << 29, []string{"--config retention.bytes=536870912 orders"}},
		"one segment":  {"delete", "false", 1 << 29, nil},
		"other files":  {"delete", "false", 1 << 20, nil},
	} {
		s := healthyCluster()
		s.Topics[1].Settings = map[string]string{"cleanup.policy": c.policy, "remote.storage.enable": c.tiered, "segment.bytes": "1073741824"}
		s.Dirs[1] = []cluster.Dir{{Path: "/d", Total: 10 << 30, Usable: 100 << 20, Full: true,
			Replicas: []cluster.DirReplica{{Partition: plan.Partition{Topic: "orders"}, Size: c.size}}}}
		found, _ := diagnoseAt(s, "h:9092")
		require.Equal(t, "disk_full", found[0].Rule, name)
		require.Contains(t, found[0].Summary, "refuses produce requests", name)
		require.Len(t, found[0].Commands, len(c.want), name)
		for i, want := range c.want {
			require.Contains(t, found[0].Commands[i], want, name)
		}
	}
}

func TestAFillingDiskIsAFindingWithAnEstimate(t *testing.T) {
	s := healthyCluster()
	s.Topics[1].Settings = map[string]string{"cleanup.policy": "delete", "segment.bytes": "1073741824", "max.message.bytes": "5000000"}
	s.Dirs[1] = []cluster.Dir{{Path: "/d", Total: 100 << 20, Usable: 61 << 20,
		Replicas: []cluster.DirReplica{{Partition: plan.Partition{Topic: "orders"}, Size: 30 << 20}}}}
	process := &extension.Process{Disks: []extension.Disk{{Path: "/d", Usable: 61 << 20, Headroom: 60 << 20, Growth: 1 << 19, WindowMs: 30_000}}}
	s.Liveness = map[int32]*extension.Liveness{1: {Process: process}}
	filling := func() []finding.Finding {
		found, _ := diagnoseAt(s, "h:9092")
		return slices.DeleteFunc(found, func(f finding.Finding) bool { return f.Rule != "disk_filling" })
	}
	require.Empty(t, filling(), "growth that has not lasted")
	for level, severity := range map[extension.FillLevel]finding.Severity{extension.FillWarning: finding.Warning, extension.FillCritical: finding.Critical} {
		process.Disks[0].Filling = level
		f := filling()[0]
		require.Equal(t, severity, f.Severity)
		require.Contains(t, f.Summary, "/d of broker 1 will be full in about 2m (an estimate)")
		require.Contains(t, f.Commands[0], "--config segment.bytes=5000000 --config retention.bytes=5000000 orders", "a batch must still fit")
	}
	s.Dirs[1][0].Full = true
	require.Empty(t, filling(), "it is disk_full now")
}

func TestADirectoryThatIsOfflineForLackOfSpaceSaysSo(t *testing.T) {
	s := healthyCluster()
	s.Dirs[1] = []cluster.Dir{{Path: "/d", Total: -1, Usable: -1, Err: kerr.KafkaStorageError, Full: true}}
	require.Equal(t, "log directory /d of broker 1 is offline because its disk is full", dirFindings(s)[0].Summary)
}

func TestNoElectionIsAdvisedForAFullOrDamagedPreferredReplica(t *testing.T) {
	s := healthyCluster()
	for i := range s.Topics[1].Partitions {
		p := &s.Topics[1].Partitions[i]
		p.Leader = p.Replicas[1]
	}
	s.Dirs[1] = []cluster.Dir{{Path: "/d", Full: true, Replicas: []cluster.DirReplica{{Partition: plan.Partition{Topic: "orders"}}}}}
	s.Damage = map[int32]*extension.StorageStatus{2: {Ranges: []extension.DamagedRange{{Topic: "orders", Partition: 1}}}}
	found, _ := diagnoseAt(s, "h:9092")
	var advised []string
	for _, f := range found {
		if f.Rule == "leaders_not_preferred" && len(f.Commands) > 0 {
			advised = append(advised, f.Subjects...)
		}
	}
	require.Equal(t, []string{"orders-2"}, advised)
}

func TestNoRecordsOfASmallTopicAreDeletedForALargeCompactedOne(t *testing.T) {
	s := healthyCluster()
	s.Topics[1].Settings = map[string]string{"cleanup.policy": "delete", "segment.bytes": "1000000"}
	s.Topics = append(s.Topics, cluster.Topic{Name: "state", Settings: map[string]string{"cleanup.policy": "compact"}})
	diagnose := func(orders, state int64) finding.Finding {
		s.Dirs[1] = []cluster.Dir{{Path: "/d", Total: 10e9, Usable: 1e8, Full: true, Replicas: []cluster.DirReplica{
			{Partition: plan.Partition{Topic: "orders"}, Size: orders}, {Partition: plan.Partition{Topic: "state"}, Size: state}}}}
		found, _ := diagnoseAt(s, "h:9092")
		return found[0]
	}
	f := diagnose(5e8, 9e9)
	require.Empty(t, f.Commands)
	require.Contains(t, f.Advice, "cannot shorten the largest topic, state")
	require.NotContains(t, f.Summary, "take only")
	require.Len(t, diagnose(4e9, 5e9).Commands, 1)
	require.Contains(t, diagnose(1e8, 1e8).Summary, "Its replicas take only 200.0 MB of the 9.9 GB that are used or reserved")
}
