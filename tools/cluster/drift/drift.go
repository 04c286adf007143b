// Package drift finds the configs in which brokers differ in a way that matters. It does no I/O.
package drift

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Value is a config as one broker describes it.
type Value struct {
	Text    string
	Default bool
}

// Configs has the values of Keys, by broker and name. A hidden or unknown one is absent.
type Configs map[int32]map[string]Value

// Rule is a config that all brokers should agree on.
type Rule struct {
	Key     string
	Effect  string // of a difference
	Harmful bool   // clients fail or records are lost; otherwise only new topics differ
}

const (
	retention  = "log.retention.ms"
	newTopics  = "a new topic depends on the broker that creates it"
	onFailover = "what a topic without an override accepts or keeps changes with its leader"
	access     = "what a client may do depends on the broker"
)

// rules are ordered by harm.
var rules = []Rule{
	{"authorizer.class.name", access, true},
	{"log.cleanup.policy", "replicas of a topic without an override keep different records", true},
	{retention, "replicas of a topic without an override keep different records", true},
	{"log.retention.bytes", "replicas of a topic without an override keep different records", true},
	{"unclean.leader.election.enable", "whether an election may lose records depends on the controller", true},
	{"min.insync.replicas", onFailover, true},
	{"message.max.bytes", onFailover, true},
	{"log.message.timestamp.type", onFailover, true},
	{"log.cleaner.enable", "some replicas are never compacted", true},
	{"offsets.retention.minutes", "how long a group keeps its offsets depends on its coordinator", true},
	{"offsets.topic.num.partitions", newTopics, false},
	{"transaction.max.timeout.ms", "whether a producer's timeout is accepted depends on its coordinator", true},
	{"group.min.session.timeout.ms", "whether a consumer's timeout is accepted depends on its coordinator", true},
	{"group.max.session.timeout.ms", "whether a consumer's timeout is accepted depends on its coordinator", true},
	{"delete.topic.enable", "whether topics can be deleted depends on the controller", false},
	{"auto.create.topics.enable", "whether a missing topic is created depends on the broker that is asked", false},
	{"default.replication.factor", newTopics, false},
	{"num.partitions", newTopics, false},
}

// retentionUnits has the configs that give the retention time, by precedence, with their units in ms.
var retentionUnits = []struct {
	key string
	ms  int64
}{{retention, 1}, {"log.retention.minutes", 60_000}, {"log.retention.hours", 3600_000}}

// Keys returns the configs that Find needs.
func Keys() (keys []string) {
	for _, r := range rules {
		keys = append(keys, r.Key)
	}
	for _, unit := range retentionUnits[1:] {
		keys = append(keys, unit.key)
	}
	return keys
}

// Difference is a config with several values.
type Difference struct {
	Rule
	Brokers map[string][]int32 // by value
}

// Find returns the differences, the most harmful first. Defaults that differ between releases are left
// out: no operator has chosen them, and they end with the upgrade.
func Find(configs Configs) (found []Difference) {
	for _, r := range rules {
		brokers, chosen := map[string][]int32{}, false
		for _, id := range slices.Sorted(maps.Keys(configs)) {
			if v, known := effective(configs[id], r.Key); known {
				brokers[v.Text] = append(brokers[v.Text], id)
				chosen = chosen || !v.Default
			}
		}
		if len(brokers) > 1 && chosen {
			found = append(found, Difference{r, brokers})
		}
	}
	return found
}

// effective returns a value in a form that is the same for all ways of writing it.
func effective(values map[string]Value, key string) (Value, bool) {
	if key == retention {
		for _, unit := range retentionUnits {
			v := values[unit.key]
			if n, err := strconv.ParseInt(strings.TrimSpace(v.Text), 10, 64); err == nil {
				return Value{strconv.FormatInt(max(n*unit.ms, -1), 10), v.Default}, true
			}
		}
		return Value{}, false
	}
	v, known := values[key]
	if key == "authorizer.class.name" && v.Text != "" {
		v.Text = "an authorizer" // the same one has several class names
	}
	items := strings.Split(strings.ReplaceAll(v.Text, ", ", ","), ",")
	slices.Sort(items)
	v.Text = strings.TrimSpace(strings.Join(items, ","))
	if strings.EqualFold(v.Text, "true") || strings.EqualFold(v.Text, "false") {
		v.Text = strings.ToLower(v.Text)
	}
	return v, known
}
