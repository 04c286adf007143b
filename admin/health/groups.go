package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/admin/cluster"
	"barnabas/internal/lag"
)

func (d doctor) groupNames() []string { return slices.Sorted(maps.Keys(d.s.Groups)) }

func (d doctor) describeGroup(name string) []string {
	if !pastable(name) {
		return nil
	}
	return []string{d.commandOn("group describe", nil, name)}
}

// stalledGroups finds members that keep their session and commit nothing.
func (d doctor) stalledGroups() []Finding {
	var found []Finding
	for _, name := range d.groupNames() {
		rebalancing := cluster.Rebalancing(d.s.GroupStates[name])
		stalled := lag.StalledPartitions(d.group(name))
		if len(stalled) == 0 {
			continue
		}
		f := Finding{Rule: "group_stalled", Severity: Warning, Inspect: d.describeGroup(name),
			Advice: "check the consumer's log and threads, and restart it if it is stuck; ignore this if it commits less often or stores its offsets elsewhere"}
		members := map[string]bool{}
		for _, p := range stalled {
			f.Subjects = append(f.Subjects, name+" "+p.Partition.String())
			if p.Member != nil {
				members[fmt.Sprintf("%s at %s", p.Member.ClientID, strings.TrimPrefix(p.Member.ClientHost, "/"))] = true
			}
		}
		backlog := "records and no committed offset"
		if total, known := cluster.TotalLag(stalled); known {
			backlog = "lag " + lagText(total, stalled)
		}
		clients := slices.Sorted(maps.Keys(members))
		state := "its members heartbeat: " + strings.Join(clients[:min(len(clients), 3)], ", ")
		if rebalancing {
			state = "it is rebalancing"
		}
		verdict := lag.Judge(lag.Group{State: d.s.GroupStates[name], Partitions: stalled})
		f.Summary = fmt.Sprintf("group %s is %s, with %s; %s", name, verdict.Reason, backlog, state)
		found = append(found, f)
	}
	return found
}

func (d doctor) group(name string) lag.Group {
	return lag.Group{State: d.s.GroupStates[name], Partitions: d.s.Groups[name]}
}

// growingGroups finds groups that commit, but consume less than is produced.
func (d doctor) growingGroups() []Finding {
	var found []Finding
	for _, name := range d.groupNames() {
		if verdict := lag.Judge(d.group(name)); verdict.Status == lag.Growing {
			total, _ := cluster.TotalLag(d.s.Groups[name])
			found = append(found, Finding{Rule: "group_lag_growing", Severity: Warning, Subjects: []string{name}, Inspect: d.describeGroup(name),
				Summary: fmt.Sprintf("the lag of group %s is %d and %s", name, total, verdict.Reason),
				Advice:  "add consumers, up to one per partition, or make them faster; ignore this during a short burst"})
		}
	}
	return found
}

func lagText(total int64, list []cluster.GroupPartition) string {
	if cluster.UnknownLags(list) > 0 {
		return fmt.Sprint("at least ", total)
	}
	return fmt.Sprint(total)
}

// consumerProtocolGroups finds the groups and records that are in the way of going back to Kafka.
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
	return slices.Concat(one(groups), one(records))
}

// unattendedGroups finds lag that no member consumes, and lag that is not known.
func (d doctor) unattendedGroups() []Finding {
	empty := Finding{Rule: "group_without_members", Severity: Note, Summary: "groups with lag and no members",
		Advice:  "start the consumers, or delete the group if it is no longer used; consumers that call assign() commit without being members",
		Inspect: []string{d.command("group list", "--state", "empty")}}
	unknown := Finding{Rule: "lag_unknown", Severity: Unknown, Summary: "groups whose lag is unknown: the log end offset could not be fetched",
		Advice: "bring the partitions' leaders back, or use a principal with Describe on the topics", Inspect: []string{d.command("group list")}}
	for _, name := range d.groupNames() {
		list := d.s.Groups[name]
		if total, _ := cluster.TotalLag(list); lag.Unattended(d.group(name)) {
			empty.Subjects = append(empty.Subjects, fmt.Sprintf("%s (lag %s)", name, lagText(total, list)))
		}
		for _, p := range list {
			if p.End < 0 && p.Current >= 0 && p.Unknown() != "no_such_partition" {
				unknown.Subjects = append(unknown.Subjects, name+" "+p.Partition.String())
			}
		}
	}
	return slices.Concat(one(empty), one(unknown))
}

func (d doctor) offsetsOutOfRange() []Finding {
	const active = "offsets can be reset only while the group has no members; its consumers continue from auto.offset.reset and clear this with their next commit"
	lost := split(Finding{Rule: "offsets_before_start", Severity: Warning, Summary: "groups whose committed offset is below the log start offset: records were deleted before they were consumed",
		Advice: "reset the group to the log start offset, and consider a longer retention"}, active)
	beyond := split(Finding{Rule: "offsets_beyond_end", Severity: Warning, Summary: "groups whose committed offset is beyond the log end offset: the partition was truncated or the topic re-created",
		Advice: "reset the group to the log end offset, or to the offset at which it should continue"}, active)
	gone := Finding{Rule: "offsets_of_missing_topics", Severity: Note, Summary: "groups with offsets for partitions that do not exist", Advice: "nothing: the offsets expire"}
	for _, group := range d.groupNames() {
		state := d.s.GroupStates[group]
		resettable := pastable(group) && (state == "" || state == "Empty")
		for _, p := range d.s.Groups[group] {
			subject := group + " " + p.Partition.String()
			reset := func(to string) string {
				if !resettable {
					return ""
				}
				return d.commandOn("group reset", []string{"--topic", fmt.Sprintf("%s:%d", p.Partition.Topic, p.Partition.ID), to}, group)
			}
			start, known := d.s.Starts[p.Partition]
			switch {
			case p.Current < 0:
			case known && p.Current < start:
				lost.add(subject, reset("--to-earliest"))
			case p.End >= 0 && p.Current > p.End:
				beyond.add(subject, reset("--to-latest"))
			case p.Unknown() == "no_such_partition":
				gone.Subjects = append(gone.Subjects, subject)
			}
		}
	}
	return slices.Concat(lost.findings(), beyond.findings(), one(gone))
}
