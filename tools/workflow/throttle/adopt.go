package throttle

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/tools/cluster"
	"barnabas/tools/plan"
)

// No process watches the configs between two native commands, and the reassignment may have been
// throttled by another tool. These rules bring a record's claims up to date with one view.

// refresh drops the claims on configs that another client has replaced or deleted since.
//
// While the throttled replicas are still those of the reassignment, a new rate is a change of the
// reassignment's throttle, as by kafka-reassign-partitions --additional, and is restored too.
func (cs *Claims) refresh(configs map[Key]string) (notes []string) {
	stands := slices.ContainsFunc(*cs, func(c Claim) bool {
		list := configs[c.Key]
		return c.Topic != "" && c.wroteAll(list) && len(without(entries(list), entries(c.Before))) > 0
	})
	var kept Claims
	for _, c := range *cs {
		switch current, read := c.value(configs); {
		case !read || current == c.Before || c.own(current):
		case current == "":
			continue
		case stands && (c.Topic == "" || c.wroteAll(current)):
			c.Wrote = append(slices.Clone(c.Wrote), current)
		default:
			notes = append(notes, notRestored(c.Key, current))
			continue
		}
		kept = append(kept, c)
	}
	*cs = kept
	return notes
}

// wroteAll reports whether this claim wrote every entry of a list.
func (c *Claim) wroteAll(list string) bool {
	return len(without(entries(list), entries(strings.Join(c.Wrote, ",")))) == 0
}

func without(list, others []string) []string {
	drop := make(map[string]bool, len(others))
	for _, entry := range others {
		drop[entry] = true
	}
	return slices.DeleteFunc(slices.Clone(list), func(entry string) bool { return drop[entry] })
}

// throttledBrokers maps each partition in the topics' lists of one name to its brokers, as text.
func throttledBrokers(moves cluster.Moves, configs map[Key]string, key func(string) Key) map[string][]string {
	brokers, split := map[string][]string{}, map[string]bool{}
	//purecore:anyorder the result is a set.
	for at := range moves {
		if !split[at.Topic] {
			split[at.Topic] = true
			for _, entry := range entries(configs[key(at.Topic)]) {
				partition, broker, _ := strings.Cut(entry, ":")
				brokers[at.Topic+"-"+partition] = append(brokers[at.Topic+"-"+partition], broker)
			}
		}
	}
	return brokers
}

func texts(ids []int32) (list []string) {
	for _, id := range ids {
		list = append(list, fmt.Sprint(id))
	}
	return list
}

// throttled are the reassignments whose new replicas are throttled.
func throttled(moves cluster.Moves, configs map[Key]string) cluster.Moves {
	listed, found := throttledBrokers(moves, configs, followers), cluster.Moves{}
	//purecore:anyorder the result is a set.
	for at, m := range moves {
		if configs[followers(at.Topic)] == wildcard || len(without(texts(m.Adding), listed[at.String()])) == 0 {
			found[at] = m
		}
	}
	return found
}

// foreign are the reassignments that another tool has throttled: a partition's throttled followers
// are exactly its new replicas, and its throttled leaders the others. An operator's standing
// throttle does not have that form.
func (cs Claims) foreign(moves cluster.Moves, configs map[Key]string) cluster.Moves {
	senders, receivers := throttledBrokers(moves, configs, leaders), throttledBrokers(moves, configs, followers)
	same := func(a, b []string) bool { return len(without(a, b))+len(without(b, a)) == 0 }
	found, index := cluster.Moves{}, cs.index()
	//purecore:anyorder the result is a set.
	for at, m := range moves {
		if _, claimed := index[followers(at.Topic)]; !claimed && len(m.Adding) > 0 &&
			same(receivers[at.String()], texts(m.Adding)) && same(senders[at.String()], texts(plan.Without(m.Replicas, m.Adding))) {
			found[at] = m
		}
	}
	return found
}

// adopt claims the throttle of foreign reassignments. The earlier values are unknown, so the lists
// lose only these reassignments' replicas, and a broker loses its rates unless another throttled
// replica needs them. configs has the lists of all throttled topics.
func (cs *Claims) adopt(foreign cluster.Moves, configs map[Key]string) {
	wanted, rest := Configs(foreign, 0), maps.Clone(configs)
	for _, w := range wanted {
		if w.Topic != "" {
			rest[w.Key] = strings.Join(without(entries(configs[w.Key]), entries(w.Value)), ",")
		}
	}
	for _, c := range *cs {
		rest[c.Key] = c.Before
	}
	needed := map[string]bool{}
	//purecore:anyorder the result is a set.
	for k, list := range rest {
		if k.Topic != "" {
			for _, entry := range entries(list) {
				needed[entry[strings.Index(entry, ":")+1:]] = true
			}
		}
	}
	index := cs.index()
	for _, w := range wanted {
		if _, claimed := index[w.Key]; claimed || configs[w.Key] == "" {
			continue
		}
		if w.Topic != "" {
			*cs = append(*cs, Claim{Key: w.Key, Before: rest[w.Key], Wrote: []string{configs[w.Key]}})
		} else if !needed[wildcard] && !needed[fmt.Sprint(w.Broker)] {
			*cs = append(*cs, Claim{Key: w.Key, Wrote: []string{configs[w.Key]}})
		}
	}
}
