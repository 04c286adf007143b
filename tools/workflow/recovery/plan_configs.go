package recovery

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/zkstate"
)

// Override is a topic config that a plan sets.
type Override struct {
	Name     string  `json:"name"`
	Value    string  `json:"value"`
	Previous *string `json:"previous"` // null if ZooKeeper had none
	// Temporary is set if it only keeps records until the operator has checked the topic's configs.
	Temporary bool `json:"temporary"`
}

// stateTopic matches the usual names of the topics in which Kafka Streams, Kafka Connect and Schema
// Registry keep their state. These are often too small for the log cleaner to have left a checkpoint.
var stateTopic = regexp.MustCompile(`-(changelog|repartition)$|connect-(config|offset|status)|^mm2-(configs|offsets|status)\.|^_schemas$`)

// retentionDelay is more than a running broker takes to delete a segment that has expired.
const retentionDelay = time.Hour

// exceedsRetention reports whether a segment of that age would have been deleted under the configs.
func (p *planner) exceedsRetention(ageMs int64, configs zkstate.EntityConfig) bool {
	limit, err := strconv.ParseInt(strings.TrimSpace(configs["retention.ms"]), 10, 64)
	if err != nil {
		limit = p.reports[0].Configs.RetentionMs
	}
	return limit >= 0 && ageMs-retentionDelay.Milliseconds() > limit
}

// planConfigs sets the configs without which a topic could lose records. Those of a backup count as
// unknown too, since retention may have been raised after it was taken.
func (p *planner) planConfigs(t Topic, e evidence) []Override {
	at := zkstate.EntityPath(zkstate.TopicEntity, t.Name)
	stored, err := zkstate.DecodeEntityConfig(p.tree[at].Data)
	known := t.InZooKeeper == Present && p.exists(at) && err == nil
	if !known {
		stored = nil
	}
	configs, overrides := zkstate.EntityConfig{}, []Override{}
	maps.Copy(configs, stored)
	set := func(name, value string, temporary bool) {
		o := Override{Name: name, Value: value, Temporary: temporary}
		if previous, found := stored[name]; found {
			o.Previous = &previous
		}
		if configs[name] != value {
			configs[name], overrides = value, append(overrides, o)
		}
	}

	internal, isInternal := p.reports[0].Configs.InternalTopics[t.Name]
	tiered := len(e.remote) > 0 || slices.ContainsFunc(e.logs, func(l brokerLog) bool { return l.Tiered })
	newlyTiered := tiered && !strings.EqualFold(stored["remote.storage.enable"], "true")
	compacted := slices.ContainsFunc(e.logs, func(l brokerLog) bool { return l.Compacted })
	hasState := !known && !compacted && !tiered && stateTopic.MatchString(t.Name)
	switch {
	case isInternal && !known:
		for _, name := range slices.Sorted(maps.Keys(internal.Configs)) {
			set(name, internal.Configs[name], false)
		}
	case isInternal:
	case tiered:
		// Without it, a broker would move the log start offset past the remote records.
		if newlyTiered {
			set("remote.storage.enable", "true", false)
			set("cleanup.policy", "delete", false)
		}
	case !known && compacted:
		set("cleanup.policy", "compact", false)
	case !known:
		set("cleanup.policy", "delete", !hasState)
	}
	policy, overridden := configs["cleanup.policy"]
	compacts := strings.Contains(policy, "compact") || !overridden && p.reports[0].Configs.Compacts
	// The printed commands must not resume retention for a topic that may have become compacted.
	inDoubt := compacted && !compacts && !tiered
	if inDoubt {
		p.note("Topic %s has been compacted, but its configs do not say so. Check its cleanup.policy, and set its retention yourself.", t.Name)
	} else if inDoubt = hasState; inDoubt {
		p.stateTopics = append(p.stateTopics, t.Name)
	}
	if !known || !p.KeepConfigs {
		// Nor must they delete records that the topic's lost retention has kept.
		deletes := strings.Contains(policy, "delete") || !overridden && !compacts
		keptLonger := !isInternal && !inDoubt && deletes && (newlyTiered || p.exceedsRetention(max(e.keptMs[t.ID], e.keptMs[""]), stored))
		if keptLonger {
			p.keptLonger = append(p.keptLonger, t.Name)
		}
		// Otherwise the first broker to start would lead with whatever it has. By this override, doctor
		// tells a paused retention from one that the operator has turned off.
		set("unclean.leader.election.enable", "false", !isInternal && !keptLonger)
		if !isInternal {
			set("retention.ms", "-1", !inDoubt && !keptLonger)
			set("retention.bytes", "-1", !inDoubt && !keptLonger)
			if compacts || compacted && !overridden {
				never := strconv.FormatInt(math.MaxInt64, 10)
				set("min.compaction.lag.ms", never, true)
				set("max.compaction.lag.ms", never, true)
			}
		}
	}
	if len(overrides) > 0 {
		p.put(at, configs.Encode())
	}
	return overrides
}
