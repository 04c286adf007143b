// Package health has the rules behind the commands "barnabas health" and "barnabas doctor": what is
// wrong with a cluster, what is at risk, and which command fixes it. It is pure: the same snapshot
// gives the same findings in the same order.
package health

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/plan"
)

// Counts are a cluster's totals, such as its numbers of topics and of offline partitions.
type Counts struct {
	Topics              int `json:"topics"`
	Partitions          int `json:"partitions"`
	Offline             int `json:"offline_partitions"`
	UnderReplicated     int `json:"under_replicated_partitions"`
	UnderMinISR         int `json:"under_min_isr_partitions"`
	NotPreferred        int `json:"leaders_not_preferred"`
	Reassigning         int `json:"reassigning_partitions"`
	FailedDirs          int `json:"failed_log_dirs"`
	BrokersNotAnswering int `json:"brokers_not_answering"`
}

// Known replaces with -1 each count that is 0 only because its data could not be fetched.
func (c Counts) Known(s *cluster.Snapshot) Counts {
	// No broker supplied metadata; see cluster.ErrNoMetadata.
	if len(s.Brokers) == 0 {
		return Counts{-1, -1, -1, -1, -1, -1, -1, -1, -1}
	}
	if c.UnderMinISR == 0 && len(s.Unread) > 0 && slices.ContainsFunc(s.Topics, func(t cluster.Topic) bool { return t.MinISR == 0 }) {
		c.UnderMinISR = -1
	}
	if s.Moves == nil {
		c.Reassigning = -1
	}
	if c.FailedDirs == 0 && slices.ContainsFunc(s.Brokers, func(b cluster.Broker) bool { return s.Dirs[b.ID] == nil }) {
		c.FailedDirs = -1
	}
	return c
}

// Status is the overall health of a cluster.
type Status string

// The values of Status.
const (
	StatusHealthy   Status = "healthy"
	StatusUnhealthy Status = "unhealthy"
	StatusUnknown   Status = "unknown" // nothing critical was found, but a check could not be made
)

// StatusOf derives the cluster's status from findings.
func StatusOf(findings []finding.Finding) Status {
	has := func(s finding.Severity) bool {
		return slices.ContainsFunc(findings, func(f finding.Finding) bool { return f.Severity == s })
	}
	switch {
	case has(finding.Critical), slices.ContainsFunc(findings, finding.Finding.PartOfRestart):
		return StatusUnhealthy
	case has(finding.Unknown):
		return StatusUnknown
	}
	return StatusHealthy
}

// Healthy tells whether every check was made and none found anything critical.
func Healthy(findings []finding.Finding) bool { return StatusOf(findings) == StatusHealthy }

// problemPartitions holds the partition lists that one pass over the topics collects.
type problemPartitions struct {
	offline, underReplicated, underMinISR, notPreferred []string
	// byUnregisteredBroker lists, for each broker that is not registered, the partitions with a
	// replica on it.
	byUnregisteredBroker map[int32][]string
}

func classifyPartitions(s *cluster.Snapshot) (problemPartitions, Counts) {
	e := problemPartitions{byUnregisteredBroker: map[int32][]string{}}
	c := Counts{Topics: len(s.Topics), Reassigning: len(s.Moves), BrokersNotAnswering: len(s.Silent)}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			c.Partitions++
			name := plan.Partition{Topic: t.Name, ID: p.ID}.String()
			if p.Unavailable() {
				e.offline = append(e.offline, name)
			}
			if p.UnderReplicated() {
				e.underReplicated = append(e.underReplicated, name)
			}
			if impact.UnderMinISR(s, t, p) {
				e.underMinISR = append(e.underMinISR, name)
			}
			if leaderNotPreferred(p) {
				e.notPreferred = append(e.notPreferred, name)
			}
			for _, id := range p.Replicas {
				if !registered(s, id) {
					e.byUnregisteredBroker[id] = append(e.byUnregisteredBroker[id], name)
				}
			}
		}
	}
	c.Offline, c.UnderReplicated, c.UnderMinISR, c.NotPreferred = len(e.offline), len(e.underReplicated), len(e.underMinISR), len(e.notPreferred)
	for _, id := range slices.Sorted(maps.Keys(s.Dirs)) {
		for _, d := range s.Dirs[id] {
			if d.Err != nil {
				c.FailedDirs++
			}
		}
	}
	return e, c
}

// leaderNotPreferred reports whether a partition's leader is not its preferred replica. It returns
// false while a reassignment is still adding that replica.
func leaderNotPreferred(p cluster.Partition) bool {
	return !p.Unavailable() && p.Leader != p.Preferred() && !slices.Contains(p.Adding, p.Preferred())
}

func registered(s *cluster.Snapshot, id int32) bool {
	return slices.ContainsFunc(s.Brokers, func(b cluster.Broker) bool { return b.ID == id })
}

// Examine finds what is wrong now. The most urgent fault is first, and each fault is followed by
// its effects.
func Examine(s *cluster.Snapshot) ([]finding.Finding, Counts) {
	e, counts := classifyPartitions(s)
	found := slices.Concat(zooKeeperFindings(s.ZooKeeper), livenessFindings(s), brokerFindings(s), metadataRefusalFindings(s))
	found = blameConnectionLimits(s, found)
	for _, id := range slices.Sorted(maps.Keys(e.byUnregisteredBroker)) {
		names := e.byUnregisteredBroker[id]
		found = append(found, finding.Finding{Rule: "broker_missing", Subjects: names, About: append(finding.Brokers(id), partitionSubjects(names)...),
			Summary: fmt.Sprintf("broker %d is down: it is not registered and has %s%s", id, replicaCountText(len(names)), NamesText(names))})
	}
	if why := noControllerReason(s); why != "" {
		f := aboutCluster("controller_missing", why+", so there is no active controller: no leader elections, and no topics are created or deleted")
		if s.Controller >= 0 {
			f.Cause = finding.Brokers(s.Controller)
		}
		found = append(found, f)
	}
	var moving []string
	for _, p := range slices.SortedFunc(maps.Keys(s.Moves), plan.Partition.Compare) {
		moving = append(moving, p.String())
	}
	found = slices.Concat(found, dirFindings(s), earlyExpiryFindings(s), stuckWatermarkFindings(s),
		symptom(s, finding.Finding{Rule: "offline_partitions", Subjects: e.offline}),
		symptom(s, finding.Finding{Rule: "under_min_isr_partitions", Subjects: e.underMinISR}),
		symptom(s, finding.Finding{Rule: "under_replicated_partitions", Subjects: e.underReplicated}),
		lossFindings(s), damageFindings(s), tieringFindings(s), mirrorFindings(s), disagreements(s.Disagreements()), skippedChecks(s),
		symptom(s, finding.Finding{Rule: "leaders_not_preferred", Subjects: e.notPreferred}),
		findingIfAffected(finding.Finding{Rule: "reassignments", Subjects: moving, About: partitionSubjects(moving),
			Summary: fmt.Sprintf("%s being reassigned (%s)", partitionCountText(len(moving)), phrase.FirstFew(moving, 3))}),
		hangingTransactions(s), certificateFindings(s), coordinatorFindings(s, true), topicIDFindings(s),
		recopyFindings(s), removedTopicFindings(s), deletionFindings(s), memoryFindings(s), nearLimitFindings(s),
	)
	return finding.Join(excuseRestarts(s, found)), counts
}

func aboutCluster(rule, summary string) finding.Finding {
	return finding.Finding{Rule: rule, Summary: summary, Subjects: []string{"cluster"}, About: []finding.Subject{finding.Cluster()}}
}

// noControllerReason returns why the cluster appears to have no active controller, or "".
func noControllerReason(s *cluster.Snapshot) string {
	switch {
	// Without metadata, it is unknown whether there is a controller.
	case errors.Is(s.MetadataError(), cluster.ErrOutdatedMetadata):
	case s.Controller < 0 && len(s.Brokers) == 0:
		return cluster.ErrNoMetadata.Error()
	case s.Controller < 0:
		return "no broker has been elected"
	case !registered(s, s.Controller):
		return brokerText(s.Controller) + " was the controller and is down"
	case s.ControllerInactive:
		return brokerText(s.Controller) + " responds NOT_CONTROLLER"
	}
	return ""
}

// disagreements returns one finding each for the controller and the broker list, and one for all
// partition leaders.
func disagreements(list []cluster.Disagreement) []finding.Finding {
	var found []finding.Finding
	var leaders []string
	example := ""
	for _, d := range list {
		text := disagreementText(d)
		if d.Partition != "" {
			leaders = append(leaders, d.Partition)
			if example == "" {
				example = text
			}
			continue
		}
		found = append(found, aboutCluster(d.What+"_disagreement",
			fmt.Sprintf("brokers disagree on the %s: %s", strings.Replace(d.What, "brokers", "live brokers", 1), text)))
	}
	if leaders != nil {
		found = append(found, finding.Finding{Rule: "metadata_disagreement", Subjects: leaders, About: partitionSubjects(leaders),
			Summary: fmt.Sprintf("brokers disagree on the leader of %s; for %s, %s", partitionCountText(len(leaders)), leaders[0], example)})
	}
	return found
}

func disagreementText(d cluster.Disagreement) string {
	var parts []string
	for _, id := range slices.Sorted(maps.Keys(d.Says)) {
		parts = append(parts, fmt.Sprintf("broker %d says %s", id, d.Says[id]))
	}
	return strings.Join(parts, ", ")
}

func brokerText(id int32) string { return "broker " + strconv.Itoa(int(id)) }

func partitionCountText(n int) string { return phrase.Count(n, "partition") }

func replicaCountText(n int) string {
	if n == 1 {
		return "a replica of 1 partition"
	}
	return "replicas of " + partitionCountText(n)
}
