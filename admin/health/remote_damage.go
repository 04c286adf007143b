package health

import (
	"fmt"
	"slices"

	"barnabas/admin/cluster"
	"barnabas/admin/plan"
	"barnabas/internal/extension"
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
func remoteDamageFindings(s *cluster.Snapshot) []Finding {
	wrong := Finding{Rule: "remote_store_wrong", Severity: Critical}
	repairing := Finding{Rule: "remote_segments_damaged", Severity: Critical}
	lost := Finding{Rule: "remote_segments_no_copy", Severity: Critical}
	replaced := Finding{Rule: "remote_segments_replaced", Severity: Warning,
		Summary: "damaged remote segments were uploaded again or skipped: something deletes, changes or archives objects"}
	hidden := Finding{Rule: "remote_history_hidden", Severity: Warning}
	why := ""
	eachTiering(s, func(id int32, t *extension.Tiering) {
		if t.WrongStore != "" {
			wrong.Subjects, why = append(wrong.Subjects, brokerText(id)), t.WrongStore
		}
		for _, r := range t.Replicas {
			if name := (plan.Partition{Topic: r.Topic, ID: r.Partition}).String(); r.SupersededEpoch != nil {
				hidden.Partitions = append(hidden.Partitions, name)
				hidden.Subjects = append(hidden.Subjects, fmt.Sprintf("%s (up to leader epoch %d)", name, *r.SupersededEpoch))
			}
		}
		if t.Replaced > 0 {
			replaced.Subjects = append(replaced.Subjects, fmt.Sprintf("broker %d (%s)", id, countWithNoun(int(t.Replaced), "segment")))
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
		f.Subjects = append(f.Subjects, fmt.Sprintf("%s offsets %s (%s)", name, r.Offsets(), r.Cause))
	}
	hidden.Summary = "consumers do not get the earlier remote records of " + firstNamesAndRestCount(hidden.Subjects) +
		": the log has begun anew at their offsets, as after the loss of all replicas"
	wrong.Summary = "on " + firstNamesAndRestCount(wrong.Subjects) + ", " + why
	repairing.Summary = countWithNoun(len(repairing.Subjects), "remote segment") + " with missing, changed or archived objects; " +
		"replicas that still have the offsets upload them again (" + firstNamesAndRestCount(repairing.Partitions) + ")"
	lost.Summary = countWithNoun(len(lost.Subjects), "remote segment") + " with missing, changed or archived objects, and no copy on a running replica: " +
		"fetches of these offsets fail (" + firstNamesAndRestCount(lost.Partitions) + ")"
	return slices.Concat(findingIfAffected(wrong), findingIfAffected(lost), findingIfAffected(repairing),
		findingIfAffected(hidden), findingIfAffected(replaced))
}

// remoteDamageRemedy adds advice and commands to a finding of remoteDamageFindings.
func (d doctor) remoteDamageRemedy(f *Finding) {
	switch f.Rule {
	case "remote_store_wrong":
		f.Advice = "check the mount, the bucket and rsm.config.key.prefix of these brokers. If the store is the right one and has lost " +
			"its objects, add the cluster id as a line to its object barnabas-cluster-id"
	case "remote_history_hidden":
		f.Advice = "to get them back, stop the replicas and run 'barnabas recover attach --set-aside --leader-epoch N' with that epoch; " +
			"otherwise they expire with the topic's retention"
	case "remote_segments_damaged":
		f.Advice = "wait for the upload, and start the partition's brokers that are down: they may have the only good copy"
	case "remote_segments_replaced":
		f.Advice = "check the bucket's lifecycle rules and who can write to it, and run 'barnabas log scrub' for the other segments; " +
			"the finding stays until the broker restarts"
	case "remote_segments_no_copy":
		f.Advice = "restore the objects from a backup, an older version or the archive, and run 'barnabas log scrub'. " +
			"Otherwise skip the offsets, so that consumers can continue; the records that cannot be read are then lost"
		for _, r := range remoteRanges(d.s) {
			if r.NoCopy && !r.Archived { // A skip would delete objects that only need a restore.
				f.Commands = append(f.Commands, d.command("log skip", "--topic", r.Topic, "--partition", fmt.Sprint(r.Partition), "--offsets", r.Offsets()))
			}
		}
	}
}
