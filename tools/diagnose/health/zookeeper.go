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

// zooKeeperFindings reports ZooKeeper problems. It trusts the brokers over the direct check, since
// a server that is unreachable from here may only be behind a firewall.
func zooKeeperFindings(z cluster.ZooKeeper) []finding.Finding {
	var troubled []string
	for _, s := range z.Servers {
		if s.State != cluster.ServerServing && s.State != cluster.ServerUnknown {
			troubled = append(troubled, fmt.Sprintf("%s (%s)", s.Address, s.Detail))
		}
	}
	serving := z.Count(cluster.ServerServing)
	if z.State != cluster.ZooKeeperUnavailable {
		if serving+z.Count(cluster.ServerNoQuorum) == 0 {
			return nil
		}
		return findingIfAffected(finding.Finding{Rule: "zookeeper_servers_down", Subjects: troubled, About: []finding.Subject{finding.ZooKeeper()},
			Summary: fmt.Sprintf("%d of %s down, out of the quorum or not reachable from here: "+
				"the ensemble tolerates fewer failures", len(troubled), phrase.Count(len(z.Servers), "ZooKeeper server"))})
	}
	var brokers []string
	evidence := ""
	for _, id := range slices.Sorted(maps.Keys(z.Failed)) {
		brokers = append(brokers, brokerText(id))
		if evidence == "" {
			evidence = fmt.Sprintf(" (broker %d: %s)", id, cluster.Explain(z.Failed[id]))
		}
	}
	if len(z.Reached) > 0 || serving > 0 {
		return []finding.Finding{{Rule: "zookeeper_disconnected", Subjects: slices.Concat(brokers, troubled), About: finding.Brokers(slices.Sorted(maps.Keys(z.Failed))...),
			Summary: fmt.Sprintf("%s cannot reach ZooKeeper, although ZooKeeper serves other clients%s", strings.Join(brokers, ", "), evidence)}}
	}
	cause := "ZooKeeper is unavailable"
	switch {
	case z.Count(cluster.ServerNoQuorum) > 0:
		cause = "ZooKeeper has no quorum"
	case z.Count(cluster.ServerUnresponsive) > 0:
		cause = "ZooKeeper accepts connections but does not respond"
	case z.Count(cluster.ServerUnreachable) > 0:
		cause = "ZooKeeper is down or unreachable"
	}
	if troubled == nil {
		troubled = []string{"ZooKeeper"}
	}
	return []finding.Finding{{Rule: "zookeeper_unavailable", Subjects: troubled, About: []finding.Subject{finding.ZooKeeper(), finding.Cluster()},
		Summary: cause + evidence + ": no leader elections, ISR changes or admin requests, and the brokers' metadata may be stale"}}
}
