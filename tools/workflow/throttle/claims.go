// Package throttle sets the replication throttle (KIP-73) of reassignments, and afterwards gives
// each config the value that it had before.
//
// [Claims.Step] is the state machine. Its caller saves the claims before it applies the writes, so
// that another process can restore the configs: the console saves them in the plan's file, and the
// native commands in a [Record].
package throttle

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/tools/cluster"
)

// Metadata and configs reach brokers after the controller has changed them, so a view can be
// behind. These are the numbers of consecutive views after which it is trusted.
const (
	SettleChecks  = 3  // that a change is undone
	ForeignChecks = 10 // that another client changed something
)

// Hidden is the value of a rate that is set but reported as null, as Kafka 2.4 and 2.5 do.
const Hidden = "hidden"

// Key is a throttle config of a topic or, if Topic is empty, of a broker.
type Key struct {
	Topic  string `json:"topic,omitempty"`
	Broker int32  `json:"broker"`
	Name   string `json:"name"`
}

func (k Key) String() string {
	if k.Topic != "" {
		return fmt.Sprintf("%s of topic %s", k.Name, k.Topic)
	}
	return fmt.Sprintf("%s of broker %d", k.Name, k.Broker)
}

// Write sets a config, or deletes it if Value is empty.
type Write struct {
	Key
	Value string
}

// Configs are the configs that throttle reassignments to rate bytes per second. A reassignment
// that adds no replica copies nothing, and needs none.
func Configs(moves cluster.Moves, rate int64) (list []Write) {
	copying := cluster.Moves{}
	//purecore:anyorder the result is a set.
	for at, m := range moves {
		if len(m.Adding) > 0 {
			copying[at] = m
		}
	}
	t := cluster.ThrottlingOf(copying, nil, nil)
	for _, topic := range slices.Sorted(maps.Keys(t.Topics)) {
		list = append(list, Write{leaders(topic), t.Topics[topic].Leaders}, Write{followers(topic), t.Topics[topic].Followers})
	}
	for _, id := range t.Brokers {
		for _, k := range rateKeys(id) {
			list = append(list, Write{k, strconv.FormatInt(rate, 10)})
		}
	}
	return list
}

func leaders(topic string) Key   { return Key{Topic: topic, Name: cluster.LeaderThrottleReplicas} }
func followers(topic string) Key { return Key{Topic: topic, Name: cluster.FollowerThrottleReplicas} }

func rateKeys(broker int32) []Key {
	return []Key{{Broker: broker, Name: cluster.LeaderThrottleRate}, {Broker: broker, Name: cluster.FollowerThrottleRate}}
}

// entries splits a list of throttled replicas into its PARTITION:BROKER entries.
func entries(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' || r == ' ' })
}

// listWith returns a topic's earlier throttled replicas together with a reassignment's. A wildcard
// stays until the end, since the values that the cluster keeps are in force only beside it.
func (c *Claim) listWith(own string) string {
	if c.Before == wildcard || c.wide() {
		return wildcard
	}
	all := entries(c.Before + "," + own)
	slices.Sort(all)
	return fit(strings.Join(slices.Compact(all), ","))
}

// Claim is a config that may have been changed and has to be restored.
type Claim struct {
	Key
	Before string   `json:"before"`          // "": no override
	Wrote  []string `json:"wrote"`           // the own values that the config may have
	Other  string   `json:"other,omitempty"` // the last value seen from another client
	Checks int      `json:"checks,omitempty"`
	Seen   bool     `json:"seen,omitempty"`         // a view has shown a value other than Before
	Acked  string   `json:"acknowledged,omitempty"` // the rate of the last write, if the broker accepted it
}

// value is the config's value in a view. A hidden rate is the one that the broker last accepted.
func (c *Claim) value(configs map[Key]string) (current string, read bool) {
	current, read = configs[c.Key]
	if current == Hidden && c.Acked != "" {
		current = c.Acked
	}
	return current, read
}

// own reports whether a value was written under this claim. Only a rate that was absent or
// readable is claimed, so a hidden one is.
func (c *Claim) own(value string) bool { return value == Hidden || slices.Contains(c.Wrote, value) }

// Claims are the configs that one plan or record has to restore.
type Claims []Claim

// Keys lists the configs that a step with these wanted values must see.
func (cs Claims) Keys(wanted []Write) (keys []Key) {
	listed := map[Key]bool{}
	for _, w := range wanted {
		keys, listed[w.Key] = append(keys, w.Key), true
	}
	for _, c := range cs {
		if !listed[c.Key] {
			keys = append(keys, c.Key)
		}
	}
	return keys
}

func (cs Claims) index() map[Key]int {
	index := make(map[Key]int, len(cs))
	for i, c := range cs {
		index[c.Key] = i
	}
	return index
}

// Input is what a step knows.
type Input struct {
	Wanted  []Write        // from Configs; other claims are restored
	Enforce bool           // write Wanted; otherwise another client's values are left alone
	Hold    bool           // restore nothing yet
	Configs map[Key]string // the overrides that could be read; "" if there is none
	Alive   []int32
	Deleted map[string]bool // topics
}

// Changes are what Apply sends.
type Changes struct {
	Save   Earlier // to be kept in the cluster before the writes are sent
	Tidy   bool    // a wildcard has been removed, so the cluster may keep values that are obsolete
	Writes []Write // report the accepted ones to Acknowledge
}

// Result is the outcome of a step.
type Result struct {
	Changes
	Applied   bool  // with Enforce: the throttle is in effect on the brokers that are alive
	Restoring bool  // a config that can be read is not yet known to be restored
	Kept      []Key // wanted, but left with a hidden value
	Waiting   string
	Notes     []string // for the operator; a step may repeat those of the last
}

// Step claims and sets the wanted configs, and restores the others.
func (cs *Claims) Step(in Input) Result {
	r, needed, index := Result{Applied: true}, map[Key]bool{}, cs.index()
	for _, w := range in.Wanted {
		needed[w.Key] = true
		if !in.Enforce || w.Topic == "" && !slices.Contains(in.Alive, w.Broker) {
			continue
		}
		current, read := in.Configs[w.Key]
		at, claimed := index[w.Key]
		switch {
		case !read:
			r.Applied, r.Waiting = false, fmt.Sprintf("%v could not be read", w.Key)
			continue
		case !claimed && current == Hidden:
			r.Kept = append(r.Kept, w.Key)
			r.Notes = append(r.Notes,
				fmt.Sprintf("%v stays in effect: the broker does not report its value, so it could not be restored", w.Key))
			continue
		case !claimed && len(current) > longestString: // it was written to ZooKeeper directly
			r.Notes = append(r.Notes, fmt.Sprintf("%v is left as it is: it is too long for the protocol, so it could not be restored", w.Key))
			continue
		case !claimed:
			at, *cs = len(*cs), append(*cs, Claim{Key: w.Key, Before: current})
		}
		(*cs)[at].set(w, in, &r)
	}
	var kept Claims
	for _, c := range *cs {
		if current, read := in.Configs[c.Key]; read && current != c.Before {
			c.Seen = true
		}
		if needed[c.Key] || !c.restore(in, &r) {
			kept = append(kept, c)
		} else if c.wide() {
			r.Tidy = true
		}
	}
	*cs = kept
	if in.Enforce {
		r.Save = cs.earlier()
	}
	return r
}

func (c *Claim) set(w Write, in Input, r *Result) {
	c.Checks = 0
	if w.Topic != "" {
		w.Value = c.listWith(w.Value)
	}
	if !slices.Contains(c.Wrote, w.Value) {
		// Earlier values stay listed for a while, since a view may still show them.
		c.Wrote = append(slices.Clone(c.Wrote[max(0, len(c.Wrote)-ForeignChecks):]), w.Value)
	}
	if c.wide() {
		r.Notes = append(r.Notes, wildcardWarning(c.Topic))
	}
	if current, _ := c.value(in.Configs); current != w.Value {
		c.Acked, r.Applied, r.Writes = "", false, append(r.Writes, w)
	}
}

// restore gives a config its earlier value, and reports whether the claim can be dropped.
func (c *Claim) restore(in Input, r *Result) (done bool) {
	current, read := c.value(in.Configs)
	checks := c.Checks + 1
	c.Checks = 0
	switch {
	case in.Deleted[c.Topic]:
		c.Checks, done = checks, checks >= ForeignChecks
	case !read:
		r.Waiting = c.Key.restoredLater()
		return false
	case in.Hold:
		r.Waiting = "the throttle stays until another client's reassignments end"
	case current == c.Before:
		// A write that no view has shown may still be on its way to the broker.
		if checks == 1 && !c.Seen && slices.ContainsFunc(c.Wrote, func(v string) bool { return v != c.Before }) {
			r.Writes = append(r.Writes, Write{c.Key, c.Before})
		}
		c.Checks, done = checks, checks >= SettleChecks
	case c.own(current):
		c.Acked, r.Writes = "", append(r.Writes, Write{c.Key, c.Before})
	case checks < ForeignChecks: // a second console may be about to restore this claim's value
		c.Checks = checks
	default:
		r.Notes, done = append(r.Notes, notRestored(c.Key, current)), true
	}
	r.Restoring = r.Restoring || !done
	return done
}

func notRestored(k Key, value string) string {
	return fmt.Sprintf("%v was changed to %.200q by another client and is not restored", k, value)
}

// Acknowledge records the writes that brokers have accepted.
func (cs Claims) Acknowledge(writes []Write) {
	index := cs.index()
	for _, w := range writes {
		if at, claimed := index[w.Key]; claimed && w.Topic == "" {
			cs[at].Acked = w.Value
		}
	}
}

// NoticeOverwrites reports whether another client has given a claimed config a new value. If it
// deleted the config, the earlier value is obsolete too.
func (cs Claims) NoticeOverwrites(configs map[Key]string) (found bool) {
	for i := range cs {
		c := &cs[i]
		current, read := c.value(configs)
		switch {
		case !read || current == c.Before || c.own(current):
		case current == "":
			c.Before = ""
		case current != c.Other:
			c.Other, found = current, true
		}
	}
	return found
}

// restoredLater says what is left to restore. A broker has two rates, which are read together.
func (k Key) restoredLater() string {
	if k.Topic != "" {
		return fmt.Sprintf("%v is restored when the broker responds", k)
	}
	return fmt.Sprintf("the throttle rates of broker %d are restored when the broker responds", k.Broker)
}
