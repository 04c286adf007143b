package migrate

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/base/topicref"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// saferDefault is a case in which Barnabas departs from Kafka unless a config is set.
type saferDefault struct {
	config     string
	kafkaValue string // restores Kafka's behaviour
	effect     string
	concerns   func(*cluster.Snapshot) bool
}

var saferDefaults = []saferDefault{
	{"default.replication.factor", "1", "new topics without a replication factor get up to three replicas instead of one",
		func(s *cluster.Snapshot) bool { return len(s.Brokers) > 1 }},
	{"barnabas.flush.policy", "kafka", "a lone broker syncs acks=all writes before it responds, which makes them slower",
		func(s *cluster.Snapshot) bool { return len(s.Brokers) == 1 }},
	{"offsets.retention.minutes", "10080", "a stopped group's offsets stay for their topic's retention, up to 90 days, instead of 7 days",
		func(s *cluster.Snapshot) bool { return slices.ContainsFunc(s.Topics, outlastsOffsets) }},
	{"log.cleaner.delete.retention.ms", "86400000", "compacted topics keep tombstones for 7 days instead of one",
		func(s *cluster.Snapshot) bool { return slices.ContainsFunc(s.Topics, inheritsDeleteRetention) }},
}

func isCompacted(t cluster.Topic) bool {
	return strings.Contains(t.Settings["cleanup.policy"], "compact")
}

func outlastsOffsets(t cluster.Topic) bool {
	const offsetsRetention = 7 * 24 * time.Hour
	ms, err := strconv.ParseInt(t.Settings["retention.ms"], 10, 64)
	return err == nil && !topicref.OfBrokers(t.Name) && !isCompacted(t) && (ms < 0 || ms > offsetsRetention.Milliseconds())
}

func inheritsDeleteRetention(t cluster.Topic) bool {
	overridden := slices.ContainsFunc(t.Overrides, func(s cluster.Setting) bool { return s.Name == "delete.retention.ms" })
	return isCompacted(t) && !topicref.OfBrokers(t.Name) && !overridden
}

// saferDefaults names the departures from Kafka's defaults that this cluster would meet.
func (j *judge) saferDefaults(id int32, c Configs) {
	for _, d := range saferDefaults {
		isSet := slices.ContainsFunc([]map[string]string{j.static(id), c.ClusterWide, c.PerBroker}, func(layer map[string]string) bool {
			_, set := layer[d.config]
			return set
		})
		if !isSet && d.concerns(j.Snapshot) {
			j.add(finding.Finding{Rule: "defaults_change", Severity: finding.Note, About: finding.Brokers(id), Subjects: []string{d.config},
				Summary: "with Barnabas, " + d.effect,
				Advice:  "to keep Kafka's behaviour, set " + d.config + "=" + d.kafkaValue + " in server.properties"})
		}
	}
}
