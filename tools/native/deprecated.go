package native

import (
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/tools/cluster"
	"barnabas/tools/cluster/clients"
	"barnabas/tools/cluster/zkgroups"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/documents"
)

// BrokersDocument is the document of `broker list`.
//
// Deprecated: Read `barnabas broker list -o json` or /api/v1/cluster.
func BrokersDocument(s *cluster.Snapshot) any { return documents.BrokersOf(s) }

// TopicsDocument is the document of `topic list`.
//
// Deprecated: Read `barnabas topic list -o json` or /api/v1/topics.
func TopicsDocument(topics []cluster.Topic) any { return documents.TopicsOf(topics) }

// GroupsDocument is the document of `group list`.
//
// Deprecated: Read `barnabas group list -o json` or /api/v1/groups.
func GroupsDocument(
	groups []cluster.ListedGroup, described kadm.DescribedGroups,
	partitions map[string][]cluster.GroupPartition, failures map[string]error,
) any {
	return PartialGroupsDocument(groups, described, partitions, failures, nil)
}

// PartialGroupsDocument is GroupsDocument with the reason why groups are missing, or nil.
//
// Deprecated: Read `barnabas group list -o json` or /api/v1/groups.
func PartialGroupsDocument(
	groups []cluster.ListedGroup, described kadm.DescribedGroups,
	partitions map[string][]cluster.GroupPartition, failures map[string]error, missing error,
) any {
	return documents.GroupsOf(zkgroups.Groups{Listed: groups, Described: described, Partitions: partitions, Failures: failures}, missing)
}

// ClientsDocument is the document of `client list --all`.
//
// Deprecated: Read `barnabas client list --all -o json` or /api/v1/clients.
func ClientsDocument(v *clients.View) any { return documents.ClientsOf(v, v.Clients) }

// VerdictDocument is the document of `health` and `doctor`.
//
// Deprecated: Read `barnabas health -o json` or /api/v1/health.
func VerdictDocument(s *cluster.Snapshot, findings []health.Finding, counts health.Counts) any {
	return documents.HealthOf(s, findings, counts)
}

// Connection is how the commands in doctor's findings connect, from any working directory.
//
// Deprecated: Use a health.Connection with an absolute CommandConfig.
func Connection(bootstrap, commandConfig string) health.Connection {
	return documents.Connection(bootstrap, commandConfig)
}
