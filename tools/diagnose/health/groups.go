package health

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/lag"
	"barnabas/tools/plan"
)

func (d doctor) groupNames() []string { return slices.Sorted(maps.Keys(d.s.Groups)) }

func (d doctor) describeGroup(name string) []string {
	if !pastable(name) {
		return nil
	}
	return []string{d.commandWithOperands("group describe", nil, name)}
}

func (d doctor) groupStatus(name string) verdict.Verdict {
	return lag.Judge(lag.Group{State: d.s.GroupStates[name], Partitions: d.s.Groups[name]})
}

// groupStatuses finds the groups whose consumers need attention, and those whose progress is not
// known yet.
func (d doctor) groupStatuses() (found []finding.Finding) {
	pending := finding.Finding{Rule: "group_progress_unknown", Summary: "groups with records to consume whose progress is not known yet",
		Inspect: []string{d.command("group list")}}
	uncommitted := finding.Finding{Rule: "group_never_commits", Inspect: pending.Inspect,
		Summary: "groups that have had members for over a minute and no commit: after a restart they begin at auto.offset.reset, and repeat or skip records"}
	waits := obstaclesOf(d.s)
	for _, name := range d.groupNames() {
		v := d.groupStatus(name)
		f := finding.Finding{Summary: fmt.Sprintf("group %s is %s", name, v.Reason), Inspect: d.describeGroup(name)}
		named := d.partitionsInVerdict(name, v)
		for _, p := range named {
			f.Add(groupPartitionText(name, p), finding.Group(name), subjectOf(p.Partition))
		}
		if len(named) == 0 {
			f.Add(name, finding.Group(name))
		}
		stuck, places := d.stuckGroup(name, v, waits)
		if v.Restarts {
			found = append(found, findingIfAffected(stuck)...)
		}
		switch {
		case d.s.GroupsTooLarge[name] != "":
			d.explainTooLarge(&f, name)
		case v.Status == verdict.Stalled && isShareGroup(named):
			continue // see stuckQueue
		case v.Status == verdict.Stalled:
			f.LagText = f.Summary + ", with " + backlogText(named)
			f.Rule, f.Summary = "group_stalled", f.LagText+"; "+consumersText(d.s.GroupStates[name], named)
			waits.explain(&f, name, named)
			if places != "" && f.Advice == "" {
				f.Summary, f.Inspect = f.Summary+". It is at "+places, append(f.Inspect, stuck.Inspect...)
				f.Advice = remedyOf(f.Rule) + ". If it fails on a record, " + stuck.Advice
			}
		case v.Status == verdict.Blocked:
			f.Rule, f.Cause = "group_blocked", slices.DeleteFunc(slices.Clone(f.About), finding.Group(name).Contains)
		case v.Status == verdict.Rebalancing && v.Bad:
			f.Rule = "group_rebalancing"
		case v.Status == verdict.Growing:
			total, _ := cluster.TotalLag(d.s.Groups[name])
			f.LagText = fmt.Sprintf("the lag of group %s is %s and %s", name, lagText(total, d.s.Groups[name]), v.Reason)
			f.Rule, f.Summary = "group_lag_growing", f.LagText
			if !waits.unreadable(&f, d.s.Groups[name]) && !waits.quota(&f, name) {
				blameOnePartition(&f, d.s.Groups[name])
			}
		case v.Undecided() || v.Status == verdict.NoMembers: // a consumer may exit when its fetch fails
			f.Rule, f.Summary = "group_waiting", "group "+name+" is held back"
			if !waits.unreadable(&f, d.s.Groups[name]) && !(v.Pending && waits.beforeFirstCommit(&f, name, d.s.Groups[name])) {
				if v.NeverCommits {
					uncommitted.Add(name, finding.Group(name))
				} else if v.Pending {
					pending.Add(name, finding.Group(name))
				}
				continue
			}
		default:
			continue
		}
		found = append(found, f)
	}
	d.sortByLag(found)
	return slices.Concat(found, findingIfAffected(uncommitted), findingIfAffected(pending))
}

// explainTooLarge makes f the finding for a group whose rebalances fail, because the coordinator
// cannot write the members' subscriptions and assignments.
func (d doctor) explainTooLarge(f *finding.Finding, name string) {
	f.Rule = "group_rebalancing"
	f.Summary = fmt.Sprintf("group %s cannot complete a rebalance, because %s", name, d.s.GroupsTooLarge[name])
	f.Advice = "raise that config of __consumer_offsets well above the batch's size with `barnabas topic alter`, " +
		"or give the group fewer members or topics. Its members get UNKNOWN_SERVER_ERROR meanwhile"
}

// blameOnePartition corrects the advice on a growing lag that is nearly all in one of a topic's partitions.
// The members of a share group do divide one partition.
func blameOnePartition(f *finding.Finding, list []cluster.GroupPartition) {
	total, _ := cluster.TotalLag(list)
	for _, p := range list {
		sibling := func(o cluster.GroupPartition) bool {
			return o.Partition.Topic == p.Partition.Topic && o.Partition != p.Partition
		}
		if n, known := p.Lag(); known && p.Queue == nil && 100*n >= hotPercent*total && slices.ContainsFunc(list, sibling) {
			f.Summary += fmt.Sprintf(". Nearly all of it is in %v", p.Partition)
			f.Advice = "more consumers do not help: check that the producer's key is not constant, or make that partition's consumer faster"
			return
		}
	}
}

// sortByLag orders the findings of each rule among themselves, the group with the largest lag first.
func (d doctor) sortByLag(found []finding.Finding) {
	type lagging struct {
		finding.Finding
		lag int64
	}
	byRule := map[string][]lagging{}
	for _, f := range found {
		total, _ := cluster.TotalLag(d.s.Groups[f.About[0].Group])
		byRule[f.Rule] = append(byRule[f.Rule], lagging{f, total})
	}
	for _, rule := range slices.Sorted(maps.Keys(byRule)) {
		slices.SortStableFunc(byRule[rule], func(a, b lagging) int { return cmp.Compare(b.lag, a.lag) })
	}
	for i, f := range found {
		found[i] = byRule[f.Rule][0].Finding
		byRule[f.Rule] = byRule[f.Rule][1:]
	}
}

// partitionsInVerdict returns those of a group's partitions that v names, such as the stalled ones.
func (d doctor) partitionsInVerdict(group string, v verdict.Verdict) (list []cluster.GroupPartition) {
	named := map[plan.Partition]bool{}
	for _, k := range v.Partitions {
		named[plan.Partition{Topic: k.Topic, ID: k.ID}] = true
	}
	for _, p := range d.s.Groups[group] {
		if named[p.Partition] {
			list = append(list, p)
		}
	}
	return list
}

func groupPartitionText(group string, p cluster.GroupPartition) string {
	return group + " " + p.Partition.String()
}

func backlogText(list []cluster.GroupPartition) string {
	if total, known := cluster.TotalLag(list); known {
		return "lag " + lagText(total, list)
	}
	return "records and no committed offset"
}

func consumersText(state string, list []cluster.GroupPartition) string {
	members := map[string]bool{}
	for _, p := range list {
		if p.Member != nil {
			members[fmt.Sprintf("%s at %s", p.Member.ClientID, strings.TrimPrefix(p.Member.ClientHost, "/"))] = true
		}
	}
	switch clients := slices.Sorted(maps.Keys(members)); {
	case cluster.Rebalancing(state):
		return "it is rebalancing"
	case len(clients) == 0:
		return "its consumers commit without being members"
	default:
		return "its members heartbeat: " + strings.Join(clients[:min(len(clients), 3)], ", ")
	}
}

func lagText(total int64, list []cluster.GroupPartition) string {
	if cluster.UnknownLags(list) > 0 {
		return fmt.Sprint("at least ", total)
	}
	return fmt.Sprint(total)
}

// consumerProtocolGroups finds the KIP-848 groups and records that prevent a return to Apache
// Kafka.
func (d doctor) consumerProtocolGroups() []finding.Finding {
	inspect := []string{d.command("group prepare-handback", "--dry-run")}
	groups := finding.Finding{Rule: "consumer_protocol_groups", Inspect: inspect,
		Summary: "groups that use the consumer protocol (KIP-848), which Apache Kafka on ZooKeeper cannot serve"}
	records := finding.Finding{Rule: "consumer_protocol_records", Inspect: inspect,
		Summary: "partitions with records of former consumer protocol groups (KIP-848) or share groups, which Apache Kafka 2.x cannot load"}
	for _, name := range d.s.ConsumerProtocolGroups {
		groups.Add(name, finding.Group(name))
	}
	for _, p := range d.s.ConsumerRecords {
		records.Add(p.String(), subjectOf(p))
	}
	return slices.Concat(findingIfAffected(groups), findingIfAffected(records))
}

// unconsumedLagFindings finds lag that no member consumes, and lag that is not known.
func (d doctor) unconsumedLagFindings() []finding.Finding {
	empty := finding.Finding{Rule: "group_without_members", Summary: "groups with lag and no members",
		Inspect: []string{d.command("group list", "--state", "empty")}}
	unknown := finding.Finding{Rule: "lag_unknown", Summary: "groups whose lag is unknown: the log end offset could not be fetched", Inspect: []string{d.command("group list")}}
	offline := unknown
	offline.Summary = "groups that wait for an offline partition, and whose lag is therefore unknown"
	newLeader := unknown
	newLeader.Summary = "groups whose lag is unknown: the high watermark of a new leader has not caught up (OFFSET_NOT_AVAILABLE)"
	newLeader.Advice = "wait a moment or, if the partitions are under min ISR, bring their other replicas back"
	for _, name := range d.groupNames() {
		list := d.s.Groups[name]
		if total, _ := cluster.TotalLag(list); d.groupStatus(name).Status == verdict.NoMembers {
			empty.Add(fmt.Sprintf("%s (lag %s)", name, lagText(total, list)), finding.Group(name))
		}
		for _, p := range list {
			switch {
			case p.Unknown() == "no_leader", errors.Is(p.Fault, kerr.LeaderNotAvailable): // also without a commit
				offline.Add(groupPartitionText(name, p), finding.Group(name))
				offline.Cause = append(offline.Cause, subjectOf(p.Partition))
			case p.Unknown() == "offset_not_available":
				newLeader.Add(groupPartitionText(name, p), finding.Group(name))
			case p.End < 0 && p.Current >= 0 && p.Unknown() != "no_such_partition":
				unknown.Add(groupPartitionText(name, p), finding.Group(name))
			}
		}
	}
	return slices.Concat(findingIfAffected(empty), findingIfAffected(offline), findingIfAffected(newLeader), findingIfAffected(unknown))
}

func (d doctor) offsetsOutOfRange() []finding.Finding {
	const active = "offsets can be reset only while the group has no members; " +
		"its consumers continue from auto.offset.reset and clear this with their next commit"
	lost := newSplitFinding(finding.Finding{Rule: "offsets_before_start",
		Summary: "groups whose committed offset is below the log start offset: records were deleted before they were consumed"}, active)
	beyond := newSplitFinding(finding.Finding{Rule: "offsets_beyond_end",
		Summary: "groups whose committed offset is beyond the log end offset: the partition was truncated or the topic re-created"}, active)
	expired := finding.Finding{Rule: "offsets_before_start", Severity: finding.Note,
		Summary: "groups whose committed offset is below the log start offset of a partition with nothing left to consume",
		Advice:  "nothing is needed if only transaction markers followed the committed offset; otherwise records were deleted before they were consumed, so consider a longer retention"}
	gone := finding.Finding{Rule: "offsets_of_missing_topics",
		Summary: "groups with offsets for partitions that do not exist"}
	for _, group := range d.groupNames() {
		state := d.s.GroupStates[group]
		resettable := pastable(group) && (state == "" || state == "Empty")
		for _, p := range d.s.Groups[group] {
			reset := func(to string) string {
				if !resettable {
					return ""
				}
				return d.commandWithOperands("group reset", []string{"--topic", fmt.Sprintf("%s:%d", p.Partition.Topic, p.Partition.ID), to}, group)
			}
			start, known := d.s.Starts[p.Partition]
			switch {
			case p.Current < 0:
			case p.Queue != nil && p.Current < start && (state != "Empty" || p.Queue.Status == nil):
				// The next fetch moves the start offset, and the one that Kafka reports trails.
			case known && p.Current < start && p.Drained():
				expired.Add(groupPartitionText(group, p), finding.Group(group))
			case known && p.Current < start:
				lost.add(groupPartitionText(group, p), reset("--to-earliest"), finding.Group(group))
			case p.End >= 0 && p.Current > p.End:
				beyond.add(groupPartitionText(group, p), reset("--to-latest"), finding.Group(group))
			case p.Unknown() == "no_such_partition":
				gone.Add(groupPartitionText(group, p), finding.Group(group))
			}
		}
	}
	return slices.Concat(lost.findings(), beyond.findings(), findingIfAffected(expired), findingIfAffected(gone))
}
