package health

import (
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

// remedy adds advice and commands to a finding of Examine. If commands can fix only some of the
// affected topics or partitions, it returns a second finding for the others.
func (d doctor) remedy(f finding.Finding) []finding.Finding {
	f.Advice = remedyOf(f.Rule)
	switch f.Rule {
	case "controller_missing", "controller_disagreement", "broker_not_answering":
		f.Inspect = []string{d.command("broker list")}
	case "certificate_expired", "certificate_expiring":
		d.certificateRemedy(&f)
	case nearLimitRule:
		f = d.limitRemedy(f)
	case "topic_id_mismatch":
		d.topicIDRemedy(&f)
	case "broker_missing":
		d.addReplaceBrokersCommand(&f)
		f.Advice += d.lastCopyWarning(f) + d.protocolHint()
	case "offline_partitions":
		return d.uncleanElectionRemedy(f)
	case "under_min_isr_partitions":
		return d.underMinISRRemedy(f)
	case "under_replicated_partitions":
		if len(d.protocolMismatches()) > 0 {
			f.Advice = "correct inter.broker.protocol.version first, as protocol_version_mismatch says"
		}
		f.Inspect = []string{d.command("kafka-topics", "--describe", "--under-replicated-partitions")}
	case "failed_log_dirs":
		f.Advice += d.lastCopyWarning(f)
		f.Inspect = []string{d.command("disk", "--by", "dir")}
	case "damaged_records", "damaged_records_no_copy":
		d.damageRemedy(&f)
	case "data_loss", "possible_data_loss":
		d.lossRemedy(&f)
	case "disk_full", "disk_filling":
		d.fullDiskRemedy(&f)
	case "leaders_not_preferred":
		return d.preferredElectionRemedy(f)
	case "hanging_transactions":
		for _, h := range d.s.Hanging {
			f.Commands = append(f.Commands, d.command("kafka-transactions", "abort", "--topic", h.Partition.Topic,
				"--partition", fmt.Sprint(h.Partition.ID), "--start-offset", fmt.Sprint(h.CurrentTxnStartOffset)))
		}
	case "deletion_waiting":
		d.deletionRemedy(&f)
	case "recopies", "recopy_blocked":
		f.Inspect = []string{d.command("disk")}
	case "reassignments":
		f.Inspect = []string{d.command("reassign list")}
	case "remote_segments_no_copy":
		f.Commands = d.remoteSkipCommands()
	case "upload_lagging", "remote_store_failing":
		f.Inspect = []string{d.command("disk", "--by", "topic")}
	}
	if len(f.Cause) > 0 && f.Cause[0].Kind == finding.KindMirror {
		d.mirrorRemedy(&f)
	}
	return []finding.Finding{f}
}

// lastCopyWarning names the partitions whose ISR has only the broker that f is about.
func (d doctor) lastCopyWarning(f finding.Finding) string {
	id := f.About[0].Broker
	names := partitionsWith(d.s, func(p cluster.Partition) bool { return !d.online(p, id) && slices.Equal(p.ISR, []int32{id}) })
	if len(names) == 0 {
		return ""
	}
	return ". Keep its data: it is the only ISR member of " + countAndNames(names) + ", so an empty disk may lose records"
}

// eachPartition visits the partitions with their names.
func (d doctor) eachPartition(visit func(t cluster.Topic, p cluster.Partition, name plan.Partition)) {
	for _, t := range d.s.Topics {
		for _, p := range t.Partitions {
			visit(t, p, plan.Partition{Topic: t.Name, ID: p.ID})
		}
	}
}

// online tells whether a replica's broker and log directory are up.
func (d doctor) online(p cluster.Partition, id int32) bool {
	return registered(d.s, id) && !slices.Contains(p.Offline, id)
}

// reassignable tells whether a reassignment that keeps the partition's replicas would finish.
func (d doctor) reassignable(p cluster.Partition, name plan.Partition) bool {
	_, moving := d.s.Moves[name]
	return d.s.Moves != nil && !moving && !p.Unavailable() && !slices.ContainsFunc(p.Replicas, func(id int32) bool { return !d.online(p, id) })
}

// splitFinding divides the subjects of a finding (its topics, partitions or groups) in two: fixable
// has those that a suggested command fixes, and manual those that the operator has to deal with.
type splitFinding struct{ fixable, manual finding.Finding }

func newSplitFinding(f finding.Finding, manualAdvice string) *splitFinding {
	f.Subjects, f.About = nil, nil
	h := &splitFinding{f, f}
	h.manual.Advice = manualAdvice
	return h
}

// add records a subject as fixable by command, or as manual if command is empty.
func (h *splitFinding) add(subject, command string, about ...finding.Subject) {
	if command == "" {
		h.manual.Add(subject, about...)
		return
	}
	h.fixable.Add(subject, about...)
	if n := len(h.fixable.Commands); n == 0 || h.fixable.Commands[n-1] != command {
		h.fixable.Commands = append(h.fixable.Commands, command)
	}
}

func (h *splitFinding) findings() []finding.Finding {
	return slices.Concat(findingIfAffected(h.fixable), findingIfAffected(h.manual))
}

// symptomFindings is like splitFinding.findings, but for a rule in symptoms, such as
// offline_partitions. It gives the fixable and the manual finding each a summary of its own
// partitions and their causes.
func (h *splitFinding) symptomFindings(s *cluster.Snapshot) []finding.Finding {
	return slices.Concat(symptom(s, h.fixable), symptom(s, h.manual))
}

// addReplaceBrokersCommand adds a command that moves the replicas off the brokers that are down.
// One reassignment has to cover all those brokers, since a reassignment whose target includes a
// dead replica never finishes.
func (d doctor) addReplaceBrokersCommand(f *finding.Finding) {
	down, obstacle := map[int32]bool{}, ""
	d.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		factor := len(p.Replicas) - len(d.s.Moves[name].Removing)
		for _, id := range p.Replicas {
			if registered(d.s, id) {
				continue
			}
			switch down[id] = true; {
			case obstacle != "":
			case d.s.Moves == nil:
				obstacle = "the running reassignments could not be listed"
			case p.Unavailable():
				obstacle = fmt.Sprintf("%v has no leader to copy from", name)
			case factor > len(d.s.Brokers):
				obstacle = fmt.Sprintf("%v has %s, and the cluster has %s", name, phrase.Count(factor, "replica"), phrase.Count(len(d.s.Brokers), "live broker"))
			case slices.ContainsFunc(p.Offline, func(id int32) bool { return registered(d.s, id) }):
				obstacle = fmt.Sprintf("%v has a replica in an offline log directory", name)
			}
		}
	})
	if obstacle != "" {
		f.Advice = startOrReplaceAdvice(down) + ". Its replicas cannot be reassigned: " + obstacle
		return
	}
	var ids []string
	for _, id := range slices.Sorted(maps.Keys(down)) {
		ids = append(ids, strconv.Itoa(int(id)))
	}
	if len(d.s.Moves) > 0 {
		// A running reassignment may wait for these very brokers, and would then never end.
		f.Advice = startOrReplaceAdvice(down) + ". If it is lost, run 'barnabas broker drain " +
			strings.Join(ids, " ") + " --wait', which also replaces the reassignments that wait for it"
		return
	}
	f.Commands = []string{d.commandWithOperands("broker drain", []string{"--wait"}, ids...)}
}

// startOrReplaceAdvice names the config without which a new broker refuses a generated id.
func startOrReplaceAdvice(down map[int32]bool) string {
	const advice, highestChosenID = "start the broker, or a new one with the same broker.id", 1000 // reserved.broker.max.id's default
	for _, id := range slices.Sorted(maps.Keys(down)) {
		if id > highestChosenID {
			return advice + " and broker.id.generation.enable=false"
		}
	}
	return advice
}

func (d doctor) uncleanElectionRemedy(f finding.Finding) []finding.Finding {
	f.Inspect = []string{d.command("kafka-topics", "--describe", "--unavailable-partitions")}
	h := newSplitFinding(f, "start a broker that has a replica, or repair its log directory; no replica is online, so no election can help")
	var eligible []string
	d.eachPartition(func(t cluster.Topic, p cluster.Partition, name plan.Partition) {
		for _, id := range p.Eligible {
			if p.Unavailable() && !d.online(p, id) && !slices.Contains(eligible, brokerText(id)) {
				eligible = append(eligible, brokerText(id))
			}
		}
		switch {
		case !p.Unavailable():
		case slices.ContainsFunc(p.Replicas, func(id int32) bool { return d.online(p, id) }):
			h.add(name.String(), d.command("kafka-leader-election", "--election-type", "unclean", "--topic", t.Name, "--partition", strconv.Itoa(int(p.ID))))
		default:
			h.add(name.String(), "")
		}
	})
	if slices.Sort(eligible); len(eligible) > 0 {
		h.fixable.Advice = "first start the brokers with eligible leader replicas (" + strings.Join(eligible, ", ") +
			"), which have all committed records. Otherwise " + remedyOf(f.Rule)
	}
	return h.symptomFindings(d.s)
}

func (d doctor) underMinISRRemedy(f finding.Finding) []finding.Finding {
	f.Advice = "the replication factor is below min.insync.replicas: add replicas or, with too few brokers for that, lower min.insync.replicas"
	f.Inspect = []string{d.command("kafka-topics", "--describe", "--under-min-isr-partitions")}
	h := newSplitFinding(f, remedyOf(f.Rule))
	for _, t := range d.s.Topics {
		command, planned := "", false
		for _, p := range t.Partitions {
			name := plan.Partition{Topic: t.Name, ID: p.ID}.String()
			switch {
			case !impact.UnderMinISR(d.s, t, p):
			case p.UnderReplicated() || p.Unavailable():
				h.add(name, "")
			default:
				if !planned {
					command, planned = d.minISRCommand(t), true
				}
				h.add(name, command)
			}
		}
	}
	return h.symptomFindings(d.s)
}

func (d doctor) minISRCommand(t cluster.Topic) string {
	if t.MinISR <= len(d.s.Brokers) {
		return d.addReplicasCommand(t)
	}
	return d.lowerMinISRCommand(t)
}

// spareReplicaCommand returns the command that lets one replica of a topic fail. It prefers another
// replica, since a lower min.insync.replicas makes acknowledged records less safe.
func (d doctor) spareReplicaCommand(t cluster.Topic) string {
	staying := slices.DeleteFunc(slices.Clone(d.s.Brokers), func(b cluster.Broker) bool { return d.s.Records[b.ID].Drained })
	// A partition with fewer replicas than min.insync.replicas would refuse writes while it gets more.
	stopsWrites := slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return len(p.Replicas) < t.MinISR })
	if len(staying) <= t.MinISR || stopsWrites {
		return d.lowerMinISRCommand(t)
	}
	return d.addReplicasCommand(t)
}

// lowerMinISRCommand returns the command that lowers a topic's min.insync.replicas so that one
// replica may fail.
func (d doctor) lowerMinISRCommand(t cluster.Topic) string {
	fewest := t.ReplicationFactor
	for _, p := range t.Partitions {
		fewest = min(fewest, len(plan.Without(p.Replicas, p.Adding)))
	}
	return d.alterTopic(t.Name, "--config", fmt.Sprintf("min.insync.replicas=%d", max(1, fewest-1)))
}

// addReplicasCommand returns the command that raises a topic's replication factor, or "" if the
// reassignment could not finish. All rules use the same factor, so that their commands do not undo
// each other.
func (d doctor) addReplicasCommand(t cluster.Topic) string {
	const usual = 3
	staying := slices.DeleteFunc(slices.Clone(d.s.Brokers), func(b cluster.Broker) bool { return d.s.Records[b.ID].Drained })
	// A drained broker counts only if the topic needs it for min.insync.replicas, or for a second copy.
	factor := min(max(usual, t.MinISR+1), max(len(staying), min(max(2, t.MinISR), len(d.s.Brokers))))
	for _, p := range t.Partitions {
		if !d.reassignable(p, plan.Partition{Topic: t.Name, ID: p.ID}) {
			return ""
		}
		factor = max(factor, len(p.Replicas))
	}
	if factor > len(d.s.Brokers) {
		return ""
	}
	return d.alterTopic(t.Name, "--replication-factor", strconv.Itoa(factor))
}

func (d doctor) preferredElectionRemedy(f finding.Finding) []finding.Finding {
	h := newSplitFinding(f, "the preferred replica is down, fenced, not in the ISR, damaged or on a full disk; it can be elected once that has ended")
	faults := replicaFaults{d, Fenced(d.s), replicasOnFullDisks(d.s)}
	// everywhere stays true if a preferred leader election for all partitions would fail for none,
	// so that one command is enough.
	everywhere := true
	d.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		switch {
		case !leaderNotPreferred(p):
			everywhere = everywhere && !p.Unavailable() && p.Leader == p.Preferred()
		case slices.Contains(p.ISR, p.Preferred()) && faults.of(p, name, p.Preferred()) == replicaBehind: // that is, no fault
			h.fixable.Subjects = append(h.fixable.Subjects, name.String())
		default:
			everywhere = false
			h.add(name.String(), "")
		}
	})
	if everywhere {
		h.fixable.Commands = []string{d.command("kafka-leader-election", "--election-type", "preferred", "--all-topic-partitions")}
		return h.symptomFindings(d.s)
	}
	const perCommand = 200
	for some := range slices.Chunk(h.fixable.Subjects, perCommand) {
		h.fixable.Commands = append(h.fixable.Commands, d.commandWithOperands("elect", nil, some...))
	}
	return h.symptomFindings(d.s)
}
