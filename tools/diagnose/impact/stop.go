package impact

import (
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/sharestate"
	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// Effect is what a stop does to a partition or a group.
type Effect string

// The effects on partitions, and then those on groups.
const (
	Offline         Effect = "offline"
	UncleanElection Effect = "unclean_election"
	BelowMinISR     Effect = "below_min_isr"

	NoCoordinator     Effect = "no_coordinator"
	CannotFetch       Effect = "cannot_fetch"
	CannotCommit      Effect = "cannot_commit"
	CannotAcknowledge Effect = "cannot_acknowledge"
	NewCoordinator    Effect = "new_coordinator"
)

var effectTexts = map[Effect]string{
	Offline:           "would have no leader",
	UncleanElection:   "would elect a leader outside the ISR and may lose records",
	BelowMinISR:       "would refuse acks=all",
	NoCoordinator:     "would have no coordinator",
	CannotFetch:       "would wait for an offline partition",
	CannotCommit:      "could not commit offsets",
	CannotAcknowledge: "could not acknowledge records",
	NewCoordinator:    "would get another coordinator",
}

// Text completes a sentence that begins with the partition or group.
func (e Effect) Text() string { return effectTexts[e] }

// Stop is what would happen if some brokers stopped now.
type Stop struct {
	Brokers    []int32           `json:"brokers"`
	Controller bool              `json:"controller"` // one of them is the controller
	Partitions []HarmedPartition `json:"partitions"`
	Heirs      []Heir            `json:"leaders"`
	Groups     []AffectedGroup   `json:"groups"`  // nil until AddGroups
	Unknown    *string           `json:"unknown"` // why more partitions may be harmed

	coordinators map[string][]Effect // by internal topic and partition: the effect on its keys, or ""
	topicIDs     map[string]string
}

// HarmedPartition is a partition that would lose its leader, or ISR members that acks=all needs.
type HarmedPartition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Effect    Effect  `json:"effect"`
	ISR       []int32 `json:"isr"`
	ISRAfter  []int32 `json:"isr_after"`
	// Unavoidable means that the effect would be the same with all replicas in sync, so that
	// waiting does not help.
	Unavoidable bool `json:"unavoidable"`
}

// Heir is a broker that would take over leaderships.
type Heir struct {
	Broker   int32 `json:"broker"`
	Inherits int   `json:"inherits"`
	After    int   `json:"leaders_after"`
}

// AffectedGroup is a group with the worst effect on it.
type AffectedGroup struct {
	Group  string `json:"group"`
	Effect Effect `json:"effect"`
}

// OfStop forecasts the stop of brokers from the current ISRs. A partition that has none of them in
// its ISR is listed only if it refuses acks=all, and needs one of them to recover.
func OfStop(s *cluster.Snapshot, brokers []int32) *Stop {
	stop := &Stop{Brokers: brokers, Partitions: []HarmedPartition{}, Heirs: []Heir{},
		Controller: slices.Contains(brokers, s.Controller) && s.ZooKeeper.State != cluster.ZooKeeperNotUsed}
	if why := doubt(s, brokers); why != "" {
		stop.Unknown = &why
	}
	stop.coordinators = map[string][]Effect{}
	stop.topicIDs = map[string]string{}
	stays := map[int32]bool{}
	for _, b := range s.Brokers {
		stays[b.ID] = !slices.Contains(brokers, b.ID)
	}
	leads, inherits := map[int32]int{}, map[int32]int{}
	for _, t := range s.Topics {
		stop.topicIDs[t.Name] = t.ID
		for _, p := range t.Partitions {
			leader, effect := stop.addPartition(t, p, stays)
			leads[leader]++
			if leader != p.Leader && leader >= 0 {
				inherits[leader]++
			}
			if topicref.OfCoordinator(t.Name) {
				stop.coordinators[t.Name] = append(stop.coordinators[t.Name], coordinatorEffect(effect, leader != p.Leader))
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(inherits)) {
		stop.Heirs = append(stop.Heirs, Heir{id, inherits[id], leads[id]})
	}
	return stop
}

// addPartition lists a partition if the stop harms it. It returns the leader that the controller
// would elect: the first replica that is alive and in the ISR.
func (stop *Stop) addPartition(t cluster.Topic, p cluster.Partition, stays map[int32]bool) (leader int32, effect Effect) {
	stops := func(id int32) bool { return slices.Contains(stop.Brokers, id) }
	online := slices.DeleteFunc(plan.Without(p.Replicas, p.Offline), func(id int32) bool {
		_, registered := stays[id]
		return !registered
	})
	alive := slices.DeleteFunc(slices.Clone(online), stops)
	required := plan.RequiredISR(t.MinISR, len(p.Replicas))
	// A replica outside the ISR matters if the others are too few to bring back acks=all.
	needed := len(alive) < required && len(online) >= required
	if p.Unavailable() || !slices.ContainsFunc(p.ISR, stops) && !needed {
		return p.Leader, ""
	}
	isr := slices.DeleteFunc(slices.Clone(alive), func(id int32) bool { return !slices.Contains(p.ISR, id) })
	effectWith := func(inSync int) Effect {
		switch {
		case inSync == 0:
			return Offline
		case inSync < required:
			return BelowMinISR
		}
		return ""
	}
	leader, effect = -1, effectWith(len(isr))
	switch {
	case stays[p.Leader]:
		leader = p.Leader
	case len(isr) > 0:
		leader = isr[0]
	case len(alive) > 0 && t.Settings["unclean.leader.election.enable"] == "true":
		leader, effect = alive[0], UncleanElection
	}
	if effect != "" {
		unavoidable := effect == effectWith(len(plan.Without(p.Replicas, stop.Brokers)))
		stop.Partitions = append(stop.Partitions, HarmedPartition{t.Name, p.ID, effect, p.ISR, isr, unavoidable})
	}
	return leader, effect
}

func coordinatorEffect(onPartition Effect, newLeader bool) Effect {
	switch {
	case onPartition == Offline:
		return NoCoordinator
	case onPartition == BelowMinISR:
		return CannotCommit
	case newLeader:
		return NewCoordinator
	}
	return ""
}

// Staleness is why a snapshot's leaders and ISRs may be outdated, or "".
func Staleness(s *cluster.Snapshot) string {
	switch {
	case s.ZooKeeper.State == cluster.ZooKeeperUnavailable:
		return "ZooKeeper is unavailable"
	case s.Controller < 0 || s.ControllerInactive || s.Silent[s.Controller] != nil:
		return "there is no active controller"
	}
	return ""
}

// doubt is why a forecast may miss something, or "".
func doubt(s *cluster.Snapshot, stopping []int32) string {
	switch {
	case Staleness(s) != "":
		return Staleness(s)
	case s.Deletions != nil && len(s.Deletions.Removed) > 0:
		return fmt.Sprintf("the znodes of topic %s were removed, so it gets no new leaders, and a broker that restarts stops serving it", s.Deletions.Removed[0])
	case len(plan.Without(slices.Collect(maps.Keys(s.Silent)), stopping)) > 0:
		return "a broker that does not respond may still be listed in ISRs"
	case s.Unread.Has(cluster.HiddenTopicsCheck):
		return "ACLs may hide topics from a user without Describe on the cluster and on every topic"
	case slices.ContainsFunc(s.Topics, func(t cluster.Topic) bool { return t.MinISR == 0 }):
		return "min.insync.replicas could not be fetched"
	case len(s.Disagreements()) > 0:
		return "the brokers' metadata differs"
	}
	return ""
}

// AddGroups lists those of the groups that the stop affects.
func (stop *Stop) AddGroups(groups map[string][]cluster.GroupPartition) {
	offline := map[plan.Partition]bool{}
	for _, p := range stop.Partitions {
		offline[plan.Partition{Topic: p.Topic, ID: p.Partition}] = p.Effect == Offline
	}
	stop.Groups = []AffectedGroup{}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		effect := stop.effectOnKey(topicref.Offsets, name)
		// A share group commits no offsets, so its state matters more than writes of its coordinator.
		if effect != NoCoordinator && stop.blocksAcknowledgements(name, groups[name]) {
			effect = CannotAcknowledge
		}
		if effect != NoCoordinator && slices.ContainsFunc(groups[name], func(p cluster.GroupPartition) bool { return offline[p.Partition] }) {
			effect = CannotFetch
		}
		if effect != "" {
			stop.Groups = append(stop.Groups, AffectedGroup{name, effect})
		}
	}
}

// effectOnKey returns the effect on the coordinator of a key in an internal topic.
func (stop *Stop) effectOnKey(topic, key string) Effect {
	effects := stop.coordinators[topic]
	if len(effects) == 0 {
		return ""
	}
	return effects[partitionOfKey(key, len(effects))]
}

// blocksAcknowledgements reports whether the state of one of a share group's partitions could not be
// written. Each of them has its own coordinator.
func (stop *Stop) blocksAcknowledgements(group string, partitions []cluster.GroupPartition) bool {
	return slices.ContainsFunc(partitions, func(p cluster.GroupPartition) bool {
		if p.Queue == nil {
			return false
		}
		key := sharestate.Key{Group: group, Partition: p.Partition.ID}
		id, _ := base64.RawURLEncoding.DecodeString(stop.topicIDs[p.Partition.Topic])
		copy(key.TopicID[:], id)
		effect := stop.effectOnKey(topicref.ShareState, key.String())
		return effect == NoCoordinator || effect == CannotCommit
	})
}

// NeedsGroupPartitions reports whether the effects on groups depend on the partitions that they read.
func (stop *Stop) NeedsGroupPartitions() bool {
	return slices.ContainsFunc(stop.Partitions, func(p HarmedPartition) bool { return p.Effect == Offline || p.Topic == topicref.ShareState })
}

// GroupsKnown reports whether AddGroups was called.
func (stop *Stop) GroupsKnown() bool { return stop.Groups != nil }

// partitionOfKey maps a key to its partition of a coordinator's topic, by Java's String.hashCode.
func partitionOfKey(key string, partitions int) int {
	var hash int32
	for _, unit := range utf16.Encode([]rune(key)) {
		hash = 31*hash + int32(unit)
	}
	return int(max(hash, -hash, 0)) % partitions
}

// Consequence names the partitions, or the groups, with one effect.
type Consequence struct {
	Summary string // such as "3 partitions would have no leader"
	Names   []string
}

// Examples lists the first ten names, and counts the rest.
func (c Consequence) Examples() string {
	return phrase.FirstFew(c.Names, 10)
}

func consequences(noun string, names map[Effect][]string, order ...Effect) (list []Consequence) {
	for _, effect := range order {
		switch of := names[effect]; {
		case len(of) == 1:
			list = append(list, Consequence{fmt.Sprintf("1 %s %s", noun, effect.Text()), of})
		case len(of) > 1:
			list = append(list, Consequence{fmt.Sprintf("%d %ss %s", len(of), noun, effect.Text()), of})
		}
	}
	return list
}

func (stop *Stop) forPartitions() []Consequence {
	names := map[Effect][]string{}
	for _, p := range stop.Partitions {
		names[p.Effect] = append(names[p.Effect], plan.Partition{Topic: p.Topic, ID: p.Partition}.String())
	}
	return consequences("partition", names, Offline, UncleanElection, BelowMinISR)
}

// Consequences lists the effects on partitions and then those on groups, the worst first.
func (stop *Stop) Consequences() []Consequence {
	names := map[Effect][]string{}
	for _, g := range stop.Groups {
		names[g.Effect] = append(names[g.Effect], g.Group)
	}
	return append(stop.forPartitions(), consequences("group", names, NoCoordinator, CannotFetch, CannotAcknowledge, CannotCommit, NewCoordinator)...)
}

// Harm counts the harmed partitions in words. It is "" if there are none.
func (stop *Stop) Harm() string {
	var parts []string
	for _, c := range stop.forPartitions() {
		parts = append(parts, c.Summary)
	}
	return strings.Join(parts, ", ")
}

// InRack returns the registered brokers of a rack.
func InRack(s *cluster.Snapshot, rack string) (ids []int32) {
	for _, b := range s.Brokers {
		if b.Rack == rack && rack != "" {
			ids = append(ids, b.ID)
		}
	}
	return ids
}
