package health

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// This file builds the summaries of findings. A summary gives the cause, then the effect, and names
// the first few partitions.

// symptoms lists the rules that report a consequence, such as offline partitions, of a fault that
// another rule reports, such as a broker that is down. The values are the words for their
// summaries.
var symptoms = map[string]struct{ state, effect string }{
	"offline_partitions":          {"offline", ": without a leader, produce and fetch fail"},
	"under_min_isr_partitions":    {"with an ISR smaller than min.insync.replicas", ": produce with acks=all fails"},
	"under_replicated_partitions": {"under-replicated", ""},
	"leaders_not_preferred":       {"not led by the preferred replica", ""},
}

// symptom sets the summary, the typed subjects and the cause of a finding whose rule is in
// symptoms, from the partitions in its Subjects.
func symptom(s *cluster.Snapshot, f finding.Finding) []finding.Finding {
	rule, names := f.Rule, f.Subjects
	if len(names) == 0 {
		return nil
	}
	var withoutFault []finding.Subject
	f.About, f.Cause = partitionSubjects(names), nil
	wanted := make(map[string]bool, len(names))
	for _, name := range names {
		wanted[name] = true
	}
	faults := replicaFaults{doctor{s: s}, Fenced(s), replicasOnFullDisks(s)}
	byFault, others := map[replicaFault]map[int32]bool{}, map[string]bool{}
	doctor{s: s}.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		if !wanted[name.String()] {
			return
		}
		ids, other := faults.replicas(rule, p, name)
		if len(ids) == 0 {
			others[other], withoutFault = true, append(withoutFault, subjectOf(name))
		}
		for _, id := range ids {
			fault := faults.of(p, name, id)
			if byFault[fault] == nil {
				byFault[fault] = map[int32]bool{}
			}
			byFault[fault][id] = true
		}
	})
	var causes []string
	for _, fault := range slices.Sorted(maps.Keys(byFault)) {
		ids := slices.Sorted(maps.Keys(byFault[fault]))
		f.Cause = append(f.Cause, finding.Brokers(ids...)...)
		causes = append(causes, phrase.Brokers(ids)+" "+faultTexts[fault][min(len(ids)-1, 1)])
	}
	causes = append(causes, slices.Sorted(maps.Keys(others))...)
	if f.Cause != nil { // so that a finding about those brokers does not explain the other partitions
		f.Cause = append(f.Cause, withoutFault...)
	}
	w := symptoms[rule]
	f.CauseText = strings.Join(causes, " and ") + ", which leaves "
	f.Summary = f.CauseText + fmt.Sprintf("%s %s%s%s", partitionCountText(len(names)), w.state, NamesText(names), w.effect)
	return []finding.Finding{f}
}

// replicaFaults finds out why replicas do not lead, or are not in the ISR.
type replicaFaults struct {
	doctor
	fenced []int32
	full   map[cluster.Replica]bool
}

// replicas returns the replicas that are the reason why rule reports partition p. If no
// replica is at fault, the caller reports the text in other as the cause.
func (r replicaFaults) replicas(rule string, p cluster.Partition, name plan.Partition) (ids []int32, other string) {
	offline := func(id int32) bool { return !r.online(p, id) }
	keep := func(ids []int32, matches func(int32) bool) []int32 {
		return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return !matches(id) })
	}
	switch {
	case p.Unavailable(): // without a leader, the online replicas cannot join the ISR
		ids = keep(p.ISR, offline)
		if len(ids) == 0 {
			ids = keep(p.Replicas, offline)
		}
		return ids, "the controller has elected no leader"
	case rule == "leaders_not_preferred":
		if id := p.Preferred(); r.of(p, name, id) != replicaBehind || !slices.Contains(p.ISR, id) {
			ids = []int32{id}
		}
		return ids, "no preferred leader election has run since leadership or the replica order changed"
	}
	ids = keep(p.Replicas, func(id int32) bool { return !slices.Contains(p.ISR, id) && !slices.Contains(p.Adding, id) })
	if rule == "under_min_isr_partitions" {
		return ids, "the replication factor is below min.insync.replicas"
	}
	return ids, "the assignment names a broker twice"
}

// replicaFault is the reason why a replica is not in sync. The constants are ordered from the most
// specific reason to the least.
type replicaFault int

const (
	brokerDown replicaFault = iota
	dirOffline
	dirStalled
	brokerSilent
	brokerFenced
	dirFull
	replicaDamaged
	replicaOffline
	replicaBehind
)

// faultTexts holds each fault's wording in the singular and the plural.
var faultTexts = [...][2]string{
	brokerDown:     {"is down", "are down"},
	dirOffline:     {"has an offline log directory", "have offline log directories"},
	dirStalled:     {"has a stalled disk", "have stalled disks"},
	brokerSilent:   {"does not respond", "do not respond"},
	brokerFenced:   {"is fenced", "are fenced"},
	dirFull:        {"has a full disk", "have full disks"},
	replicaDamaged: {"has a damaged replica", "have damaged replicas"},
	replicaOffline: {"has an offline replica", "have offline replicas"},
	replicaBehind:  {"is behind in replication", "are behind in replication"},
}

func (r replicaFaults) of(p cluster.Partition, name plan.Partition, id int32) replicaFault {
	offlineDir := func(full bool) bool {
		return slices.ContainsFunc(r.s.Dirs[id], func(d cluster.Dir) bool { return d.Err != nil && d.Full == full })
	}
	switch s, offline := r.s, slices.Contains(p.Offline, id); {
	case !registered(s, id):
		return brokerDown
	case offline && offlineDir(false):
		return dirOffline
	case s.Liveness[id] != nil && len(s.Liveness[id].Current.Stalled) > 0:
		return dirStalled
	case s.Silent[id] != nil:
		return brokerSilent
	case slices.Contains(r.fenced, id):
		return brokerFenced
	case r.full[cluster.Replica{Partition: name, Broker: id}], offline && offlineDir(true):
		return dirFull
	case r.isDamaged(name, id):
		return replicaDamaged
	case offline:
		return replicaOffline
	}
	return replicaBehind
}

// brokerFindings reports the brokers that do not respond, with the partitions that they lead.
func brokerFindings(s *cluster.Snapshot) (found []finding.Finding) {
	for _, b := range s.Brokers {
		err := s.Silent[b.ID]
		if err == nil || errors.Is(err, cluster.ErrOutdatedMetadata) {
			continue
		}
		f := finding.Finding{Rule: "broker_not_answering", Subjects: []string{brokerText(b.ID)}}
		f.Summary = fmt.Sprintf("broker %d is registered but does not respond at its advertised address %s: %s", b.ID, b.Address(), cluster.Explain(err))
		f.Partitions = partitionsWith(s, func(p cluster.Partition) bool { return p.Leader == b.ID })
		if len(f.Partitions) > 0 {
			f.Summary += ". It leads " + countAndNames(f.Partitions)
		}
		f.About = append(finding.Brokers(b.ID), partitionSubjects(f.Partitions)...)
		found = append(found, f)
	}
	return found
}

func partitionsWith(s *cluster.Snapshot, matches func(cluster.Partition) bool) (names []string) {
	doctor{s: s}.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		if matches(p) {
			names = append(names, name.String())
		}
	})
	return names
}

func subjectOf(p plan.Partition) finding.Subject { return finding.Partition(p.Topic, p.ID) }

// partitionSubjects turns names such as orders-0 into subjects.
func partitionSubjects(names []string) (list []finding.Subject) {
	for _, name := range names {
		at := strings.LastIndex(name, "-")
		id, _ := strconv.Atoi(name[at+1:]) // the names come from plan.Partition.String
		list = append(list, finding.Partition(name[:at], int32(id)))
	}
	return list
}

// skippedChecks reports the checks that could not be made: first the reasons, then their names.
func skippedChecks(s *cluster.Snapshot) []finding.Finding {
	f := finding.Finding{Rule: "check_skipped", About: []finding.Subject{finding.Cluster()}}
	var checks, reasons []string
	causes := map[cluster.SkipCause]bool{}
	for _, check := range s.Unread {
		if check.Optional {
			continue
		}
		causes[check.Cause] = true
		why := strings.TrimSuffix(cmp.Or(check.Why, "the data could not be fetched"), ".")
		if !slices.Contains(reasons, why) {
			reasons = append(reasons, why)
		}
		f.Subjects, checks = append(f.Subjects, check.String()), append(checks, check.What)
	}
	f.Summary = fmt.Sprintf("%s: %s skipped (%s)", phrase.FirstFew(reasons, 3), phrase.Count(len(checks), "check"), phrase.FirstFew(checks, 3))
	// Missing ACLs are a fault of their own, whatever else is broken.
	if len(checks) == 0 || causes[cluster.NotAuthorized] {
		return findingIfAffected(f)
	}
	for _, b := range s.Brokers {
		if l := s.Liveness[b.ID]; s.Silent[b.ID] != nil || s.ZooKeeper.Failed[b.ID] != nil || l != nil && len(l.Current.Stalled) > 0 {
			f.Cause = append(f.Cause, finding.Broker(b.ID))
		}
	}
	if causes[cluster.OffsetsOffline] {
		f.Cause = append(f.Cause, finding.Topic(cluster.GroupOffsetsTopic))
	}
	return []finding.Finding{f}
}

// countAndNames formats the number of partitions and the first few of their names.
func countAndNames(names []string) string {
	return partitionCountText(len(names)) + NamesText(names)
}

// NamesText is how a summary names partitions after their number, such as " (a-0, a-1)".
func NamesText(names []string) string { return " (" + phrase.FirstFew(InternalLast(names), 3) + ")" }

// InternalLast reorders partition names so that those of internal topics come last. In sorted order
// they come first, and there are so many that a shortened list would show no application's topic.
func InternalLast(names []string) []string {
	var own, internal []string
	for _, name := range names {
		if at := strings.LastIndex(name, "-"); at > 0 && topicref.OfBrokers(name[:at]) {
			internal = append(internal, name)
		} else {
			own = append(own, name)
		}
	}
	return append(own, internal...)
}
