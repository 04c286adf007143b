package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// earlyExpiryFindings reports the log directories that have deleted replayed records for lack of space.
func earlyExpiryFindings(s *cluster.Snapshot) (found []finding.Finding) {
	for _, id := range slices.Sorted(maps.Keys(s.Liveness)) {
		l := s.Liveness[id]
		if l == nil || l.Process == nil {
			continue
		}
		for _, e := range l.Process.EarlyExpiries {
			named := e.Partitions[:min(len(e.Partitions), 3)]
			names := strings.Join(named, ", ")
			if more := e.Count - len(named); more > 0 {
				names += fmt.Sprintf(" and %d more", more)
			}
			found = append(found, finding.Finding{
				Rule: "records_expired_early", Severity: finding.Warning, Subjects: []string{brokerText(id) + ":" + e.Path}, Partitions: e.Partitions,
				About: append([]finding.Subject{finding.Directory(id, e.Path)}, partitionSubjects(e.Partitions)...),
				Summary: fmt.Sprintf("log directory %s of broker %d lacked space, and deleted %s of %s by their timestamps, although records among them "+
					"had arrived within retention.ms. The last such deletion was %s ago",
					e.Path, id, phrase.Count(int(e.Offsets), "offset"), names, phrase.Span(e.Last.Duration())),
			})
		}
	}
	return found
}
