// Package members finds the members of a consumer group that have no partition, and those that seem
// to be another application. It is pure.
package members

import (
	"maps"
	"slices"

	"barnabas/tools/plan"
)

// Group is the assignment of a stable group.
type Group struct {
	Assignor         string
	ConsumerProtocol bool // KIP-848
	Members          []Member
}

// Member is a consumer with its partitions.
type Member struct {
	Client   string // for display
	ClientID string
	Subscription
	Assigned []plan.Partition
}

// Subscription is what a member asks for. Only the consumer protocol reports a regular expression;
// classic consumers resolve theirs into Topics.
type Subscription struct {
	Topics []string
	Regex  string
}

// Idle describes the members that have no partition because others have them all.
type Idle struct {
	Clients     []string // one for each idle member, sorted
	Topics      []string // that they subscribe to, sorted
	Partitions  int      // of Topics
	Subscribers int      // the members that subscribe to any of Topics
	ByRange     bool     // an assignor other than range would give partitions to more members
}

// Surplus reports whether some members would be idle with any assignor.
func (i Idle) Surplus() bool { return i.Subscribers > i.Partitions }

// FindIdle takes the number of partitions of each topic. It finds nothing if there are enough
// partitions and the assignor is not range: that of Kafka Streams, or a custom one, has its reasons.
func (g Group) FindIdle(partitions map[string]int) (idle Idle, found bool) {
	subscribed := g.subscribedTopics()
	assigned := map[string]int{}
	for _, m := range g.Members {
		for _, p := range m.Assigned {
			assigned[p.Topic]++
		}
	}
	wanted := map[string]bool{}
	for i, m := range g.Members {
		// A member that waits for its topics to be created is not one too many.
		existing := slices.DeleteFunc(slices.Clone(subscribed[i]), func(topic string) bool { return partitions[topic] == 0 })
		if len(m.Assigned) > 0 || len(existing) == 0 {
			continue
		}
		idle.Clients = append(idle.Clients, m.Client)
		for _, topic := range existing {
			wanted[topic] = true
		}
	}
	slices.Sort(idle.Clients)
	idle.Topics = slices.Sorted(maps.Keys(wanted))
	for _, topic := range idle.Topics {
		// Another rebalance is due: the group is between the two rounds of a cooperative one, or has
		// not noticed new partitions yet.
		if assigned[topic] != partitions[topic] {
			return Idle{}, false
		}
		idle.Partitions += partitions[topic]
	}
	owners := 0
	for i, m := range g.Members {
		if slices.ContainsFunc(subscribed[i], func(topic string) bool { return wanted[topic] }) {
			idle.Subscribers++
		}
		if slices.ContainsFunc(m.Assigned, func(p plan.Partition) bool { return wanted[p.Topic] }) {
			owners++
		}
	}
	// Range divides each topic by itself, and always begins with the same member.
	idle.ByRange = g.Assignor == "range" && len(idle.Topics) > 1 && owners < idle.Partitions
	if !idle.Surplus() && !idle.ByRange {
		return Idle{}, false
	}
	return idle, true
}

// subscribedTopics returns the topics of each member. The coordinator does not report what a regular
// expression matches, so those are the topics that members with the same one have without naming them.
func (g Group) subscribedTopics() [][]string {
	matched := map[string]map[string]bool{}
	for _, m := range g.Members {
		if m.Regex == "" {
			continue
		}
		if matched[m.Regex] == nil {
			matched[m.Regex] = map[string]bool{}
		}
		for _, p := range m.Assigned {
			if !slices.Contains(m.Topics, p.Topic) {
				matched[m.Regex][p.Topic] = true
			}
		}
	}
	topics := make([][]string, len(g.Members))
	for i, m := range g.Members {
		topics[i] = slices.AppendSeq(slices.Clone(m.Topics), maps.Keys(matched[m.Regex]))
	}
	return topics
}
