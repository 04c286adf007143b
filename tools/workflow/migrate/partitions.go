package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/health"
	"barnabas/tools/plan"
	"barnabas/zkstate/admin"
)

// health copies the findings that make `barnabas health` fail, with doctor's remedies, because the
// steps wait for a healthy cluster.
func (j *judge) health() {
	examined, _ := health.Examine(j.Snapshot)
	diagnosed, _ := health.Diagnose(j.Snapshot, j.Connection)
	for _, f := range diagnosed {
		severity := map[finding.Severity]finding.Severity{finding.Critical: finding.Blocker, finding.Unknown: finding.Unknown}[f.Severity]
		if f.PartOfRestart() || f.Rule == "reassignments" { // a stopped broker stalls reassignments
			severity = finding.Blocker
		}
		if severity != "" && slices.ContainsFunc(examined, func(e finding.Finding) bool { return e.Rule == f.Rule }) {
			j.add(finding.Finding{Rule: f.Rule, Severity: severity, Subjects: f.Subjects, Summary: f.Summary, Advice: f.Advice, Commands: f.Commands})
		}
	}
	for _, check := range j.Snapshot.Unread.Optional() {
		if check.Kind != cluster.BrokerConfigsCheck { // a finding of brokerConfigs
			j.notChecked("%s", check)
		}
	}
}

// shareGroups only warns, since the state topic may outlast the groups' records.
func (j *judge) shareGroups() {
	for _, t := range j.Snapshot.Topics {
		if t.Name == topicref.ShareState {
			j.add(finding.Finding{Rule: "share_groups_used", Severity: finding.Warning, Subjects: []string{t.Name},
				Summary: "share groups were used: Apache Kafka 2.x cannot load a partition of __consumer_offsets that has their records",
				Advice:  "run 'barnabas group prepare-handback' before any broker runs Kafka (docs/upgrade.md)"})
		}
	}
}

// mirroredTopics blocks while Kafka could not take a broker over, as each step's rollback has it do.
func (j *judge) mirroredTopics() {
	if names := slices.Sorted(maps.Keys(mirrorstate.ByTopic(j.Snapshot.Mirrors))); len(names) > 0 {
		j.add(finding.Finding{Rule: "mirrored_topics", Severity: finding.Blocker, Subjects: names,
			Summary: "these topics are mirrored: a broker that goes back to Apache Kafka would not copy them, and would accept writes to them",
			Advice:  "promote or delete the topics, and delete the mirror, before any broker runs Kafka (docs/failover.md)"})
	}
}

// availability finds the partitions that one stopped broker takes offline or below
// min.insync.replicas.
func (j *judge) availability() {
	brokers := len(j.Snapshot.Brokers)
	offline := finding.Finding{Rule: "offline_during_swap", Severity: finding.Blocker,
		Summary: "these partitions have one replica in the ISR, and are offline while that broker is replaced",
		Advice:  "add replicas and wait until they are in sync, or accept the downtime with --allow-downtime"}
	below := finding.Finding{Rule: "under_min_isr_during_swap", Severity: finding.Blocker,
		Summary: "these partitions fall below min.insync.replicas while a broker is replaced, so produce with acks=all fails",
		Advice:  "add replicas or lower min.insync.replicas, or accept the downtime with --allow-downtime"}
	if brokers == 1 {
		offline.Advice = "the cluster has one broker: plan for the downtime, or add a broker and replicas first"
	}
	if j.AllowDowntime || brokers == 1 {
		offline.Severity, below.Severity = finding.Warning, finding.Warning
	}
	remaining := j.kafkaBrokers()
	for _, t := range j.Snapshot.Topics {
		var hit *finding.Finding
		for _, p := range t.Partitions {
			stopped := slices.DeleteFunc(slices.Clone(p.ISR), func(id int32) bool { return !slices.Contains(remaining, id) })
			switch {
			case p.Unavailable() || len(stopped) == 0:
				continue
			case len(p.ISR) == 1:
				hit = &offline
			case len(p.ISR) <= t.MinISR:
				hit = &below
			default:
				continue
			}
			hit.Subjects = append(hit.Subjects, plan.Partition{Topic: t.Name, ID: p.ID}.String())
			hit.About = union(hit.About, finding.Brokers(stopped...))
		}
		if hit != nil {
			hit.Commands = append(hit.Commands, j.surviveOneStop(t)...)
		}
	}
	for _, f := range []finding.Finding{offline, below} {
		if len(f.Subjects) > 0 {
			j.add(f)
		}
	}
}

// surviveOneStop is the command after which a topic tolerates a stopped broker, if its config is
// the cause.
func (j *judge) surviveOneStop(t cluster.Topic) []string {
	switch brokers, needed := len(j.Snapshot.Brokers), max(t.MinISR, 1)+1; {
	case t.ReplicationFactor >= needed || brokers == 1:
		return nil
	case needed <= brokers:
		return []string{j.Command("topic alter", []string{"--replication-factor", strconv.Itoa(needed)}, t.Name)}
	case t.ReplicationFactor > 1:
		return []string{j.Command("topic alter", []string{"--config", fmt.Sprintf("min.insync.replicas=%d", t.ReplicationFactor-1)}, t.Name)}
	}
	return nil
}

func (j *judge) topicConfigs() {
	ignored := map[string][]string{} // topics by cause
	for _, t := range j.Snapshot.Topics {
		for _, o := range t.Overrides {
			key := config.Topic.Lookup(o.Name)
			var cause string
			switch err := admin.IgnoredTopicConfigs(map[string]string{o.Name: o.Value})[o.Name]; {
			case o.Name == "remote.storage.enable", o.Name == "confluent.tier.enable" && mayBeTrue(t, o.Name):
				continue // see tiering
			case key == nil || !key.Acted && o.Value != *key.Default:
				cause = "the topic config " + o.Name + " has no effect in Barnabas"
			case err != nil && o.Value == "":
				cause = "this Kafka release ignores the topic config " + o.Name + " and hides its value, but Barnabas would apply it"
			case err != nil:
				cause = "Barnabas would ignore an override: " + err.Error()
			default:
				continue
			}
			ignored[cause] = append(ignored[cause], t.Name)
		}
	}
	for _, cause := range slices.Sorted(maps.Keys(ignored)) {
		j.add(finding.Finding{Rule: "topic_config_ignored", Severity: finding.Warning, Subjects: ignored[cause], Summary: cause,
			Advice: "make sure that nothing relies on it, and remove or correct the override"})
	}
}

// hiddenTopics detects topics that ACLs hide: Metadata leaves them out silently, DescribeLogDirs
// does not.
func (j *judge) hiddenTopics() {
	visible, hidden := map[string]bool{}, map[string]bool{}
	for _, t := range j.Snapshot.Topics {
		visible[t.Name] = true
	}
	for id, dirs := range j.Snapshot.Dirs {
		if j.Configs[id].Static["authorizer.class.name"] == "" {
			continue // the logs of a deleted topic
		}
		for _, dir := range dirs {
			for _, r := range dir.Replicas {
				if !visible[r.Partition.Topic] {
					hidden[r.Partition.Topic] = true
				}
			}
		}
	}
	if len(hidden) > 0 {
		j.add(finding.Finding{Rule: "topics_hidden", Severity: finding.Unknown, Subjects: slices.Sorted(maps.Keys(hidden)),
			Summary: "brokers have logs of these topics, but their metadata is not visible to this principal",
			Advice:  "use a principal with Describe and DescribeConfigs on all topics; if a topic no longer exists, remove its directories"})
	}
}
