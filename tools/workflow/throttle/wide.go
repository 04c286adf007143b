package throttle

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// A list of throttled replicas that does not fit into a string of the protocol is replaced by the
// wildcard. The wildcard shows neither who has set it nor what it has replaced, so the earlier values
// are saved in the cluster. They count for as long as their topic has the wildcard.

const (
	wildcard      = "*"
	longestString = math.MaxInt16
)

// fit returns the list, or the wildcard if the list is too long for the protocol.
func fit(list string) string {
	if len(list) > longestString {
		return wildcard
	}
	return list
}

func wildcardWarning(topic string) string {
	return fmt.Sprintf("Warning: the throttled replicas of topic %s do not fit into the protocol's limit of 32,767 bytes, so they are set to '*'. "+
		"That also throttles the topic's other replicas that are catching up, such as those of a restarted broker", topic)
}

// wide reports whether the claim has replaced a list with the wildcard.
func (c Claim) wide() bool { return c.Before != wildcard && slices.Contains(c.Wrote, wildcard) }

// Earlier has the values that throttle configs had before a wildcard was set; "" is no override.
type Earlier map[Key]string

// earlier returns what the cluster has to keep: both lists of each topic with a wildcard, and the
// rates. It is empty if there is no such topic.
func (cs Claims) earlier() Earlier {
	wide := map[string]bool{}
	for _, c := range cs {
		if c.wide() {
			wide[c.Topic] = true
		}
	}
	earlier := Earlier{}
	for _, c := range cs {
		if wide[c.Topic] || c.Topic == "" && len(wide) > 0 {
			earlier[c.Key] = c.Before
		}
	}
	return earlier
}

func (e Earlier) keys() []Key {
	return slices.SortedFunc(maps.Keys(e), func(a, b Key) int { return cmp.Compare(a.String(), b.String()) })
}

// inForce leaves out the values of topics that no longer have their wildcard, as after
// kafka-reassign-partitions --verify, and the rates if no topic is left.
func (e Earlier) inForce(configs map[Key]string) Earlier {
	var claims Claims
	for _, k := range e.keys() {
		claims = append(claims, Claim{Key: k, Before: e[k], Wrote: []string{configs[k]}})
	}
	return claims.earlier()
}

// inherit claims the configs whose earlier values another process has saved in the cluster.
func (cs *Claims) inherit(saved Earlier, configs map[Key]string) {
	index := cs.index()
	for _, k := range saved.inForce(configs).keys() {
		_, claimed := index[k]
		current, read := configs[k]
		if !claimed && read {
			*cs = append(*cs, Claim{Key: k, Before: saved[k], Wrote: []string{current}})
		}
	}
}

// The earlier values are saved as cluster-wide broker configs, which Apache Kafka and every release
// store without knowing them. Brokers report only the name of an unknown config, so the name holds
// the value: PREFIX/CONFIG/TOPIC_OR_BROKER/PART/VALUE. docs/design/files.md describes the format.
const (
	savedPrefix = "barnabas.throttle.earlier.v1"
	longestPart = 30_000 // leaves room for the rest of the name
)

// names returns the names of the broker configs that hold the values.
func (e Earlier) names() (names []string) {
	for _, k := range e.keys() {
		owner := cmp.Or(k.Topic, strconv.Itoa(int(k.Broker)))
		rest := strings.Join(entries(e[k]), "+") // kafka-configs splits names at commas
		for part := 0; part == 0 || rest != ""; part++ {
			n := min(len(rest), longestPart)
			names = append(names, fmt.Sprintf("%s/%s/%s/%d/%s", savedPrefix, k.Name, owner, part, rest[:n]))
			rest = rest[n:]
		}
	}
	return names
}

// parseEarlier is the inverse of names. It ignores other names.
func parseEarlier(names []string) Earlier {
	earlier := Earlier{}
	for _, name := range slices.Sorted(slices.Values(names)) { // a value has at most two parts
		fields := strings.Split(name, "/")
		if len(fields) != 5 || fields[0] != savedPrefix {
			continue
		}
		k := Key{Topic: fields[2], Name: fields[1]}
		if k != leaders(k.Topic) && k != followers(k.Topic) {
			id, err := strconv.ParseInt(fields[2], 10, 32)
			k = Key{Broker: int32(id), Name: fields[1]}
			if err != nil || !slices.Contains(rateKeys(k.Broker), k) {
				continue
			}
		}
		earlier[k] += strings.ReplaceAll(fields[4], "+", ",")
	}
	return earlier
}
