package health

import (
	"fmt"
	"slices"

	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// excuseRestarts lowers the findings that every restart causes to warnings, if all their brokers were
// stopped on purpose. What clients suffer from, such as an offline partition, stays critical.
func excuseRestarts(s *cluster.Snapshot, found []finding.Finding) []finding.Finding {
	var restarting []finding.Subject
	for _, b := range s.Brokers {
		if l := s.Liveness[b.ID]; l != nil {
			restarting = append(restarting, finding.Brokers(l.Restarting...)...)
		}
	}
	unexplained := func(subject finding.Subject) bool { return !slices.Contains(restarting, subject) }
	for i, f := range found {
		// A broker that does not respond has the partitions that it still leads in Partitions.
		if !f.PartOfRestart() || len(f.Partitions) > 0 {
			continue
		}
		blamed := slices.Concat(f.Cause, finding.Brokers(f.BrokerIDs()...))
		if len(blamed) == 0 || slices.ContainsFunc(blamed, unexplained) {
			continue
		}
		found[i].Severity = finding.Warning
		found[i].Summary += fmt.Sprintf(". This is expected for up to %.0f minutes after a controlled shutdown", extension.RestartTime.Minutes())
	}
	return found
}
