package health

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

type reports = map[int32]extension.LivenessReport

// snapshotWithReports returns a snapshot in which every broker has the given failure detection
// reports and fences.
func snapshotWithReports(all reports, fences ...extension.Fence) *cluster.Snapshot {
	s := healthyCluster()
	s.Liveness = map[int32]*extension.Liveness{}
	for id, r := range all {
		s.Liveness[id] = &extension.Liveness{Broker: &id, TimeoutMs: 3000, Current: r, Published: all, Fences: fences}
	}
	return s
}

func withSilentBroker(s *cluster.Snapshot, id int32, err error) *cluster.Snapshot {
	s.Silent = map[int32]error{id: err}
	delete(s.Views, id)
	s.Liveness[id].Outdated = true
	if err != cluster.ErrOutdatedMetadata {
		delete(s.Liveness, id)
	}
	return s
}

func TestEmptyLivenessReportsAreHealthy(t *testing.T) {
	found, _ := diagnoseAt(snapshotWithReports(reports{1: {}, 2: {}, 3: {}}), "h:9092")
	assert.Empty(t, found)
}

func TestFailuresAreNamedByTheirCause(t *testing.T) {
	stalled := extension.LivenessReport{Stalled: []string{"/d"}}
	silent := func(ids ...int32) extension.LivenessReport { return extension.LivenessReport{Silent: ids} }
	disk := extension.Fence{Broker: 3, Cause: extension.FenceStalled, Dirs: []string{"/d"}}
	dead := extension.Fence{Broker: 3, Cause: extension.FenceSilent, Peers: []int32{1, 2}}
	link := extension.Fence{Broker: 3, Cause: extension.FenceBrokenLink, Peers: []int32{2}}
	noZooKeeper := snapshotWithReports(reports{1: {}, 2: {}, 3: stalled})
	for _, l := range noZooKeeper.Liveness {
		l.Published = nil
	}
	oneWay := reports{1: {}, 2: silent(3), 3: {UnheardBy: []int32{2}}}
	all := []string{"__consumer_offsets-0", "orders-0", "orders-1", "orders-2"}
	for name, c := range map[string]struct {
		s        *cluster.Snapshot
		rules    []string
		summary  string
		subjects []string
		fenced   []int32
	}{
		"stalled disk": {withSilentBroker(snapshotWithReports(reports{1: {}, 2: {}, 3: stalled}, disk), 3, cluster.ErrOutdatedMetadata), []string{"disk_stalled", "metadata_outdated"},
			"the disk of broker 3 is stalled: reads from or writes to log directory /d hang or take seconds. Broker 3 is fenced. Writes to 4 partitions may still wait for it", append([]string{"broker 3:/d"}, all...), []int32{3}},
		"most disks":       {snapshotWithReports(reports{1: {}, 2: stalled, 3: stalled}), []string{"disk_stalled", "disk_stalled"}, "not fenced: the disks of most brokers", nil, nil},
		"only disk":        {snapshotWithReports(reports{1: stalled}), []string{"disk_stalled"}, "not fenced: no other broker", nil, nil},
		"Kafka controller": {snapshotWithReports(reports{2: {}, 3: stalled}, disk), []string{"disk_stalled"}, "not fenced: the controller, broker 1, is Apache Kafka", nil, nil},
		"no ZooKeeper":     {noZooKeeper, []string{"disk_stalled"}, "not fenced: the reports cannot be written to ZooKeeper", nil, nil},
		"dead host": {withSilentBroker(snapshotWithReports(reports{1: silent(3), 2: silent(3), 3: {}}, dead), 3, context.DeadlineExceeded), []string{"broker_silent", "broker_not_answering"},
			"broker 3 does not respond to brokers 1, 2: its process, its host or its network has failed. Broker 3 is fenced", nil, []int32{3}},
		"one witness": {withSilentBroker(snapshotWithReports(reports{1: silent(2), 2: {}}), 2, context.DeadlineExceeded), []string{"broker_silent", "broker_not_answering"},
			"Broker 2 is not fenced yet", nil, nil},
		"cut from all peers": {snapshotWithReports(reports{1: silent(3), 2: silent(3), 3: silent(1, 2)}, dead), []string{"link_broken"},
			"the network between broker 3 and brokers 1, 2 is broken: requests from brokers 1, 2 to broker 3 and from broker 3 to brokers 1, 2 get no response", nil, []int32{3}},
		"one direction": {snapshotWithReports(oneWay, link), []string{"link_broken"},
			"requests from broker 2 to broker 3 get no response. Broker 3 is fenced", []string{"link between brokers 2 and 3", "orders-1", "orders-2"}, []int32{3}},
		"link, and the tool is cut off too": {withSilentBroker(snapshotWithReports(oneWay, link), 3, context.DeadlineExceeded), []string{"link_broken", "broker_not_answering"}, "cannot reach broker 3 either, so its advertised.listeners may be wrong", nil, []int32{3}},
		"not confirmed yet":                 {snapshotWithReports(reports{1: silent(2), 2: {}, 3: {}}), []string{"link_broken"}, "Broker 2 is not fenced: only the partitions that need this link", nil, nil},
	} {
		t.Run(name, func(t *testing.T) {
			found, _ := diagnoseAt(c.s, "h:9092")
			var names []string
			for _, f := range found {
				names = append(names, f.Rule)
				assert.Equal(t, finding.Critical, f.Severity)
				assert.NotEmpty(t, f.Advice)
			}
			require.Equal(t, c.rules, names)
			assert.Contains(t, found[0].Summary, c.summary)
			if c.subjects != nil {
				assert.Equal(t, c.subjects, found[0].Subjects)
			}
			assert.Equal(t, c.fenced, Fenced(c.s))
		})
	}
}

func TestAnIsolatedBootstrapBrokerSaysNothingOfTheController(t *testing.T) {
	s := &cluster.Snapshot{Controller: -1, Liveness: map[int32]*extension.Liveness{3: {TimeoutMs: 3000, Outdated: true, Current: extension.LivenessReport{Silent: []int32{1, 2}}}}}
	found, counts := Examine(s)
	require.Equal(t, []string{"critical link_broken", "critical metadata_outdated"}, rules(found))
	assert.Equal(t, []string{"link between brokers 1 and 3", "link between brokers 2 and 3"}, found[0].Subjects)
	assert.Equal(t, -1, counts.Known(s).Offline)
}

func TestStuckPartitionsAreGroupedByTheirBrokers(t *testing.T) {
	s := healthyCluster()
	for id, behind := range [][]int32{{3}, {3}, nil} {
		s.Stuck = append(s.Stuck, cluster.StuckPartition{Partition: plan.Partition{Topic: "orders", ID: int32(id)}, Leader: 1, Behind: behind})
	}
	found, _ := Examine(s)
	require.Equal(t, slices.Repeat([]string{"critical writes_stuck"}, 2), rules(found))
	assert.Equal(t, []string{"orders-2"}, found[0].Subjects)
	assert.Equal(t, "replication from broker 1 to broker 3 has stopped: the high watermark of 2 partitions has not advanced for 5s, and produce with acks=all waits (orders-0, orders-1)", found[1].Summary)
}
