package health

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

func TestFindingsLeadWithTheCauseAndNameTheirPartitions(t *testing.T) {
	silent := func(err error) func(*cluster.Snapshot, []cluster.Partition) {
		return func(s *cluster.Snapshot, _ []cluster.Partition) {
			delete(s.Views, 3)
			s.Brokers[2].Host, s.Brokers[2].Port, s.Silent = "k3", 9092, map[int32]error{3: err}
		}
	}
	const unresponsive = "broker 3 is registered but does not respond at its advertised address k3:9092: %s. It leads 1 partition (orders-2)"
	for name, c := range map[string]struct {
		damage func(s *cluster.Snapshot, orders []cluster.Partition)
		want   []string // the expected summaries of the first findings
	}{
		"frozen": {silent(fmt.Errorf("request timed out: %w", context.DeadlineExceeded)), []string{fmt.Sprintf(unresponsive, "the request timed out")}},
		"port closed": {silent(fmt.Errorf("unable to dial: %w", &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)})),
			[]string{fmt.Sprintf(unresponsive, "connection refused")}},
		"wrong name": {silent(&net.DNSError{Name: "k3"}), []string{fmt.Sprintf(unresponsive, "the host name k3 does not resolve")}},
		"slow follower": {func(_ *cluster.Snapshot, p []cluster.Partition) { p[0].ISR = []int32{1, 2} },
			[]string{"broker 3 is behind in replication, which leaves 1 partition under-replicated (orders-0)"}},
		"offline directory": {func(s *cluster.Snapshot, p []cluster.Partition) {
			s.Dirs[1][0].Err, p[1].ISR, p[1].Offline = kerr.KafkaStorageError, []int32{2, 3}, []int32{1}
		}, []string{
			"log directory /d of broker 1 is offline after a failed read or write: the broker has offline replicas of 1 partition (orders-1)",
			"broker 1 has an offline log directory, which leaves 1 partition under-replicated (orders-1)",
		}},
		"directory offline for lack of space": {func(s *cluster.Snapshot, p []cluster.Partition) {
			s.Dirs[1][0].Err, s.Dirs[1][0].Full, p[1].ISR, p[1].Offline = kerr.KafkaStorageError, true, []int32{2, 3}, []int32{1}
		}, []string{
			"log directory /d of broker 1 is offline because its disk is full: the broker has offline replicas of 1 partition (orders-1)",
			"broker 1 has a full disk, which leaves 1 partition under-replicated (orders-1)",
		}},
		"offline replica in an online directory": {func(_ *cluster.Snapshot, p []cluster.Partition) { p[1].ISR, p[1].Offline = []int32{2, 3}, []int32{1} },
			[]string{"broker 1 has an offline replica, which leaves 1 partition under-replicated (orders-1)"}},
		"only replica down": {func(_ *cluster.Snapshot, p []cluster.Partition) {
			p[1].Leader, p[1].Replicas, p[1].ISR = -1, []int32{4, 5}, []int32{4, 5}
		}, []string{
			"broker 4 is down: it is not registered and has a replica of 1 partition (orders-1)",
			"brokers 4, 5 are down, which leaves 1 partition offline (orders-1): without a leader, produce and fetch fail",
			"broker 5 is down: it is not registered and has a replica of 1 partition (orders-1)",
		}},
		"one volume nearly full": {func(s *cluster.Snapshot, _ []cluster.Partition) {
			s.Dirs[1] = append(s.Dirs[1], cluster.Dir{Path: "/e", Total: 252e9, Usable: 36e9, Replicas: []cluster.DirReplica{
				{Partition: plan.Partition{Topic: "orders"}, Size: 1}, {Partition: plan.Partition{Topic: "orders", ID: 1}, Size: 9}}})
		}, []string{"the disk of log directory /e of broker 1 has only 36.0 GB of 252.0 GB (14%) free: a full disk stops the writes to its replicas. " +
			"The largest partitions are orders-1, orders-0"}},
		"skipped checks": {func(s *cluster.Snapshot, _ []cluster.Partition) {
			s.Unread = cluster.SkippedChecks{{What: "topic configs", Why: "ZooKeeper is unavailable"}, {What: "reassignments", Why: "ZooKeeper is unavailable"}}
		}, []string{"ZooKeeper is unavailable: 2 checks skipped (topic configs, reassignments)"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := healthyCluster()
			s.Groups, s.Brokers = nil, slices.Clone(s.Brokers)
			c.damage(s, s.Topics[1].Partitions)
			found, _ := diagnoseAt(s, "h:9092")
			require.GreaterOrEqual(t, len(found), len(c.want))
			for i, want := range c.want {
				assert.Equal(t, want, found[i].Summary)
			}
		})
	}
}

func TestFindingsListUserPartitionsBeforeInternalOnes(t *testing.T) {
	assert.Equal(t, "4 partitions (orders-0, __consumer_offsets-0, __consumer_offsets-1 and 1 more)",
		countAndNames([]string{"__consumer_offsets-0", "__consumer_offsets-1", "__remote_log_metadata-0", "orders-0"}))
}
