package liveness

import (
	"slices"

	"barnabas/internal/protocol/extension"
)

// Cause is the reason for fencing a broker.
type Cause string

// The causes. Their text is also that of extension.FenceCause.
const (
	Silent     Cause = "silent"       // it responds neither to a peer nor through ZooKeeper
	BrokenLink Cause = "broken_link"  // it runs, but its links to most brokers are broken
	Stalled    Cause = "stalled_disk" // work in a log directory hangs, or its writes take seconds each
)

// Fence is one fenced broker.
type Fence struct {
	Broker int32
	Cause  Cause
	Peers  []int32 // the witnesses, or the other ends of the links
	Dirs   []string
}

// Wire returns the fence as brokers report it to tools.
func (f Fence) Wire() extension.Fence {
	return extension.Fence{Broker: f.Broker, Cause: extension.FenceCause(f.Cause), Peers: f.Peers, Dirs: f.Dirs}
}

// Reason completes "broker N is fenced:".
func (f Fence) Reason() string { return f.Wire().Reason() }

// Fencing is what all reports say of the brokers and the links between them. The zero value knows
// of no fault.
type Fencing struct {
	// Fences are the brokers that are unfit as a whole. They are not the controller, and elections
	// prefer others. A fence alone changes no partition: see Decide.
	Fences []Fence

	reports Reports
	links   map[link]linkState
	// unconfirmed has the brokers that a peer misses and that have yet to show that they run.
	unconfirmed map[int32]bool
}

// link is the path of one broker's requests to another.
type link struct{ from, to int32 }

type linkState int8

const (
	linkUp     linkState = iota
	linkQuiet            // not to be relied on, but no reason to act
	linkSilent           // for the whole timeout
)

// Judge evaluates all reports. At least one broker stays unfenced.
func Judge(reports Reports) Fencing {
	f := Fencing{reports: reports, links: map[link]linkState{}, unconfirmed: map[int32]bool{}}
	ids, absent := reports.ids(), map[int32]bool{}
	for _, from := range ids {
		r := reports[from]
		for _, to := range slices.Concat(r.Quiet, r.Silent) {
			if _, reporting := reports[to.ID]; !reporting || to != reports.peer(to.ID) || to.ID == from {
				continue
			}
			f.links[link{from, to.ID}] = linkQuiet
			if slices.Contains(r.Silent, to) {
				f.links[link{from, to.ID}] = linkSilent
			}
			if !reports.confirms(to.ID, from) {
				f.unconfirmed[to.ID] = true
				absent[to.ID] = absent[to.ID] || slices.Contains(r.Absent, to)
			}
		}
	}
	var silent []Fence
	for _, id := range ids {
		if absent[id] {
			silent = append(silent, Fence{Broker: id, Cause: Silent, Peers: where(ids, func(from int32) bool { return f.silent(from, id) })})
		}
	}
	f.add(silent)
	running := where(ids, func(id int32) bool { return !f.Fenced(id) })
	f.add(f.stalled(running))
	f.add(f.cutOff(running))
	return f
}

// add fences the brokers, unless that would leave none.
func (f *Fencing) add(fences []Fence) {
	if len(f.Fences)+len(fences) < len(f.reports) {
		f.Fences = append(f.Fences, fences...)
	}
}

// stalled returns the brokers with a stalled disk, unless most brokers share that stall.
func (f Fencing) stalled(running []int32) (fences []Fence) {
	if f.reports.mostStalled(running) {
		return nil
	}
	for _, id := range running {
		if r := f.reports[id]; len(r.Stalled) > 0 && !r.StallShared {
			fences = append(fences, Fence{Broker: id, Cause: Stalled, Dirs: r.Stalled})
		}
	}
	return fences
}

// cutOff returns the brokers with a broken link to most running brokers that have replicas, and to
// at least two.
func (f Fencing) cutOff(running []int32) (fences []Fence) {
	if len(f.links) == 0 {
		return nil
	}
	for _, id := range running {
		others := where(running, func(other int32) bool { return other != id && f.hasReplicas(other) && !f.unconfirmed[other] })
		cut := where(others, func(other int32) bool { return f.silent(id, other) || f.silent(other, id) })
		if !f.Fenced(id) && !f.unconfirmed[id] && len(cut) >= 2 && 2*len(cut) > len(others) {
			fences = append(fences, Fence{Broker: id, Cause: BrokenLink, Peers: cut})
		}
	}
	return fences
}

func where(ids []int32, ok func(int32) bool) (found []int32) {
	for _, id := range ids {
		if ok(id) {
			found = append(found, id)
		}
	}
	return found
}

func (f Fencing) hasReplicas(id int32) bool  { return !f.reports[id].Empty }
func (f Fencing) quiet(from, to int32) bool  { return f.links[link{from, to}] != linkUp }
func (f Fencing) silent(from, to int32) bool { return f.links[link{from, to}] == linkSilent }

func (f Fencing) reporting(id int32) bool {
	_, ok := f.reports[id]
	return ok
}

// Healthy tells that no broker is fenced and no link is in doubt.
func (f Fencing) Healthy() bool { return len(f.Fences)+len(f.links) == 0 }

// Of returns the fence of a broker.
func (f Fencing) Of(id int32) (Fence, bool) {
	if i := slices.IndexFunc(f.Fences, func(fence Fence) bool { return fence.Broker == id }); i >= 0 {
		return f.Fences[i], true
	}
	return Fence{}, false
}

// Fenced tells whether a broker is unfit as a whole.
func (f Fencing) Fenced(id int32) bool {
	_, fenced := f.Of(id)
	return fenced
}

func (f Fencing) fencedAs(cause Cause, id int32) bool {
	fence, _ := f.Of(id)
	return fence.Cause == cause
}

// Down tells whether a broker is fenced as silent or stalled.
func (f Fencing) Down(id int32) bool { return f.fencedAs(Silent, id) || f.fencedAs(Stalled, id) }

// Missed tells whether any peer gets no response from a broker.
func (f Fencing) Missed(id int32) bool {
	return len(f.links) > 0 && slices.ContainsFunc(f.reports.ids(), func(from int32) bool { return f.quiet(from, id) })
}

// Uninformed tells whether a broker may be missing the controller's requests. With a stalled disk,
// they can wait behind a LeaderAndIsr request. A controller that does not report may be cut off
// from any fenced broker.
func (f Fencing) Uninformed(id, controller int32) bool {
	return f.quiet(controller, id) || f.fencedAs(Stalled, id) || f.Fenced(id) && !f.reporting(controller)
}
