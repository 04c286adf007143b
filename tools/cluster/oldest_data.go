package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/cleanup"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/plan"
)

func (c *Cluster) cleanupOf(ctx context.Context, brokers []int32, q extension.LogDirsQuery) (map[int32]*extension.Cleanup, map[int32]error) {
	return requestEachBroker(ctx, brokers, func(ctx context.Context, id int32) (*extension.Cleanup, error) {
		return callLogDirs(ctx, retryOnceRequestor{c.client.Broker(int(id))}, extension.CleanupSubject, q)
	})
}

// explainingBrokers returns the Barnabas brokers that have reported their log directories, and whose
// release explains its logs and its coordinators. That release is the first to report its time.
func (s *Snapshot) explainingBrokers() []int32 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s.ClockOffsets)), func(id int32) bool { return s.Damage[id] == nil })
}

// readOverdueLogs finds the replicas that should have shrunk. Those are only warnings, so a failure does
// not affect the health status.
func (c *Cluster) readOverdueLogs(ctx context.Context, s *Snapshot) {
	all, failures := c.cleanupOf(ctx, s.explainingBrokers(), extension.LogDirsQuery{Cleanup: &extension.CleanupQuery{OnlyOverdue: true}})
	s.Overdue = map[int32][]cleanup.Wait{}
	for id, report := range all {
		if report != nil {
			s.Overdue[id] = report.Waits
		}
	}
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		s.recordSkippedCheck(OtherCheck, fmt.Sprintf("retention and compaction on broker %d", id), failures[id], true)
	}
}

// OldestData asks the leaders why the oldest data of the topics' partitions is still there. The result
// has at least one entry for each partition, by topic. What a leader does not report is cleanup.Unknown.
func (c *Cluster) OldestData(ctx context.Context, topics []Topic) map[string][]cleanup.Wait {
	q, leaders := extension.LogDirsQuery{Cleanup: &extension.CleanupQuery{}}, map[int32]bool{}
	if len(topics) == 1 {
		q.Topic = topics[0].Name
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if !p.Unavailable() {
				leaders[p.Leader] = true
			}
		}
	}
	reports, failures := c.cleanupOf(ctx, slices.Collect(maps.Keys(leaders)), q)
	byReplica := map[Replica][]cleanup.Wait{}
	for id, report := range reports {
		if report == nil {
			continue
		}
		for _, w := range report.Waits {
			replica := Replica{plan.Partition{Topic: w.Topic, ID: w.Partition}, id}
			byReplica[replica] = append(byReplica[replica], w)
		}
	}
	all := map[string][]cleanup.Wait{}
	for _, t := range topics {
		for _, p := range t.Partitions {
			waits := byReplica[Replica{plan.Partition{Topic: t.Name, ID: p.ID}, p.Leader}]
			if waits == nil {
				why := whyUnexplained(p, reports[p.Leader], failures[p.Leader])
				waits = []cleanup.Wait{{Topic: t.Name, Partition: p.ID, Reason: cleanup.Unknown, Error: why}}
			}
			all[t.Name] = append(all[t.Name], waits...)
		}
	}
	return all
}

func whyUnexplained(p Partition, report *extension.Cleanup, err error) string {
	switch {
	case p.Unavailable():
		return "the partition has no leader"
	case isDenied(err):
		return "the principal lacks Describe on the cluster"
	case errors.Is(err, context.DeadlineExceeded):
		return "the leader did not respond in time"
	case err != nil && !isUnsupported(err):
		return "the request to the leader has failed: " + Explain(err)
	case report == nil:
		return "the leader runs Apache Kafka, or lacks this feature"
	}
	return "the leader's log is offline"
}
