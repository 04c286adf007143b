package migrate

import (
	"cmp"
	"fmt"
	"slices"

	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
)

// Decision says whether brokers can be replaced now.
type Decision string

// The decisions.
const (
	Go        Decision = "go"
	NoGo      Decision = "no_go"
	Undecided Decision = "unknown"
)

// Entry is a finding as the JSON of migrate check has it.
type Entry struct {
	Rule     string           `json:"rule"`
	Severity finding.Severity `json:"severity"`
	Brokers  []int32          `json:"brokers"`  // empty if it concerns the cluster
	Subjects []string         `json:"subjects"` // configs, topics, partitions or files
	Cause    string           `json:"cause"`
	Remedy   string           `json:"remedy"`
	Commands []string         `json:"commands"`
}

// Broker is a registered broker. What could not be read is nil.
type Broker struct {
	ID         int32   `json:"id"`
	Address    string  `json:"address"`
	Controller bool    `json:"controller"`
	Software   *string `json:"software"` // kafka or barnabas
	Release    *string `json:"release"`  // of Kafka
	Protocol   *string `json:"protocol_version"`
}

// Report is the result of Judge.
type Report struct {
	Decision   Decision `json:"verdict"`
	ClusterID  string   `json:"cluster_id"`
	Brokers    []Broker `json:"brokers"`
	Findings   []Entry  `json:"findings"`
	NotChecked []string `json:"not_checked"` // left to a later step; the decision does not cover it
	Steps      []Step   `json:"steps"`
}

// Options are the operator's choices, which the commands in a report repeat.
type Options struct {
	health.Connection
	AllowDowntime bool // partitions may be unavailable while a broker is replaced
	// AssumeUnchanged is the operator's word that Kafka runs with the values and files that cannot be
	// compared.
	AssumeUnchanged bool
}

type judge struct {
	*Facts
	Options
	report *Report
}

// Judge returns the decision, the findings and the steps.
func Judge(f *Facts, o Options) *Report {
	r := &Report{ClusterID: f.Snapshot.ClusterID, Brokers: []Broker{}, Findings: []Entry{}, NotChecked: []string{}}
	j := &judge{f, o, r}
	j.listBrokers()
	if j.isKRaft() {
		j.add(finding.Finding{Rule: "kraft_cluster", Severity: finding.Blocker, Summary: "the cluster runs in KRaft mode, and Barnabas needs ZooKeeper",
			Advice: "brokers cannot be replaced one by one; copy the cluster, or revert a migration that is not finalized (docs/migration.md)"})
		r.Decision, r.Steps = NoGo, copySteps()
		return r
	}
	for _, rule := range []func(){
		j.health, j.versions, j.znodes, j.brokerConfigs, j.tiering, j.mirroredTopics, j.shareGroups, j.topicConfigs, j.hiddenTopics, j.availability,
		j.rangeACLs, j.host, j.logs, j.jmx,
	} {
		rule()
	}
	rank := map[finding.Severity]int{finding.Blocker: 0, finding.Unknown: 1, finding.Warning: 2, finding.Note: 3}
	slices.SortStableFunc(r.Findings, func(a, b Entry) int { return cmp.Compare(rank[a.Severity], rank[b.Severity]) })
	r.Decision = Go
	if len(r.Findings) > 0 {
		r.Decision = cmp.Or(map[finding.Severity]Decision{finding.Blocker: NoGo, finding.Unknown: Undecided}[r.Findings[0].Severity], Go)
	}
	r.Steps = withEmptyLists(j.steps())
	return r
}

// add records a finding. Those with the same text become one, with the brokers and subjects of all.
func (j *judge) add(f finding.Finding) {
	at := slices.IndexFunc(j.report.Findings, func(o Entry) bool {
		return o.Rule == f.Rule && o.Severity == f.Severity && o.Cause == f.Summary && o.Remedy == f.Advice
	})
	if at < 0 {
		at = len(j.report.Findings)
		j.report.Findings = append(j.report.Findings, Entry{f.Rule, f.Severity, []int32{}, []string{}, f.Summary, f.Advice, []string{}})
	}
	to := &j.report.Findings[at]
	to.Brokers, to.Subjects, to.Commands = union(to.Brokers, f.BrokerIDs()), union(to.Subjects, f.Subjects), union(to.Commands, f.Commands)
}

// union appends the items that list lacks, in their order.
func union[T comparable](list, more []T) []T {
	seen := make(map[T]bool, len(list))
	for _, item := range list {
		seen[item] = true
	}
	for _, item := range more {
		if !seen[item] {
			list, seen[item] = append(list, item), true
		}
	}
	return list
}

func (j *judge) notChecked(format string, args ...any) {
	j.report.NotChecked = append(j.report.NotChecked, fmt.Sprintf(format, args...))
}
