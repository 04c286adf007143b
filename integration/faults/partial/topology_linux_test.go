package partial

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"barnabas/integration/cluster"
)

// ids are broker ids, which start at 1.
type ids = []int

// topology is a cluster and the faults that it goes through. The faults last until faultDuration
// after the last step. Then all of them end, and every broker and ZooKeeper server is started.
type topology struct {
	name       string
	racks      string // a letter for each broker: its rack
	zookeeper  string // a letter for each ZooKeeper server: its rack
	late       int    // the last so many brokers are started only by an event
	controller int
	topics     []topic
	steps      []step

	race bool // the result may depend on the order of reports, so Barnabas plays many rounds
	// check runs on Barnabas just before the faults end. It is for what the comparison cannot show.
	check func(*topologyRun)
}

type topic struct {
	name     string
	minISR   int
	replicas []ids // of each partition; all have the same number
	configs  []string
}

// step is a set of events at one instant, some time after the previous step.
type step struct {
	after  time.Duration
	events []event
}

func after(d time.Duration, events ...event) step { return step{d, events} }

func (p topology) String() string {
	text := fmt.Sprintf("%s: brokers in racks %q, the last %d added late; ZooKeeper in %q; controller %d", p.name, p.racks, p.late, p.zookeeper, p.controller)
	for _, t := range p.topics {
		text += fmt.Sprintf("\n  topic %s: replicas %v, min ISR %d", t.name, t.replicas, t.minISR)
	}
	for _, s := range p.steps {
		text += fmt.Sprintf("\n  after %v:", s.after)
		for _, e := range s.events {
			text += strings.Replace(fmt.Sprintf(" %T%+[1]v", e), "partial.", "", 1)
		}
	}
	return text
}

func (p topology) hangsDisks() bool {
	return slices.ContainsFunc(p.steps, func(s step) bool {
		return slices.ContainsFunc(s.events, func(e event) bool { _, is := e.(hangDisks); return is })
	})
}

// withoutZooKeeper returns the brokers that an isolated rack leaves together without a quorum, while
// others have one.
func (p topology) withoutZooKeeper() (brokers ids) {
	for _, s := range p.steps {
		for _, e := range s.events {
			if isolated, is := e.(rackIsolated); is {
				hasQuorum := 2*strings.Count(p.zookeeper, isolated.rack) > len(p.zookeeper)
				for i, rack := range p.racks {
					if (string(rack) == isolated.rack) != hasQuorum {
						brokers = append(brokers, i+1)
					}
				}
			}
		}
	}
	return brokers
}

// dependsOnSite reports whether a client's stop on a partition depends on the site that it happens
// to ask for metadata: the site without ZooKeeper has most brokers, or all replicas.
func (p topology) dependsOnSite(name string, partition int32) bool {
	stale := p.withoutZooKeeper()
	replicas := p.topics[slices.IndexFunc(p.topics, func(t topic) bool { return t.name == name })].replicas[partition]
	return 2*len(stale) > len(p.racks) || !slices.ContainsFunc(replicas, func(id int) bool { return !slices.Contains(stale, id) })
}

// event is a fault or an operator's action. It returns its rules for the router instead of applying
// them, so that all links of a step fail at the same instant.
type event interface {
	begin(*topologyRun) (rules []string)
}

// cut drops the packets between two sets of brokers.
type cut struct{ these, those ids }

func (e cut) begin(r *topologyRun) []string {
	return r.rulesForPairs(e.these, e.those, func(a, b string) []string { return cutRules(a, b) })
}

// dropPackets drops the packets of one direction, which breaks the connections of both.
type dropPackets struct{ from, to ids }

func (e dropPackets) begin(r *topologyRun) []string {
	return r.rulesForPairs(e.from, e.to, func(a, b string) []string { return []string{matchPackets(a, b) + "drop"} })
}

// firewall blocks the connections that one side has opened or opens. The other side's still work.
type firewall struct{ from, to ids }

func (e firewall) begin(r *topologyRun) []string {
	return r.rulesForPairs(e.from, e.to, func(a, b string) []string { return portRules(a, b, brokerPort) })
}

// wrongAddress is stale DNS on one broker: its connections for a peer go to another broker, or,
// if reaches is 0, to an address that does not respond.
type wrongAddress struct{ on, peer, reaches int }

func (e wrongAddress) begin(r *topologyRun) []string {
	to := unusedIP
	if e.reaches != 0 {
		to = r.node(e.reaches).ip
	}
	r.undo = append(r.undo, r.node(e.on).redirect(r.t, r.node(e.peer).ip, to))
	// This breaks the connections that are open.
	return resetConnectionsRules(r.node(e.on).ip, r.node(e.peer).ip)
}

type cutFromZooKeeper struct{ brokers ids }

func (e cutFromZooKeeper) begin(r *topologyRun) (rules []string) {
	for _, id := range e.brokers {
		for _, z := range r.servers {
			rules = append(rules, cutRules(r.node(id).ip, z.ip)...)
		}
	}
	return rules
}

// rackIsolated cuts a rack from the other racks. Clients still reach all brokers.
type rackIsolated struct{ rack string }

func (e rackIsolated) begin(r *topologyRun) (rules []string) {
	inside, outside := r.addressesByRack(e.rack)
	for _, ip := range inside {
		rules = append(rules, cutRules(ip, outside...)...)
	}
	return rules
}

// rackDies ends a rack's brokers and ZooKeeper servers without a last packet.
type rackDies struct{ rack string }

func (e rackDies) begin(r *topologyRun) []string {
	inside, _ := r.addressesByRack(e.rack)
	r.network.apply(r.t, cutRules(allHosts, inside...)...)
	for _, n := range r.nodes {
		if slices.Contains(inside, n.ip) {
			n.killWithWatchdog(r.t)
		}
	}
	for _, z := range r.servers {
		if slices.Contains(inside, z.ip) {
			z.kill()
		}
	}
	return nil
}

// kill ends brokers with SIGKILL. Their hosts stay up.
type kill struct{ brokers ids }

func (e kill) begin(r *topologyRun) []string {
	for _, id := range e.brokers {
		r.node(id).killWithWatchdog(r.t)
	}
	return nil
}

// shutDown is a controlled shutdown.
type shutDown struct{ broker int }

func (e shutDown) begin(r *topologyRun) []string {
	r.node(e.broker).Stop(r.t)
	return nil
}

// start starts brokers, and ends when they have registered.
type start struct{ brokers ids }

func (e start) begin(r *topologyRun) []string {
	r.startBrokers(e.brokers)
	return nil
}

// hangDisks blocks the writes of brokers, and ends when they work again.
type hangDisks struct {
	brokers  ids
	duration time.Duration
}

func (e hangDisks) begin(r *topologyRun) []string {
	for _, id := range e.brokers {
		defer r.node(id).disk.hang(r.t)()
	}
	time.Sleep(e.duration)
	return nil
}

// hangReads blocks a broker's reads of a partition's first segment, once that has rolled.
type hangReads struct {
	broker    int
	partition string
}

func (e hangReads) begin(r *topologyRun) []string {
	n := r.node(e.broker)
	var segments []string
	cluster.Eventually(r.t, waitTimeout, func() bool {
		segments, _ = filepath.Glob(filepath.Join(n.Dir, e.partition, "*.log"))
		return len(segments) > 2 // so that no follower still reads the first
	}, "the log rolls")
	r.undo = append(r.undo, n.StallFile(r.t, segments[0], "pread64,sendfile"))
	return nil
}
