package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// livenessReports holds the failure detection reports of all brokers that responded.
type livenessReports struct {
	s *cluster.Snapshot
	// published has the reports that brokers wrote to ZooKeeper. It is empty if no broker that
	// responded is connected to ZooKeeper.
	published map[int32]extension.LivenessReport
	// reports has each broker's latest report: the one in its response, or else the one in
	// published.
	reports map[int32]extension.LivenessReport
	fences  []extension.Fence
}

func collectLiveness(s *cluster.Snapshot) livenessReports {
	w := livenessReports{s: s, reports: map[int32]extension.LivenessReport{}}
	// Choose one broker's copy of the published reports and of the fenced brokers. Prefer the
	// controller's, and use a broker with outdated metadata last: which brokers are fenced depends
	// on which one is the controller, and such a broker may not know that.
	best := 0
	for _, id := range slices.Sorted(maps.Keys(s.Liveness)) {
		l, rank := s.Liveness[id], 2
		if l.Outdated {
			rank = 1
		} else if id == s.Controller {
			rank = 3
		}
		if len(l.Published) > 0 && rank > best {
			best, w.published, w.fences = rank, l.Published, l.Fences
		}
	}
	maps.Copy(w.reports, w.published)
	for _, id := range slices.Sorted(maps.Keys(s.Liveness)) {
		if l := s.Liveness[id]; l.TimeoutMs > 0 {
			w.reports[id] = l.Current
		}
	}
	return w
}

// livenessFindings reports stalled disks, unresponsive brokers and broken network links between
// brokers, whether or not the controller has already fenced the affected broker.
func livenessFindings(s *cluster.Snapshot) []finding.Finding {
	w := collectLiveness(s)
	found := slices.Concat(w.wrongAddresses(), w.stalledDisks(), w.unreachableBrokerFindings())
	for _, id := range slices.Sorted(maps.Keys(s.Liveness)) {
		if s.Liveness[id].Outdated {
			summary := brokerText(id) + " is out of contact with the controller, " +
				"and refuses some Metadata requests because its metadata may be outdated"
			if len(s.Brokers) == 0 {
				summary += ". No other broker responds from here, so the rest of the cluster was not checked"
			}
			found = append(found, finding.Finding{Rule: "metadata_outdated", Subjects: []string{brokerText(id)}, About: finding.Brokers(id), Summary: summary})
		}
	}
	return found
}

func (w livenessReports) stalledDisks() (found []finding.Finding) {
	stalled := 0
	for _, id := range slices.Sorted(maps.Keys(w.published)) {
		stalled += min(len(w.published[id].Stalled), 1)
	}
	for _, id := range slices.Sorted(maps.Keys(w.reports)) {
		dirs := w.reports[id].Stalled
		if f, fenced := w.fence(id); fenced && f.Cause == extension.FenceStalled {
			dirs = f.Dirs
		}
		if len(dirs) == 0 {
			continue
		}
		f := finding.Finding{Rule: "disk_stalled"}
		for _, dir := range dirs {
			f.Add(brokerText(id)+":"+dir, finding.Directory(id, dir))
		}
		obstacle := ""
		switch {
		case len(w.published) == 1:
			obstacle = "no other broker runs failure detection"
		case 2*stalled > len(w.published):
			obstacle = "the disks of most brokers are stalled, so elections would not help"
		}
		cause := fmt.Sprintf("the disk of broker %d is stalled: reads from or writes to log directory %s hang or take seconds", id, strings.Join(dirs, ", "))
		found = append(found, w.describe(f, id, cause, w.fencingStatusText(id, []int32{id}, obstacle), nil))
	}
	return found
}

// unreachablePair records that broker "from" gets no response from broker "to".
type unreachablePair struct{ from, to int32 }

// unreachableBrokerFindings turns the pairs of brokers that cannot reach each other into findings,
// each of which blames one broker for all its pairs. Fenced brokers are blamed first. After that it
// repeatedly blames the broker that occurs in most of the remaining pairs.
func (w livenessReports) unreachableBrokerFindings() (found []finding.Finding) {
	var left []unreachablePair
	for _, from := range slices.Sorted(maps.Keys(w.reports)) {
		for _, to := range w.reports[from].Silent {
			left = append(left, unreachablePair{from, to})
		}
	}
	take := func(id int32, known []int32) {
		var witnesses, unreached []int32
		left = slices.DeleteFunc(left, func(s unreachablePair) bool {
			if s.to == id {
				witnesses = append(witnesses, s.from)
			} else if s.from == id {
				unreached = append(unreached, s.to)
			}
			return s.to == id || s.from == id
		})
		// The broker is still fenced although no report names it any more. Use the brokers that the
		// fence lists.
		if len(witnesses)+len(unreached) == 0 {
			witnesses = known
		}
		found = append(found, w.unreachableBrokerFinding(id, witnesses, unreached))
	}
	for _, f := range w.fences {
		if f.Cause != extension.FenceStalled {
			take(f.Broker, f.Peers)
		}
	}
	for len(left) > 0 {
		weight := map[int32]int{}
		// Weigh the broker that does not respond higher, so that it is blamed rather than the one
		// that reports it.
		for _, s := range left {
			weight[s.from] += 2
			weight[s.to] += 3
		}
		take(slices.MaxFunc(slices.Sorted(maps.Keys(weight)), func(a, b int32) int {
			return cmp.Or(cmp.Compare(weight[a], weight[b]), cmp.Compare(a, b))
		}), nil)
	}
	return found
}

func (w livenessReports) unreachableBrokerFinding(id int32, witnesses, unreached []int32) finding.Finding {
	peers := slices.Compact(slices.Sorted(slices.Values(slices.Concat(witnesses, unreached))))
	reporters := witnesses
	if len(unreached) > 0 {
		reporters = append(slices.Clone(witnesses), id)
	}
	if runs := w.s.Liveness[id] != nil || len(w.reports[id].UnheardBy) > 0 || len(witnesses) == 0; !runs {
		cause := fmt.Sprintf("broker %d does not respond to %s: its process, its host or its network has failed", id, phrase.Brokers(witnesses))
		if _, responds := w.s.Views[id]; responds { // Apache Kafka has no report of its own that would tell
			cause = fmt.Sprintf("broker %d responds to this tool, but not in time to %s: it is overloaded or pauses, or the network between them is broken",
				id, phrase.Brokers(witnesses))
		}
		return w.describe(finding.Finding{Rule: "broker_silent", Subjects: []string{brokerText(id)}, About: finding.Brokers(id)},
			id, cause, w.fencingStatusText(id, witnesses, ""), nil)
	}
	f := finding.Finding{Rule: "link_broken", About: finding.Brokers(id)}
	var directions []string
	if len(witnesses) > 0 {
		directions = append(directions, fmt.Sprintf("from %s to broker %d", phrase.Brokers(witnesses), id))
	}
	if len(unreached) > 0 {
		directions = append(directions, fmt.Sprintf("from broker %d to %s", id, phrase.Brokers(unreached)))
	}
	for _, peer := range peers {
		f.Add(fmt.Sprintf("link between brokers %d and %d", min(id, peer), max(id, peer)), finding.Broker(peer))
	}
	cause := fmt.Sprintf("the network between broker %d and %s is broken: requests %s get no response", id, phrase.Brokers(peers), strings.Join(directions, " and "))
	if w.wrongAddress(id) != "" {
		f.Cause, cause = finding.Brokers(id), "requests "+strings.Join(directions, " and ")+" get no response"
	} else if err := w.s.Silent[id]; cluster.IsUnreachable(err) && len(unreached) == 0 {
		cause += fmt.Sprintf(". This tool cannot reach broker %d either, so its advertised.listeners may be wrong", id)
	}
	return w.describe(f, id, cause, w.fencingStatusText(id, reporters,
		"only the partitions that need this link get another leader or a smaller ISR"), peers)
}

func (w livenessReports) fence(id int32) (extension.Fence, bool) {
	for _, f := range w.fences {
		if f.Broker == id {
			return f, true
		}
	}
	return extension.Fence{}, false
}

// controllerIgnoresReports reports whether the controller ignores failure detection reports.
func (w livenessReports) controllerIgnoresReports() bool {
	_, reporting := w.published[w.s.Controller]
	return len(w.published) > 0 && w.s.Controller >= 0 && !reporting && w.s.Liveness[w.s.Controller] == nil && registered(w.s, w.s.Controller)
}

// Fenced returns the brokers that the controller keeps from leading because of failure detection
// reports.
func Fenced(s *cluster.Snapshot) (ids []int32) {
	if w := collectLiveness(s); !w.controllerIgnoresReports() {
		for _, f := range w.fences {
			ids = append(ids, f.Broker)
		}
	}
	return ids
}

// fencingStatusText returns a sentence that says whether the controller has fenced a broker, and if
// not, why. obstacle is the reason against fencing that the caller found in the brokers' reports,
// or "".
func (w livenessReports) fencingStatusText(id int32, reporters []int32, obstacle string) string {
	_, fenced := w.fence(id)
	unpublished := func(id int32) bool { return w.s.Liveness[id] != nil && len(w.s.Liveness[id].Published) == 0 }
	switch {
	case w.controllerIgnoresReports():
		obstacle = fmt.Sprintf("the controller, broker %d, is Apache Kafka, or lacks failure detection", w.s.Controller)
	case fenced:
		return fmt.Sprintf("Broker %d is fenced", id)
	case len(w.published) == 0 || slices.ContainsFunc(reporters, unpublished):
		obstacle = "the reports cannot be written to ZooKeeper"
	case obstacle == "":
		return fmt.Sprintf("Broker %d is not fenced yet", id)
	}
	return fmt.Sprintf("Broker %d is not fenced: %s", id, obstacle)
}

// describe completes a finding about broker id, with the partitions that have it in their ISR. If links
// is set, it lists only partitions that replicate between id and one of those brokers.
func (w livenessReports) describe(f finding.Finding, id int32, cause, state string, links []int32) finding.Finding {
	var waiting []string
	linked := func(peer int32) bool { return slices.Contains(links, peer) }
	doctor{s: w.s}.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		if slices.Contains(p.ISR, id) && (links == nil || linked(p.Leader) || p.Leader == id && slices.ContainsFunc(p.ISR, linked)) {
			waiting = append(waiting, name.String())
		}
	})
	summary := cause + ". " + state
	if len(waiting) > 0 {
		summary += fmt.Sprintf(". Writes to %s may still wait for it: %s", partitionCountText(len(waiting)), phrase.FirstFew(InternalLast(waiting), 3))
	}
	f.Summary, f.Subjects, f.About = summary, append(f.Subjects, waiting...), append(f.About, partitionSubjects(waiting)...)
	return f
}

// stuckWatermarkFindings groups the partitions whose high watermark does not advance by their
// brokers.
func stuckWatermarkFindings(s *cluster.Snapshot) (found []finding.Finding) {
	byCause, blamed := map[string][]string{}, map[string][]int32{}
	for _, p := range s.Stuck {
		cause := fmt.Sprintf("broker %d does not commit the records that its followers have fetched", p.Leader)
		ids := []int32{p.Leader}
		if len(p.Behind) > 0 {
			cause, ids = fmt.Sprintf("replication from broker %d to %s has stopped", p.Leader, phrase.Brokers(p.Behind)), p.Behind
		}
		byCause[cause], blamed[cause] = append(byCause[cause], p.Partition.String()), ids
	}
	for _, cause := range slices.Sorted(maps.Keys(byCause)) {
		found = append(found, finding.Finding{Rule: "writes_stuck", Subjects: byCause[cause], About: partitionSubjects(byCause[cause]), Cause: finding.Brokers(blamed[cause]...),
			Summary: fmt.Sprintf("%s: the high watermark of %s has not advanced for %v, and produce with acks=all waits (%s)",
				cause, partitionCountText(len(byCause[cause])), cluster.StuckAfter, phrase.FirstFew(byCause[cause], 3))})
	}
	return found
}
