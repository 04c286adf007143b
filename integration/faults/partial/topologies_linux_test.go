package partial

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// spread is a topic in which each of the brokers leads one partition.
func spread(name string, factor, minISR int, brokers ...int) topic {
	t := topic{name: name, minISR: minISR}
	for i := range brokers {
		t.replicas = append(t.replicas, slices.Concat(brokers, brokers)[i:i+factor])
	}
	return t
}

// startupGrace is how long Barnabas waits for a new broker's first response before it reports it.
const startupGrace = 15 * time.Second

// growth adds four empty brokers to three, behind a firewall.
func growth(name string, closed ...event) topology {
	return topology{name: name, racks: "aaaaaaa", zookeeper: "z", late: 4, controller: 1, check: noElection,
		topics: []topic{spread("events", 3, 2, 1, 2, 3)},
		steps:  []step{after(0, closed...), after(0, start{newBrokers}), after(startupGrace)}}
}

var oldBrokers, newBrokers = ids{1, 2, 3}, ids{4, 5, 6, 7}

// severalLinks cuts links among five brokers. Each is used by a partition or by the controller.
func severalLinks(name string, steps ...step) topology {
	return topology{name: name, racks: "aaaaa", zookeeper: "z", controller: 1, race: true, steps: steps,
		topics: []topic{spread("events", 3, 2, 1, 2, 3, 4, 5), {name: "pairs", minISR: 1, replicas: []ids{{3, 4}}}}}
}

// staleDNS gives broker 3 a wrong address for broker 2.
func staleDNS(name string, reaches int) topology {
	return topology{name: name, racks: "aaaa", zookeeper: "z", controller: 1, check: serves("shared", "others"),
		topics: []topic{spread("shared", 3, 2, 1, 2, 3), {name: "others", minISR: 2, replicas: []ids{{2, 4}, {3, 2}}}},
		steps:  []step{after(0, wrongAddress{on: 3, peer: 2, reaches: reaches})}}
}

var namedTopologies = []topology{
	// No partition needs the link, and the ISRs are at their minimum.
	{name: "controller-link", racks: "aaaa", zookeeper: "z", controller: 1, race: true, check: serves("two", "three"),
		topics: []topic{{name: "two", minISR: 2, replicas: []ids{{2, 3}}}, {name: "three", minISR: 2, replicas: []ids{{2, 3, 4}}}},
		steps:  []step{after(0, shutDown{4}), after(3*time.Second, cut{ids{1}, ids{2}})}},

	growth("growth-closed-both-ways", firewall{oldBrokers, newBrokers}, firewall{newBrokers, oldBrokers}),
	growth("growth-closed-to-new", firewall{oldBrokers, newBrokers}),
	growth("growth-closed-to-old", firewall{newBrokers, oldBrokers}),
	growth("growth-each-new-closed", firewall{slices.Concat(oldBrokers, newBrokers), newBrokers}),
	{name: "one-new-broker-unreachable", racks: "aaaa", zookeeper: "z", late: 1, controller: 1, check: healthFindsTheController,
		topics: []topic{spread("events", 3, 2, 1, 2, 3)},
		steps:  []step{after(0, firewall{oldBrokers, ids{4}}), after(0, start{ids{4}})}},

	// The rack with ZooKeeper's majority dies.
	{name: "two-sites", racks: "aabb", zookeeper: "aab", controller: 1, check: serves("local"),
		topics: []topic{spread("local", 2, 2, 3, 4), spread("wide", 4, 2, 1, 3, 2, 4)},
		steps:  []step{after(0, rackDies{"a"})}},

	severalLinks("links-at-once", after(0, cut{ids{1}, ids{2, 3}}, cut{ids{4}, ids{3, 5}})),
	severalLinks("links-a-second-apart", after(0, cut{ids{3}, ids{4}}), after(time.Second, cut{ids{1}, ids{3}}),
		after(time.Second, cut{ids{4}, ids{5}}), after(time.Second, cut{ids{1}, ids{2}})),

	staleDNS("stale-dns-no-host", 0),
	staleDNS("stale-dns-other-broker", 4),
	{name: "stale-dns-unused-link", racks: "aaaa", zookeeper: "z", controller: 1, check: noElection,
		topics: []topic{{name: "events", minISR: 2, replicas: []ids{{1, 2, 3}, {3, 2, 4}, {2, 4, 1}}}},
		steps:  []step{after(0, wrongAddress{on: 3, peer: 2})}},

	// Whichever of brokers 2 and 3 has the lower broker epoch accepts the requests for the other.
	{name: "stale-dns-on-controller", racks: "aaaa", zookeeper: "z", controller: 1, check: serves("events", "pairs"),
		topics: []topic{spread("events", 3, 2, 2, 3, 4), spread("pairs", 2, 1, 2, 3)},
		steps: []step{
			after(0, wrongAddress{on: 1, peer: 2, reaches: 3}, wrongAddress{on: 1, peer: 3, reaches: 2}), after(time.Second, cut{ids{2}, ids{4}}),
		}},
	{name: "leader-without-zookeeper", racks: "aaa", zookeeper: "z", controller: 1, check: servesCommittedRecords(2, "events"),
		topics: []topic{{name: "events", minISR: 2, replicas: []ids{{2, 3, 1}}}},
		steps:  []step{after(0, cutFromZooKeeper{ids{2}})}},

	{name: "all-killed-two-return", racks: "aaa", zookeeper: "z", controller: 1, check: serves("three", "two"),
		topics: []topic{spread("three", 3, 2, 1, 2, 3), spread("two", 2, 1, 1, 2, 3)},
		steps:  []step{after(0, kill{ids{1, 2, 3}}), after(0, start{ids{1, 2}})}},
	{name: "all-disks-hang", racks: "aaa", zookeeper: "z", controller: 1, race: true, check: noElection,
		topics: []topic{spread("events", 3, 2, 1, 2, 3)},
		steps:  []step{after(0, hangDisks{ids{1, 2, 3}, 6 * time.Second})}},
	{name: "read-hangs-and-follower-restarts", racks: "aaa", zookeeper: "z", controller: 3, check: serves("others"),
		topics: []topic{
			{name: "others", minISR: 2, replicas: []ids{{1, 2, 3}, {2, 1, 3}}},
			{name: "old", minISR: 2, replicas: []ids{{1, 2, 3}}, configs: []string{"segment.bytes=512"}},
		},
		steps: []step{after(0, hangReads{1, "old-0"}), after(2*time.Second, shutDown{2}), after(0, start{ids{2}})}},
}

// randomTopology makes the topology of a seed. One run of the reference must stand for all, so it
// has no faults whose result on Kafka is itself a race: at most one fault ends sessions, and if that
// replaces the controller, no link is cut that would make the choice of its successor matter.
func randomTopology(seed uint64) topology {
	g := generator{rand.New(rand.NewPCG(seed, 0))}
	brokers := 3 + g.IntN(5)
	p := topology{name: fmt.Sprint("seed-", seed)}
	rackNames := "abc"[:1+g.IntN(3)]
	for i := range brokers {
		p.racks += string(rackNames[i%len(rackNames)])
	}
	p.zookeeper = []string{"z", "a", "aab", "abb", "abc"}[g.IntN(5)]
	if brokers > 3 && g.oneIn(4) {
		p.late = 1 + g.IntN(brokers-3)
	}
	first := brokers - p.late
	p.controller = 1 + g.IntN(first)
	withReplicas := first
	if g.oneIn(3) {
		withReplicas = 3 + g.IntN(first-2)
	}
	for _, kind := range g.Perm(4)[:3] {
		factor, minISR := 2+kind/2, 1+kind%2
		p.topics = append(p.topics, topic{name: fmt.Sprintf("rf%d-min%d", factor, minISR), minISR: minISR,
			replicas: []ids{g.some(factor, withReplicas), g.some(factor, withReplicas)}})
	}

	var faults []step
	controllerStays := true
	if g.oneIn(2) {
		var fault event
		fault, controllerStays = g.sessionFault(p)
		faults = append(faults, step{events: []event{fault}})
	}
	if controllerStays {
		for range 1 - len(faults) + g.IntN(3) {
			faults = append(faults, g.linkFaults(brokers))
		}
	}
	g.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })

	if p.late > 0 {
		all := g.some(brokers, brokers)
		slices.Sort(all)
		if old, added := all[:first], all[first:]; controllerStays {
			p.steps = append(p.steps, after(0, []event{cut{old, added}, firewall{old, added}, firewall{added, old}}[g.IntN(3)]))
		}
		p.steps = append(p.steps, after(0, start{all[first:]}), after(time.Duration(g.IntN(2))*startupGrace))
	}
	if id := 1 + g.IntN(first); id != p.controller && g.oneIn(4) {
		p.steps = append(p.steps, after(0, shutDown{id}))
	}
	for _, s := range faults {
		p.steps = append(p.steps, after([]time.Duration{time.Second, time.Second, 5 * time.Second}[g.IntN(3)], s.events...))
	}
	return p
}

type generator struct{ *rand.Rand }

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// some returns n different ids out of the first so many.
func (g generator) some(n, of int) ids {
	chosen := g.Perm(of)[:n]
	for i := range chosen {
		chosen[i]++
	}
	return chosen
}

func (g generator) linkFaults(brokers int) (s step) {
	for range 1 + g.IntN(3) {
		b := g.some(3, brokers)
		one, other := b[:1], b[1:2]
		s.events = append(s.events, []event{
			cut{one, other}, cut{one, other}, cut{one, b[1:]}, dropPackets{one, other}, firewall{one, other}, firewall{one, other},
			wrongAddress{b[0], b[1], 0}, wrongAddress{b[0], b[1], b[2]},
		}[g.IntN(8)])
	}
	return s
}

// sessionFault returns a fault that takes ZooKeeper from brokers, and whether it elects no new
// controller.
func (g generator) sessionFault(p topology) (fault event, controllerStays bool) {
	brokers := len(p.racks)
	if strings.Count(p.racks, "a") == brokers || g.oneIn(3) {
		// Of several sessions, any may expire first. That matters only if the brokers share a
		// partition and there is a controller to see it.
		if g.oneIn(4) {
			return cutFromZooKeeper{g.some(brokers, brokers)}, true
		}
		chosen := g.some(1, brokers)
		if second := 1 + g.IntN(brokers); second != chosen[0] && !p.sharePartition(chosen[0], second) {
			chosen = append(chosen, second)
		}
		return cutFromZooKeeper{chosen}, !slices.Contains(chosen, p.controller)
	}
	rack := string(p.racks[g.IntN(brokers)])
	hasController, hasQuorum := string(p.racks[p.controller-1]) == rack, 2*strings.Count(p.zookeeper, rack) > len(p.zookeeper)
	if g.oneIn(2) {
		return rackDies{rack}, hasQuorum || !hasController
	}
	return rackIsolated{rack}, hasQuorum == hasController
}

func (p topology) sharePartition(a, b int) bool {
	return slices.ContainsFunc(p.topics, func(t topic) bool {
		return slices.ContainsFunc(t.replicas, func(r ids) bool { return slices.Contains(r, a) && slices.Contains(r, b) })
	})
}
