package health

import (
	"cmp"
	"fmt"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// deletionFindings returns one finding for each obstacle that deletions wait for. A deletion that is
// under way has no obstacle, and no finding.
func deletionFindings(s *cluster.Snapshot) (found []finding.Finding) {
	if s.Deletions == nil {
		return nil
	}
	var obstacles []extension.PendingDeletion
	for _, d := range s.Deletions.Pending {
		if d.Obstacle() == "" {
			continue
		}
		at := slices.IndexFunc(obstacles, func(o extension.PendingDeletion) bool { return o.Obstacle() == d.Obstacle() })
		if at < 0 {
			at = len(obstacles)
			obstacles = append(obstacles, d)
			found = append(found, finding.Finding{Rule: "deletion_waiting", Cause: finding.Brokers(d.Brokers()...)})
		}
		found[at].Add(d.Topic, finding.Topic(d.Topic))
	}
	for i, d := range obstacles {
		f := &found[i]
		f.Summary = fmt.Sprintf("the deletion of %s (%s) waits for %s; no topic can be created under such a name until then",
			phrase.Count(len(f.Subjects), "topic"), phrase.FirstFew(f.Subjects, 3), d.Obstacle())
		if !d.WaitsForBroker() {
			f.Severity = finding.Note
		}
	}
	return found
}

// deletionRemedy names the brokers. All topics of the finding wait for the same ones.
func (d doctor) deletionRemedy(f *finding.Finding) {
	f.Advice = cmp.Or(d.s.Deletions.Of(f.Subjects[0]).Remedy(), "wait for the reassignment to complete")
}

// removedTopicFindings warns of the topics whose znodes were removed by hand. The summary names both
// remedies, because health shows no advice, and a restart would do harm before anyone ran doctor.
func removedTopicFindings(s *cluster.Snapshot) []finding.Finding {
	if s.Deletions == nil || len(s.Deletions.Removed) == 0 {
		return nil
	}
	f := finding.Finding{Rule: "topic_not_in_zookeeper"}
	for _, name := range s.Deletions.Removed {
		f.Add(name, finding.Topic(name))
	}
	f.Summary = fmt.Sprintf("the znodes of %s (%s) were removed from ZooKeeper; each broker serves such a topic only until it restarts, and no leaders "+
		"are elected. To keep it, restart no broker, and put its znodes back in one transaction; to get rid of it, run 'barnabas topic delete'",
		phrase.Count(len(f.Subjects), "topic"), phrase.FirstFew(f.Subjects, 3))
	return []finding.Finding{f}
}
