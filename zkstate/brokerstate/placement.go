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

// UsualFactor is the replication factor that survives the loss of one broker while another restarts.
const UsualFactor = 3

// ForDefaultFactor returns the brokers for a topic whose replication factor nobody has chosen. That
// factor is their number, and at most UsualFactor. They are the live brokers that are not drained, or
// else one that is, and then those that have stopped recently.
func ForDefaultFactor[B ~candidate](live []B, drained, recent []int32) []B {
	if len(live) == 0 {
		return nil
	}
	return WithStopped(Eligible(live, drained, 1), drained, recent, UsualFactor)
}

// WithStopped adds recent brokers that are not drained to the live ones, until there are enough for a
// replication factor. Every broker in such a list gets a replica of each partition, so the list
// needs no racks, and has none.
func WithStopped[B ~candidate](live []B, drained, recent []int32, replicas int) []B {
	var ids []int32
	for _, b := range live {
		ids = append(ids, candidate(b).ID)
	}
	for _, id := range recent {
		if len(ids) < replicas && !slices.Contains(ids, id) && !slices.Contains(drained, id) {
			ids = append(ids, id)
		}
	}
	if len(ids) == len(live) {
		return live
	}
	var brokers []B
	for _, id := range ids {
		brokers = append(brokers, B(candidate{ID: id}))
	}
	return brokers
}
