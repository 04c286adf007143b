package core

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/history"
	"barnabas/tools/plan"
)

// Event is a change that was observed in the cluster, or an action of a user.
type Event = history.Event

const MaxEvents = 500

// events holds the latest events, oldest first.
type events struct{ list []Event }

func (e *events) add(one Event) {
	e.list = append(e.list, one)
	if len(e.list) > 2*MaxEvents {
		e.list = slices.Clone(e.list[len(e.list)-MaxEvents:])
	}
}

// recent returns the latest events, newest first.
func (e *events) recent(most int) []Event {
	from := max(0, len(e.list)-min(most, MaxEvents))
	list := slices.Clone(e.list[from:])
	slices.Reverse(list)
	return list
}

// Changes returns the differences between two snapshots. A change to many partitions is one event.
func Changes(before, after *cluster.Snapshot) []Event {
	d := difference{before: before, after: after}
	d.brokers()
	if before.Controller != after.Controller {
		if after.Controller < 0 {
			d.add("controller", true, "no active controller; broker %d was the controller", before.Controller)
		} else {
			d.add("controller", false, "broker %d became the controller", after.Controller)
		}
	}
	switch was, is := before.ZooKeeper.State, after.ZooKeeper.State; {
	case was != is && is == cluster.ZooKeeperUnavailable:
		d.add("zookeeper", true, "ZooKeeper is unavailable")
	case was == cluster.ZooKeeperUnavailable && is == cluster.ZooKeeperAvailable:
		d.add("zookeeper", false, "ZooKeeper is available again")
	}
	d.damage()
	d.topics()
	d.partitions()
	d.losses()
	if before.Moves != nil && after.Moves != nil {
		begun, ended := only(after.Moves, before.Moves), only(before.Moves, after.Moves)
		d.addSubjects("move", false, begun, "reassignment of %s started")
		d.addSubjects("move", false, ended, "reassignment of %s ended")
	}
	return d.found
}

type difference struct {
	before, after *cluster.Snapshot
	found         []Event
}

func (d *difference) add(kind string, bad bool, format string, args ...any) {
	d.found = append(d.found, Event{At: d.after.Taken, Kind: kind, Bad: bad, Text: fmt.Sprintf(format, args...)})
}

// brokerPrefix begins the text of a broker's event. The history file has no other record of which
// broker an event is about, so the prefix must not change.
func brokerPrefix(id int32) string { return fmt.Sprintf("broker %d ", id) }

func (d *difference) addBroker(id int32, bad bool, format string, args ...any) {
	d.add("broker", bad, brokerPrefix(id)+format, args...)
}

// IsAboutBroker reports whether an event is a change of that broker.
func IsAboutBroker(e Event, id int32) bool {
	return e.Kind == "broker" && strings.HasPrefix(e.Text, brokerPrefix(id))
}

// addSubjects adds one event for all subjects, if there are any.
func (d *difference) addSubjects(kind string, bad bool, subjects []string, format string) {
	if len(subjects) > 0 {
		d.add(kind, bad, format, few(subjects))
	}
}

// few lists the first few items and counts the rest.
func few(list []string) string {
	return phrase.FirstFew(list, 3)
}

func only[V any](in, notIn map[plan.Partition]V) []string {
	var list []string
	for _, p := range slices.SortedFunc(maps.Keys(in), ComparePartitions) {
		if _, there := notIn[p]; !there {
			list = append(list, p.String())
		}
	}
	return list
}

func (d *difference) brokers() {
	known := func(s *cluster.Snapshot) map[int32]bool {
		ids := map[int32]bool{}
		for _, b := range s.Brokers {
			ids[b.ID] = true
		}
		return ids
	}
	was, is := known(d.before), known(d.after)
	for _, id := range slices.Sorted(maps.Keys(was)) {
		switch {
		case is[id]:
		case !hasReplicas(d.after, id):
			d.addBroker(id, false, "has left the cluster; it had no replicas")
		default:
			d.addBroker(id, true, "is down: it is no longer registered")
		}
	}
	for _, id := range slices.Sorted(maps.Keys(is)) {
		silentBefore, silent := d.before.Silent[id], d.after.Silent[id]
		switch {
		case !was[id]:
			d.addBroker(id, false, "is registered")
		case silentBefore == nil && silent != nil:
			d.addBroker(id, true, "does not respond: %s", cluster.Explain(silent))
		case silentBefore != nil && silent == nil:
			d.addBroker(id, false, "responds again")
		}
	}
}

func hasReplicas(s *cluster.Snapshot, id int32) bool {
	return slices.ContainsFunc(s.Topics, func(t cluster.Topic) bool {
		return slices.ContainsFunc(t.Partitions, func(p cluster.Partition) bool { return slices.Contains(p.Replicas, id) })
	})
}

// damage compares the brokers' counts, so it also sees damage that was repaired in between.
func (d *difference) damage() {
	for _, id := range slices.Sorted(maps.Keys(d.after.Damage)) {
		was, is := d.before.Damage[id], d.after.Damage[id]
		if was == nil || is == nil {
			continue
		}
		if n := is.Found - was.Found; n > 0 {
			d.addBroker(id, true, "found %s", Plural(int(n), "damaged range"))
		}
		if n := is.Repaired - was.Repaired; n > 0 {
			d.addBroker(id, false, "repaired %s", Plural(int(n), "damaged range"))
		}
	}
}

func (d *difference) topics() {
	if slices.EqualFunc(d.before.Topics, d.after.Topics, func(a, b cluster.Topic) bool { return a.Name == b.Name }) {
		return
	}
	names := func(s *cluster.Snapshot) map[string]bool {
		all := map[string]bool{}
		for _, t := range s.Topics {
			all[t.Name] = true
		}
		return all
	}
	was, is := names(d.before), names(d.after)
	var made, gone []string
	for _, name := range slices.Sorted(maps.Keys(is)) {
		if !was[name] {
			made = append(made, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(was)) {
		if !is[name] {
			gone = append(gone, name)
		}
	}
	d.addSubjects("topic", false, made, "created: %s")
	d.addSubjects("topic", false, gone, "deleted: %s")
}

// partitions reports changes of ISRs and leaders.
func (d *difference) partitions() {
	before := make(map[string][]cluster.Partition, len(d.before.Topics))
	for _, t := range d.before.Topics {
		before[t.Name] = t.Partitions
	}
	left, joined := map[int32][]string{}, map[int32][]string{}
	removed, added, led := map[int32][]string{}, map[int32][]string{}, map[int32][]string{}
	doubtful, lossy := map[int32][]string{}, lossyElections(d.after)
	var offline []string
	for _, t := range OrderedTopics(d.after.Topics) {
		earlier := before[t.Name] // both lists are sorted by id
		for _, p := range t.Partitions {
			for len(earlier) > 0 && earlier[0].ID < p.ID {
				earlier = earlier[1:]
			}
			if len(earlier) == 0 || earlier[0].ID != p.ID {
				continue
			}
			key, was := plan.Partition{Topic: t.Name, ID: p.ID}, earlier[0]
			for _, id := range was.ISR {
				switch {
				case slices.Contains(p.ISR, id):
				case !slices.Contains(p.Replicas, id) || slices.Contains(p.Removing, id) && len(p.ISR) >= len(p.Replicas)-len(p.Removing):
					removed[id] = append(removed[id], key.String())
				default:
					left[id] = append(left[id], key.String())
				}
			}
			for _, id := range p.ISR {
				switch {
				case slices.Contains(was.ISR, id):
				case !slices.Contains(was.Replicas, id) || slices.Contains(was.Adding, id):
					added[id] = append(added[id], key.String())
				default:
					joined[id] = append(joined[id], key.String())
				}
			}
			switch {
			case p.Unavailable() && !was.Unavailable():
				offline = append(offline, key.String())
			case p.Unavailable() || p.Leader == was.Leader:
			case lossy[election{key, p.LeaderEpoch}]: // losses reports it
			case !d.recordsLosses() && replacedISR(was, p):
				doubtful[p.Leader] = append(doubtful[p.Leader], key.String())
			default:
				led[p.Leader] = append(led[p.Leader], key.String())
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(left)) {
		d.add("isr", true, "broker %d left the ISR of %s", id, few(left[id]))
	}
	for _, id := range slices.Sorted(maps.Keys(joined)) {
		d.add("isr", false, "broker %d rejoined the ISR of %s", id, few(joined[id]))
	}
	for _, id := range slices.Sorted(maps.Keys(added)) {
		d.add("isr", false, "broker %d joined the ISR of %s as a new replica", id, few(added[id]))
	}
	for _, id := range slices.Sorted(maps.Keys(removed)) {
		d.add("isr", false, "a reassignment removed broker %d from %s", id, few(removed[id]))
	}
	for _, id := range slices.Sorted(maps.Keys(led)) {
		d.add("leader", false, "broker %d became the leader of %s", id, few(led[id]))
	}
	for _, id := range slices.Sorted(maps.Keys(doubtful)) {
		d.add("leader", true, "broker %d became the leader of %s and was not in the last known ISR: the election may have been unclean", id, few(doubtful[id]))
	}
	d.addSubjects("leader", true, offline, "without a leader: %s")
}
