package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/plan"
)

const (
	// failureGrace is how long errors of the store or the metadata topic are only a warning.
	// Brokers retry, and object stores fail single requests routinely.
	failureGrace = 30 * time.Second
	// An upload lag is reported at lagLimit. It is critical from urgentLagLimit on if the disk of a
	// replica is nearly full, or will be full within diskHorizon.
	lagLimit       = 10 * time.Minute
	urgentLagLimit = time.Minute
	diskHorizon    = 6 * time.Hour
)

// eachTiering calls visit, in order of broker id, for each Barnabas broker with tiered storage.
func eachTiering(s *cluster.Snapshot, visit func(id int32, t *extension.Tiering)) {
	eachScrubber(s, func(id int32, status *extension.StorageStatus) {
		if status.Tiering != nil {
			visit(id, status.Tiering)
		}
	})
}

// tieredOn returns a broker and the tiered partitions that it leads.
func tieredOn(id int32, t *extension.Tiering) []finding.Subject {
	subjects := finding.Brokers(id)
	for _, r := range t.Replicas {
		if r.Leader {
			subjects = append(subjects, finding.Partition(r.Topic, r.Partition))
		}
	}
	return subjects
}

// tieringFindings reports what keeps segments from being uploaded or read back.
func tieringFindings(s *cluster.Snapshot) []finding.Finding {
	loading := finding.Finding{Rule: "remote_metadata_loading"}
	eachTiering(s, func(id int32, t *extension.Tiering) {
		if t.MetadataFailure == nil && slices.ContainsFunc(t.Replicas, func(r extension.TieredReplica) bool { return !r.Known }) {
			loading.Add(brokerText(id), tieredOn(id, t)...)
		}
	})
	loading.Summary = "remote segments are unknown and cannot be read until " + cluster.RemoteMetadataTopic + " has been loaded by " +
		phrase.FirstFew(loading.Subjects, 3)
	return slices.Concat(
		failing(s, "remote_store_failing", func(t *extension.Tiering) (string, *extension.TieringFailure) {
			if t.WrongStore != "" {
				return "", nil // see remoteDamageFindings
			}
			return "the remote store " + t.Store, t.StoreFailure
		}),
		failing(s, "remote_metadata_failing", func(t *extension.Tiering) (string, *extension.TieringFailure) {
			return "the topic " + cluster.RemoteMetadataTopic, t.MetadataFailure
		}),
		remoteDamageFindings(s), tieredReplicaFindings(s), findingIfAffected(loading))
}

// failing returns one finding for all brokers with a kind of failure. It quotes the oldest failure.
func failing(s *cluster.Snapshot, rule string, of func(*extension.Tiering) (what string, f *extension.TieringFailure)) []finding.Finding {
	f := finding.Finding{Rule: rule}
	var oldest *extension.TieringFailure
	var name string
	eachTiering(s, func(id int32, t *extension.Tiering) {
		what, failure := of(t)
		if failure == nil {
			return
		}
		f.Add(brokerText(id), tieredOn(id, t)...)
		if oldest == nil || failure.Since > oldest.Since {
			oldest, name = failure, what
		}
	})
	if oldest == nil {
		return nil
	}
	if oldest.Since.Duration() < failureGrace {
		f.Severity = finding.Warning
	}
	f.Summary = fmt.Sprintf("%s has been failing for %s on %s: remote reads may fail, and local segments stay until they are uploaded (%s)",
		name, phrase.Span(oldest.Since.Duration()), phrase.FirstFew(f.Subjects, 3), oldest.Error)
	return []finding.Finding{f}
}

// tieredReplicaFindings checks the upload lag of each tiered partition, and that its brokers have
// tiered storage.
func tieredReplicaFindings(s *cluster.Snapshot) []finding.Finding {
	tiers := s.Tiers()
	if len(tiers) == 0 {
		return nil
	}
	paused := map[plan.Partition]bool{}
	eachTiering(s, func(_ int32, t *extension.Tiering) {
		for _, r := range t.Replicas {
			if r.CopyDisabled {
				paused[plan.Partition{Topic: r.Topic, ID: r.Partition}] = true
			}
		}
	})
	off := finding.Finding{Rule: "tiered_storage_off"}
	lagging := finding.Finding{Rule: "upload_lagging"}
	unreported := finding.Finding{Rule: "upload_lag_not_reported"}
	var sum cluster.Tier
	risks, risk := diskRisks(s), ""
	doctor{s: s}.eachPartition(func(_ cluster.Topic, p cluster.Partition, name plan.Partition) {
		tier, tiered := tiers[name]
		if !tiered {
			return
		}
		limit, atRisk := lagLimit, ""
		for _, id := range p.Replicas {
			if status := s.Damage[id]; status != nil && status.Tiering == nil && !slices.Contains(off.Subjects, brokerText(id)) {
				off.Add(brokerText(id), finding.Broker(id))
			}
			if risks[id] != "" {
				limit, atRisk = urgentLagLimit, risks[id]
			}
		}
		if status, responded := s.Damage[p.Leader]; responded && status == nil {
			unreported.Add(name.String(), subjectOf(name))
		}
		if tier.LagSegments <= 0 || tier.LagAge < limit || paused[name] {
			return
		}
		subject := fmt.Sprintf("%v (%s)", name, tier.LagText())
		if tier.Blocked != "" {
			subject = fmt.Sprintf("%v (%s: %s)", name, tier.LagText(), tier.Blocked)
		}
		sum = sum.Plus(tier)
		lagging.Add(subject, subjectOf(name))
		if atRisk != "" {
			lagging.Severity, risk = finding.Critical, ", and "+atRisk
		}
	})
	off.Summary = "replicas of tiered topics are offline on " + phrase.FirstFew(off.Subjects, 3) + ", where remote.log.storage.system.enable is false"
	lagging.Summary = fmt.Sprintf("uploads of %s are behind by %s; segments cannot be deleted locally until they are uploaded%s",
		partitionCountText(len(lagging.Subjects)), sum.LagText(), risk)
	unreported.Summary = "the upload lag of " + phrase.Count(len(unreported.Subjects), "tiered partition") +
		" is not checked, since Apache Kafka leads them (" + phrase.FirstFew(unreported.Subjects, 3) + ")"
	return slices.Concat(findingIfAffected(off), findingIfAffected(lagging), findingIfAffected(unreported))
}

// diskRisks says, for each broker that will soon run out of disk space, how that is known.
func diskRisks(s *cluster.Snapshot) map[int32]string {
	risks := map[int32]string{}
	for _, id := range slices.Sorted(maps.Keys(s.Dirs)) {
		if p := s.Process(id); p.Fill == cluster.Filling && p.FullIn < diskHorizon {
			risks[id] = fmt.Sprintf("a disk of broker %d will be full %s", id, p.FullText())
		} else if slices.ContainsFunc(s.Dirs[id], diskLow) {
			risks[id] = fmt.Sprintf("a disk of broker %d is nearly full", id)
		}
	}
	return risks
}

func copyDisabled(t cluster.Topic) bool {
	return strings.EqualFold(strings.TrimSpace(t.Settings["remote.log.copy.disable"]), "true")
}

// tieringRisks reports tiered storage that works, but not as it was probably meant to.
func (d doctor) tieringRisks() []finding.Finding {
	stray := finding.Finding{Rule: "remote_objects_unreferenced",
		Summary: "the remote store has objects that no topic or no metadata refers to: ZooKeeper's data or " + cluster.RemoteMetadataTopic + " may have been lost",
		Inspect: []string{d.command("unreferenced list", "--kind", "remote")}}
	if len(wrongTopicIDs(d.s)) > 0 {
		stray.Advice = "fix topic_id_mismatch first, and delete nothing: these may be the segments of that topic"
	}
	eachTiering(d.s, func(id int32, t *extension.Tiering) {
		if t.Unreferenced > 0 {
			stray.Add(fmt.Sprintf("broker %d (%s, %s)", id, phrase.Count(int(t.Unreferenced), "object"), cluster.ByteCount(t.UnreferencedBytes)), finding.Broker(id))
		}
	})
	expiring := d.eachTopic(newSplitFinding(finding.Finding{Rule: "remote_metadata_expires",
		Summary: cluster.RemoteMetadataTopic + " has a limited retention: remote segments become unreadable when a broker applies it"}, ""), func(t cluster.Topic) bool {
		return t.Name == cluster.RemoteMetadataTopic && max(numericTopicConfig(t, "retention.ms"), numericTopicConfig(t, "retention.bytes")) >= 0
	}, func(t cluster.Topic) string {
		return d.alterTopic(t.Name, "--config", "retention.ms=-1", "--config", "retention.bytes=-1")
	})
	internal := d.suggestTopicOverride(finding.Finding{Rule: "internal_topic_tiered",
		Summary: "internal topics have remote.storage.enable=true, which the brokers ignore: an internal topic must stay on their disks"}, func(t cluster.Topic) bool {
		return topicref.OfBrokers(t.Name) && strings.EqualFold(strings.TrimSpace(t.Settings["remote.storage.enable"]), "true")
	}, "remote.storage.enable=false")
	wanted := 0
	for _, t := range d.s.Topics {
		if t.Tiered() {
			wanted = max(wanted, min(t.ReplicationFactor, 3))
		}
	}
	fewReplicas := d.eachTopic(newSplitFinding(finding.Finding{Rule: "remote_metadata_few_replicas",
		Summary: cluster.RemoteMetadataTopic + " has fewer replicas than a tiered topic: losing them makes the remote segments unreadable"}, ""), func(t cluster.Topic) bool {
		return t.Name == cluster.RemoteMetadataTopic && t.ReplicationFactor < wanted
	}, func(t cluster.Topic) string { return d.alterTopic(t.Name, "--replication-factor", fmt.Sprint(wanted)) })
	allLocal := finding.Finding{Rule: "local_retention_not_set",
		Summary: "tiered topics without a local retention: brokers keep every segment that they upload, so no disk space is saved"}
	for _, t := range d.s.Topics {
		if t.Tiered() && !copyDisabled(t) && numericTopicConfig(t, "local.retention.ms") < 0 && numericTopicConfig(t, "local.retention.bytes") < 0 {
			allLocal.Add(t.Name, finding.Topic(t.Name))
		}
	}
	return slices.Concat(expiring, internal, fewReplicas, findingIfAffected(stray), findingIfAffected(allLocal))
}
