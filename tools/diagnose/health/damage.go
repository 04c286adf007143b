package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

// eachScrubber calls visit, in order of broker id, for each broker that has a scrubber (the
// background check for corrupt log segments).
func eachScrubber(s *cluster.Snapshot, visit func(id int32, status *extension.StorageStatus)) {
	for _, id := range slices.Sorted(maps.Keys(s.Damage)) {
		if status := s.Damage[id]; status != nil {
			visit(id, status)
		}
	}
}

// damageFindings reports unrepaired log damage, and the brokers that had damage in the past.
func damageFindings(s *cluster.Snapshot) []finding.Finding {
	repairing := finding.Finding{Rule: "damaged_records"}
	lost := finding.Finding{Rule: "damaged_records_no_copy"}
	repaired := finding.Finding{Rule: "damage_repaired"}
	unlisted := ""
	eachScrubber(s, func(id int32, status *extension.StorageStatus) {
		for _, r := range status.Ranges {
			if r.Remote {
				continue // see remoteDamageFindings
			}
			f := &repairing
			if r.NoCopy {
				f = &lost
			}
			name := plan.Partition{Topic: r.Topic, ID: r.Partition}
			if !slices.Contains(f.Partitions, name.String()) {
				f.Partitions = append(f.Partitions, name.String())
			}
			if r.NoSpace {
				r.Cause += "; the repair waits for disk space"
			}
			f.Add(fmt.Sprintf("%v offsets %s on broker %d (%s: %s)", name, r.Offsets(), id, r.File, r.Cause), subjectOf(name), finding.Broker(id))
		}
		if n := status.Unrepaired - len(status.Ranges); n > 0 {
			unlisted += fmt.Sprintf("; broker %d has %s than are listed", id, phrase.Count(n, "more damaged range"))
		}
		// A damaged range that was skipped, or truncated from the end of a log, counts as found but
		// neither as repaired nor as unrepaired.
		if status.Repaired+status.Rebuilt > 0 || status.Found > int64(status.Unrepaired) {
			repaired.Add(fmt.Sprintf("broker %d (%s found, %d repaired, %s rebuilt)",
				id, phrase.Count(int(status.Found), "range"), status.Repaired, phrase.Count(int(status.Rebuilt), "file")), finding.Broker(id))
		}
	})
	lost.Summary = phrase.Count(len(lost.Subjects), "damaged range") + " with no good copy on any replica: fetches of these offsets fail (" +
		phrase.FirstFew(lost.Partitions, 3) + ")" + unlisted
	repairing.Summary = phrase.Count(len(repairing.Subjects), "damaged range") + " being repaired from other replicas (" + phrase.FirstFew(repairing.Partitions, 3) + ")" + unlisted
	repaired.Summary = phrase.Count(len(repaired.Subjects), "broker") + " had damaged files since starting: a disk may be failing"
	return slices.Concat(findingIfAffected(lost), findingIfAffected(repairing), findingIfAffected(repaired))
}

// isDamaged reports whether a broker lists a damaged range in its replica of a partition.
func (d doctor) isDamaged(p plan.Partition, broker int32) bool {
	status := d.s.Damage[broker]
	return status != nil && slices.ContainsFunc(status.Ranges, func(r extension.DamagedRange) bool { return r.Topic == p.Topic && r.Partition == p.ID && !r.Remote })
}

// damageRemedy adds advice and commands to a finding of damageFindings.
func (d doctor) damageRemedy(f *finding.Finding) {
	switch f.Rule {
	case "damaged_records":
		eachScrubber(d.s, func(id int32, status *extension.StorageStatus) {
			if slices.ContainsFunc(status.Ranges, func(r extension.DamagedRange) bool { return r.NoSpace }) {
				f.Advice = fmt.Sprintf("free disk space on broker %d, where the repair waits for it, or reassign the partition. "+
					"If you deleted the oldest segments by hand, lower the topic's retention or delete those records. Otherwise %s", id, f.Advice)
			}
		})
	case "damaged_records_no_copy":
		var kept, unreadable []string
		tiers, tiered := d.s.Tiers(), false
		eachScrubber(d.s, func(id int32, status *extension.StorageStatus) {
			for _, r := range status.Ranges {
				if !r.NoCopy || r.Remote {
					continue
				}
				if file := brokerText(id) + ":" + cmp.Or(r.Kept, r.File); r.ReadError && !slices.Contains(unreadable, file) {
					unreadable = append(unreadable, file)
				} else if !r.ReadError && r.Kept != "" && !slices.Contains(kept, file) {
					kept = append(kept, file)
				}
				if _, found := tiers[plan.Partition{Topic: r.Topic, ID: r.Partition}]; found {
					tiered = true
				}
				// "barnabas log skip" acts on all replicas, so suggest it only once for each
				// damaged range.
				command := d.command("log skip", "--topic", r.Topic, "--partition", fmt.Sprint(r.Partition), "--offsets", r.Offsets())
				if !slices.Contains(f.Commands, command) {
					f.Commands = append(f.Commands, command)
				}
			}
		})
		if tiered {
			f.Advice = "for a tiered topic, first run 'barnabas recover remote-metadata --config FILE' on a broker's host: the store may " +
				"have the records. If it adds no segment, " + f.Advice
		}
		if len(kept) > 0 {
			f.Advice = "if you have a good copy of the segment, put it at " + phrase.FirstFew(kept, 3) +
				", and the broker repairs the log from it. Otherwise " + f.Advice
		}
		if len(unreadable) > 0 {
			f.Advice = "do not skip yet: the records may be intact, because there were only read errors in " + phrase.FirstFew(unreadable, 3) +
				". Check the disk and the kernel log; the broker reads the file again about once a minute, and restores what it can read. " +
				"If the errors stay: " + f.Advice
		}
	}
}

// quarantineFindings reports the log directories that keep damaged segments or truncated records.
func (d doctor) quarantineFindings() []finding.Finding {
	f := finding.Finding{Rule: "quarantine_not_empty"}
	total := int64(0)
	eachScrubber(d.s, func(id int32, status *extension.StorageStatus) {
		for _, dir := range status.Dirs {
			q, lastCopies := dir.Quarantine, ""
			if q.LastCopyBytes > 0 {
				lastCopies = ", of which " + cluster.ByteCount(q.LastCopyBytes) + " are truncated records that may exist on no replica"
			}
			if total += q.Bytes; q.Bytes > 0 {
				f.Add(fmt.Sprintf("%s:%s (%s%s; most in %s)", brokerText(id), dir.Path, cluster.ByteCount(q.Bytes), lastCopies, q.Largest), finding.Directory(id, dir.Path))
			}
		}
	})
	f.Summary = cluster.ByteCount(total) + " of damaged segments and truncated records are kept in quarantine directories"
	return findingIfAffected(f)
}

// scrubberFindings reports the brokers whose background check for corrupt log segments is disabled,
// too slow or overdue.
func (d doctor) scrubberFindings() []finding.Finding {
	disabled := finding.Finding{Rule: "scrub_disabled", Summary: "brokers with barnabas.scrub.enable=false: damage is found only when a record is read"}
	slow := finding.Finding{Rule: "scrub_rate_too_low",
		Summary: "log directories too large to be scrubbed within barnabas.scrub.period.ms at barnabas.scrub.max.bytes.per.second"}
	late := finding.Finding{Rule: "scrub_incomplete", Summary: "log directories that the scrubber has not covered: damage there may be unnoticed"}
	eachScrubber(d.s, func(id int32, status *extension.StorageStatus) {
		if !status.Enabled {
			disabled.Add(brokerText(id), finding.Broker(id))
			disabled.Commands = append(disabled.Commands, d.commandWithOperands("config set", nil, "broker", fmt.Sprint(id), "barnabas.scrub.enable=true"))
			return
		}
		period, highest := time.Duration(status.PeriodMs)*time.Millisecond, int64(0)
		for _, dir := range status.Dirs {
			name, needed := brokerText(id)+":"+dir.Path, int64(float64(dir.Bytes)/period.Seconds())
			running := d.s.Taken.Sub(time.UnixMilli(dir.Started))
			switch {
			case needed > status.MaxRate:
				slow.Add(fmt.Sprintf("%s (needs %s/s, has %s/s)", name, cluster.ByteCount(needed), cluster.ByteCount(status.MaxRate)), finding.Directory(id, dir.Path))
				highest = max(highest, needed)
			case dir.Unchecked > 0:
				late.Add(fmt.Sprintf("%s (the last pass could not check %s)", name, phrase.Count(dir.Unchecked, "replica")), finding.Directory(id, dir.Path))
			case dir.Started > dir.Completed && running > period+max(period/2, time.Hour):
				late.Add(fmt.Sprintf("%s (the pass started %s ago)", name, phrase.Duration(running.Round(time.Minute))), finding.Directory(id, dir.Path))
			}
		}
		// Suggest a rate 50% above what is needed now, so that the logs can grow.
		if highest > 0 {
			slow.Commands = append(slow.Commands, d.commandWithOperands("config set", nil, "broker",
				fmt.Sprint(id), fmt.Sprintf("barnabas.scrub.max.bytes.per.second=%d", highest+highest/2)))
		}
	})
	return slices.Concat(findingIfAffected(slow), findingIfAffected(late), findingIfAffected(disabled))
}
