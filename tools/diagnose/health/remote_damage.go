package health

import (
	"fmt"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// remoteRanges returns the damaged remote offsets, each range once. A range has no copy only if no
// broker that reports any of its offsets expects a repair.
func remoteRanges(s *cluster.Snapshot) (ranges []extension.DamagedRange) {
	byPartition := map[plan.Partition][]extension.DamagedRange{}
	eachScrubber(s, func(_ int32, status *extension.StorageStatus) {
		for _, r := range status.Ranges {
			if p := (plan.Partition{Topic: r.Topic, ID: r.Partition}); r.Remote {
				if !slices.ContainsFunc(byPartition[p], func(o extension.DamagedRange) bool { return o.From == r.From && o.To == r.To }) {
					ranges = append(ranges, r)
				}
				byPartition[p] = append(byPartition[p], r)
			}
		}
	})
	for i, r := range ranges {
		ranges[i].NoCopy = !slices.ContainsFunc(byPartition[plan.Partition{Topic: r.Topic, ID: r.Partition}],
			func(o extension.DamagedRange) bool { return !o.NoCopy && o.From < r.To && r.From < o.To })
	}
	return ranges
}

// remoteDamageFindings reports a store that is not the cluster's, and objects that cannot be read.
func remoteDamageFindings(s *cluster.Snapshot) []finding.Finding {
	wrong := finding.Finding{Rule: "remote_store_wrong"}
	repairing := finding.Finding{Rule: "remote_segments_damaged"}
	lost := finding.Finding{Rule: "remote_segments_no_copy"}
	replaced := finding.Finding{Rule: "remote_segments_replaced",
		Summary: "damaged remote segments were uploaded again or skipped: something deletes, changes or archives objects"}
	hidden := finding.Finding{Rule: "remote_history_hidden"}
	why := ""
	eachTiering(s, func(id int32, t *extension.Tiering) {
		if t.WrongStore != "" {
			wrong.Add(brokerText(id), tieredOn(id, t)...)
			why = t.WrongStore
		}
		for _, r := range t.Replicas {
			if name := (plan.Partition{Topic: r.Topic, ID: r.Partition}).String(); r.SupersededEpoch != nil {
				hidden.Partitions = append(hidden.Partitions, name)
				hidden.Add(fmt.Sprintf("%s (up to leader epoch %d)", name, *r.SupersededEpoch), finding.Partition(r.Topic, r.Partition))
			}
		}
		if t.Replaced > 0 {
			replaced.Add(fmt.Sprintf("broker %d (%s)", id, phrase.Count(int(t.Replaced), "segment")), finding.Broker(id))
		}
	})
	for _, r := range remoteRanges(s) {
		f := &repairing
		if r.NoCopy {
			f = &lost
		}
		name := plan.Partition{Topic: r.Topic, ID: r.Partition}.String()
		if !slices.Contains(f.Partitions, name) {
			f.Partitions = append(f.Partitions, name)
		}
		f.Add(fmt.Sprintf("%s offsets %s (%s)", name, r.Offsets(), r.Cause), finding.Partition(r.Topic, r.Partition))
	}
	hidden.Summary = "consumers do not get the earlier remote records of " + phrase.FirstFew(hidden.Subjects, 3) +
		": the log has started again at their offsets, for example after the loss of all replicas"
	wrong.Summary = "on " + phrase.FirstFew(wrong.Subjects, 3) + ", " + why
	repairing.Summary = phrase.Count(len(repairing.Subjects), "remote segment") + " with missing, changed or archived objects; " +
		"replicas that still have the offsets upload them again (" + phrase.FirstFew(repairing.Partitions, 3) + ")"
	lost.Summary = phrase.Count(len(lost.Subjects), "remote segment") + " with missing, changed or archived objects, and no copy on a running replica: " +
		"fetches of these offsets fail (" + phrase.FirstFew(lost.Partitions, 3) + ")"
	return slices.Concat(findingIfAffected(wrong), findingIfAffected(lost), findingIfAffected(repairing),
		findingIfAffected(hidden), findingIfAffected(replaced))
}

func (d doctor) remoteSkipCommands() (commands []string) {
	for _, r := range remoteRanges(d.s) {
		if r.NoCopy && !r.Archived { // A skip would delete objects that only need a restore.
			commands = append(commands, d.command("log skip", "--topic", r.Topic, "--partition", fmt.Sprint(r.Partition), "--offsets", r.Offsets()))
		}
	}
	return commands
}
