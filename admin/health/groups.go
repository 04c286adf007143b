package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/diagnose/lag"
)

func (d doctor) groupNames() []string { return slices.Sorted(maps.Keys(d.s.Groups)) }

func (d doctor) describeGroup(name string) []string {
	if !pastable(name) {
		return nil
	}
	return []string{d.commandWithOperands("group describe", nil, name)}
}

func (d doctor) groupStatus(name string) lag.Verdict {
	return lag.Judge(lag.Group{State: d.s.GroupStates[name], Partitions: d.s.Groups[name]})
}

// groupStatuses finds the groups whose consumers need attention, and those whose progress is not
// known yet.
func (d doctor) groupStatuses() (found []Finding) {
	pending := Finding{Rule: "group_progress_unknown", Severity: Note, Summary: "groups with records to consume whose progress is not known yet",
		Advice: "run doctor again later; if the brokers are Apache Kafka, observe for longer than the groups' commit interval, " +
			"as with --stall-time 2m --timeout 3m",
		Inspect: []string{d.command("group list")}}
	for _, name := range d.groupNames() {
		v := d.groupStatus(name)
		f := Finding{Severity: Warning, Subjects: []string{name}, Summary: fmt.Sprintf("group %s is %s", name, v.Reason), Inspect: d.describeGroup(name)}
		named := d.partitionsInVerdict(name, v)
		if len(named) > 0 {
			f.Subjects = nil
			for _, p := range named {
				f.Subjects = append(f.Subjects, name+" "+p.Partition.String())
			}
		}
		switch {
		case v.Pending:
			pending.Subjects = append(pending.Subjects, name)
			continue
		case v.Status == lag.Stalled:
			f.Rule, f.Summary = "group_stalled", f.Summary+", with "+backlogText(named)+"; "+consumersText(d.s.GroupStates[name], named)
			f.Advice = "check the consumer's log and threads, and restart it if it is stuck; ignore this if it stores its offsets elsewhere"
		case v.Status == lag.Blocked:
			f.Rule = "group_blocked"
			f.Advice = "make that producer commit or abort, or wait for its transaction.timeout.ms; restarting the consumer does not help"
		case v.Status == lag.Rebalancing && v.Bad:
			f.Rule = "group_rebalancing"
			f.Advice = "check that member's log: it restarts, or exceeds max.poll.interval.ms or session.timeout.ms; ignore this during a deployment"
		case v.Status == lag.Growing:
			total, _ := cluster.TotalLag(d.s.Groups[name])
			f.Rule, f.Summary = "group_lag_growing", fmt.Sprintf("the lag of group %s is %d and %s", name, total, v.Reason)
			f.Advice = "add consumers, up to one per partition, or make them faster; ignore this during a short burst"
		default:
			continue
		}
		found = append(found, f)
	}
	return append(found, findingIfAffected(pending)...)
}

// partitionsInVerdict returns those of a group's partitions that v names, such as the stalled ones.
func (d doctor) partitionsInVerdict(group string, v lag.Verdict) (list []cluster.GroupPartition) {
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
func (d doctor) consumerProtocolGroups() []Finding {
	const advice = "nothing, unless you go back to Apache Kafka: then run 'barnabas group prepare-handback' first"
	inspect := []string{d.command("group prepare-handback", "--dry-run")}
	groups := Finding{Rule: "consumer_protocol_groups", Severity: Note, Subjects: d.s.ConsumerProtocolGroups, Advice: advice, Inspect: inspect,
		Summary: "groups that use the consumer protocol (KIP-848), which Apache Kafka on ZooKeeper cannot serve"}
	records := Finding{Rule: "consumer_protocol_records", Severity: Note, Advice: advice, Inspect: inspect,
		Summary: "partitions with records of former consumer protocol groups (KIP-848), which Apache Kafka 2.x cannot load"}
	for _, p := range d.s.ConsumerRecords {
		records.Subjects = append(records.Subjects, p.String())
	}
	return slices.Concat(findingIfAffected(groups), findingIfAffected(records))
}

// unconsumedLagFindings finds lag that no member consumes, and lag that is not known.
func (d doctor) unconsumedLagFindings() []Finding {
	empty := Finding{Rule: "group_without_members", Severity: Note, Summary: "groups with lag and no members",
		Advice:  "start the consumers, or delete the group if it is no longer used",
		Inspect: []string{d.command("group list", "--state", "empty")}}
	unknown := Finding{Rule: "lag_unknown", Severity: Unknown, Summary: "groups whose lag is unknown: the log end offset could not be fetched",
		Advice: "bring the partitions' leaders back, or use a principal with Describe on the topics", Inspect: []string{d.command("group list")}}
	for _, name := range d.groupNames() {
		list := d.s.Groups[name]
		if total, _ := cluster.TotalLag(list); d.groupStatus(name).Status == lag.NoMembers {
			empty.Subjects = append(empty.Subjects, fmt.Sprintf("%s (lag %s)", name, lagText(total, list)))
		}
		for _, p := range list {
			if p.End < 0 && p.Current >= 0 && p.Unknown() != "no_such_partition" {
				unknown.Subjects = append(unknown.Subjects, name+" "+p.Partition.String())
			}
		}
	}
	return slices.Concat(findingIfAffected(empty), findingIfAffected(unknown))
}

func (d doctor) offsetsOutOfRange() []Finding {
	const active = "offsets can be reset only while the group has no members; " +
		"its consumers continue from auto.offset.reset and clear this with their next commit"
	lost := newSplitFinding(Finding{Rule: "offsets_before_start", Severity: Warning,
		Summary: "groups whose committed offset is below the log start offset: records were deleted before they were consumed",
		Advice:  "reset the group to the log start offset, and consider a longer retention"}, active)
	beyond := newSplitFinding(Finding{Rule: "offsets_beyond_end", Severity: Warning,
		Summary: "groups whose committed offset is beyond the log end offset: the partition was truncated or the topic re-created",
		Advice:  "reset the group to the log end offset, or to the offset at which it should continue"}, active)
	expired := Finding{Rule: "offsets_before_start", Severity: Note,
		Summary: "groups whose committed offset is below the log start offset of a partition with nothing left to consume",
		Advice:  "nothing if only transaction markers followed; otherwise records were deleted before they were consumed, so consider a longer retention"}
	gone := Finding{Rule: "offsets_of_missing_topics", Severity: Note,
		Summary: "groups with offsets for partitions that do not exist", Advice: "nothing: the offsets expire"}
	for _, group := range d.groupNames() {
		state := d.s.GroupStates[group]
		resettable := pastable(group) && (state == "" || state == "Empty")
		for _, p := range d.s.Groups[group] {
			subject := group + " " + p.Partition.String()
			reset := func(to string) string {
				if !resettable {
					return ""
				}
				return d.commandWithOperands("group reset", []string{"--topic", fmt.Sprintf("%s:%d", p.Partition.Topic, p.Partition.ID), to}, group)
			}
			start, known := d.s.Starts[p.Partition]
			switch {
			case p.Current < 0:
			case known && p.Current < start && p.Drained():
				expired.Subjects = append(expired.Subjects, subject)
			case known && p.Current < start:
				lost.add(subject, reset("--to-earliest"))
			case p.End >= 0 && p.Current > p.End:
				beyond.add(subject, reset("--to-latest"))
			case p.Unknown() == "no_such_partition":
				gone.Subjects = append(gone.Subjects, subject)
			}
		}
	}
	return slices.Concat(lost.findings(), beyond.findings(), findingIfAffected(expired), findingIfAffected(gone))
}
