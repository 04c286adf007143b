package brokerstate

import (
	"fmt"
	"slices"
	"strings"
)

// candidate has the fields of admin.BrokerRack, whose package imports this one.
type candidate = struct {
	ID   int32
	Rack *string
}

// Eligible returns the live brokers that automatic placement may use for a replication factor, in
// their order: those that are not drained, and as many drained ones as the factor needs. A drain must
// not fail a creation that would succeed without it, least of all that of an internal topic.
func Eligible[B ~candidate](live []B, drained []int32, replicas int) []B {
	var spare []candidate
	usedRacks := map[string]bool{}
	for _, b := range live {
		c := candidate(b)
		if slices.Contains(drained, c.ID) {
			spare = append(spare, c)
		} else if c.Rack != nil {
			usedRacks[*c.Rack] = true
		}
	}
	for len(spare) > 0 && len(live)-len(spare) < replicas {
		// Prefer a further rack. Then prefer any rack: one broker without one fails the placement.
		at := slices.IndexFunc(spare, func(c candidate) bool { return c.Rack != nil && !usedRacks[*c.Rack] })
		if at < 0 {
			at = max(0, slices.IndexFunc(spare, func(c candidate) bool { return c.Rack != nil }))
		}
		if rack := spare[at].Rack; rack != nil {
			usedRacks[*rack] = true
		}
		spare = slices.Delete(spare, at, at+1)
	}
	return slices.DeleteFunc(slices.Clone(live), func(b B) bool { return slices.Contains(spare, candidate(b)) })
}

// Warning says which drained brokers the new partitions of a topic use, and why. It is "" for none.
func Warning(topic string, added map[int32][]int32, drained []int32, explicit bool) string {
	var used []string
	for _, id := range drained {
		for _, replicas := range added {
			if slices.Contains(replicas, id) {
				used = append(used, fmt.Sprint(id))
				break
			}
		}
	}
	if len(used) == 0 {
		return ""
	}
	brokers := "broker"
	if len(used) > 1 {
		brokers = "brokers"
	}
	reason := "too few other brokers are running for its replication factor"
	if explicit {
		reason = "its replica assignment says so"
	}
	return fmt.Sprintf("Topic %s has new replicas on drained %s %s, since %s", topic, brokers, strings.Join(used, ", "), reason)
}
