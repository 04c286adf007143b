package health

import (
	"fmt"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// recopyFindings reports the followers that fetch a compacted log again.
func recopyFindings(s *cluster.Snapshot) []finding.Finding {
	var blocked, others []cluster.Recopy
	for _, r := range cluster.RecopiesIn(s.Dirs) {
		if r.State == extension.RecopyBlocked {
			blocked = append(blocked, r)
		} else {
			others = append(others, r)
		}
	}
	return append(recopyFinding("recopy_blocked", "cannot copy a compacted log again for lack of disk space", blocked),
		recopyFinding("recopies", "must copy a compacted log again before joining the ISR", others)...)
}

func recopyFinding(rule, what string, recopies []cluster.Recopy) []finding.Finding {
	f := finding.Finding{Rule: rule}
	var texts []string
	for i, r := range recopies {
		if i == 0 || recopies[i-1].Partition != r.Partition {
			f.Add(r.Partition.String(), subjectOf(r.Partition))
		}
		texts = append(texts, fmt.Sprintf("%s on broker %d (%s)", r.Partition, r.Broker, r.Progress()))
	}
	f.Summary = fmt.Sprintf("%s %s: %s", phrase.Count(len(recopies), "replica"), what, phrase.FirstFew(texts, 3))
	return findingIfAffected(f)
}
