package migrate

import (
	"maps"
	"slices"
	"strings"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

const tieringKey = "remote.log.storage.system.enable"

func isTrue(value string) bool { return strings.EqualFold(config.Trim(value), "true") }

// mayBeTrue includes a value that is hidden, as Kafka does for a key that its release does not
// know.
func mayBeTrue(t cluster.Topic, name string) bool {
	value, set := t.Settings[name]
	return set && (value == "" || isTrue(value))
}

// isPluginConfig reports whether a config is passed to the storage or the metadata plug-in. Kafka
// hides the values of these.
func isPluginConfig(set map[string]string, name string) bool {
	return slices.ContainsFunc([]string{"remote.log.storage.manager.impl.prefix", "remote.log.metadata.manager.impl.prefix"},
		func(key string) bool {
			prefix := config.Trim(set[key])
			if prefix == "" {
				prefix = *config.LookupBroker(key).Default
			}
			return strings.HasPrefix(name, prefix)
		})
}

// tiering checks that Barnabas could read the remote segments of the tiered topics. The plug-in's
// class and its configs are checked with the other broker configs.
func (j *judge) tiering() {
	vendor := finding.Finding{Rule: "tiered_topics", Severity: finding.Blocker,
		Summary: "these topics use Confluent Server's tiered storage, whose objects Barnabas cannot read",
		Advice:  "copy them to topics without it, and delete them through Confluent Server (docs/migration.md#tiered-topics)"}
	off := finding.Finding{Rule: "tiered_topics", Severity: finding.Blocker,
		Summary: "these topics are configured for tiered storage, and Barnabas refuses their replicas without " + tieringKey + "=true",
		Advice:  "configure tiered storage on these brokers (docs/tiered-storage.md), or delete the topics"}
	for _, t := range j.Snapshot.Topics {
		if mayBeTrue(t, "confluent.tier.enable") {
			vendor.Subjects = append(vendor.Subjects, t.Name)
		} else if mayBeTrue(t, "remote.storage.enable") && !topicref.OfBrokers(t.Name) {
			without := slices.DeleteFunc(t.ReplicaBrokers(), func(id int32) bool {
				return j.static(id) == nil || isTrue(j.static(id)[tieringKey])
			})
			if len(without) > 0 {
				off.Add(t.Name, finding.Brokers(without...)...)
			}
		}
	}
	for _, f := range []finding.Finding{vendor, off} {
		if len(f.Subjects) > 0 {
			j.add(f)
		}
	}
	for _, id := range j.kafkaBrokers() {
		if isTrue(j.static(id)[tieringKey]) && (j.Host == nil || j.Host.Report.BrokerID != id) {
			j.hiddenBackEnd(id)
		}
	}
}

// hiddenBackEnd checks the store of a broker whose file was not given. Only the names of its
// configs are visible.
func (j *judge) hiddenBackEnd(id int32) {
	named := func(parts ...string) []string {
		return slices.DeleteFunc(slices.Sorted(maps.Keys(j.static(id))), func(name string) bool {
			return !isPluginConfig(j.static(id), name) ||
				!slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
		})
	}
	if other := named("storage.gcs.", "storage.azure."); len(other) > 0 && len(named("storage.s3.", "storage.root")) == 0 {
		j.add(finding.Finding{Rule: "tiered_storage", Severity: finding.Blocker, About: finding.Brokers(id), Subjects: other,
			Summary: "the remote store is Google Cloud Storage or Azure Blob Storage, which Barnabas does not have", Advice: otherStore})
		return
	}
	j.add(finding.Finding{Rule: "tiered_storage_not_checked", Severity: finding.Warning, About: finding.Brokers(id),
		Summary: "Kafka hides the configs of its storage plug-in, so the back end, the format and the encryption were not checked",
		Advice:  "run the check with --config on each broker's host before you replace the first one"})
}

const otherStore = "Barnabas takes over Aiven's plug-in with S3 or a directory (docs/migration.md#tiered-topics); " +
	"for anything else, copy the tiered topics, delete them through Kafka, and remove the tiered storage configs"
