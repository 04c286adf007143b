package liveness

import (
	"slices"

	"barnabas/internal/extension"
)

// Cause is the reason for fencing a broker.
type Cause string

// The causes. Their text is also that of extension.FenceCause.
const (
	Silent     Cause = "silent"       // most other brokers get no response from it
	BrokenLink Cause = "broken_link"  // it runs, but cannot reach some brokers, or they cannot reach it
	Stalled    Cause = "stalled_disk" // the writes to a log directory hang, or take seconds each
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

// Fencing says which brokers are fenced. The zero value fences none.
type Fencing struct {
	Fences  []Fence
	reports Reports
}

// Judge decides by all reports. controller is the active controller, or -1. It is spared where
// another choice does as well, because replacing it takes longer. At least one broker stays
// unfenced.
func Judge(reports Reports, controller int32) Fencing {
	f := Fencing{reports: reports}
	ids := reports.ids()
	var stalled []int32
	complaints := false
	for _, id := range ids {
		complaints = complaints || len(reports[id].Silent) > 0
		if len(reports[id].Stalled) > 0 {
			stalled = append(stalled, id)
		}
	}
	if complaints {
		// A majority of the other brokers, so that a few that are cut off cannot fence the rest.
		f.fenceWorst(ids, controller, Silent, max(2, (len(ids)+1)/2), reports.reportsSilent)
		f.fenceWorst(ids, controller, BrokenLink, 1, func(a, b int32) bool { return f.Cut(a, b) || f.Cut(b, a) })
	}
	// When most disks stall together, their shared storage is at fault and elections would not
	// help.
	if 2*len(stalled) <= len(ids) {
		for _, id := range stalled {
			if !f.Fenced(id) && len(f.Fences)+1 < len(ids) {
				f.Fences = append(f.Fences, Fence{Broker: id, Cause: Stalled, Dirs: reports[id].Stalled})
			}
		}
	}
	return f
}

// fenceWorst repeatedly fences the broker that most unfenced brokers have a fault with, while those
// are enough. Of equals it spares the controller, and prefers a broker that was fenced lately, then
// one that the controller has the fault with, then the highest id.
func (f *Fencing) fenceWorst(ids []int32, controller int32, cause Cause, enough int, fault func(other, id int32) bool) {
	for {
		var worst Fence
		var worstRank []int
		left := slices.DeleteFunc(slices.Clone(ids), f.Fenced)
		for _, id := range left {
			peers := slices.DeleteFunc(slices.Clone(left), func(other int32) bool { return !fault(other, id) })
			rank := []int{len(peers), oneIf(id != controller), oneIf(f.reports[id].FencedLately), oneIf(slices.Contains(peers, controller))}
			if slices.Compare(rank, worstRank) >= 0 {
				worst, worstRank = Fence{Broker: id, Cause: cause, Peers: peers}, rank
			}
		}
		if len(worst.Peers) < enough {
			return
		}
		f.Fences = append(f.Fences, worst)
	}
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Of returns the fence of a broker.
func (f Fencing) Of(id int32) (Fence, bool) {
	if i := slices.IndexFunc(f.Fences, func(fence Fence) bool { return fence.Broker == id }); i >= 0 {
		return f.Fences[i], true
	}
	return Fence{}, false
}

// Fenced tells whether a broker is to lead nothing that another can lead.
func (f Fencing) Fenced(id int32) bool {
	_, fenced := f.Of(id)
	return fenced
}

// Down tells whether a fenced broker is of no use as a follower either.
func (f Fencing) Down(id int32) bool {
	fence, fenced := f.Of(id)
	return fenced && (fence.Cause != BrokenLink || len(f.reports[id].Stalled) > 0)
}

// Cut tells whether both brokers agree that the requests of one get no response from the other.
func (f Fencing) Cut(from, to int32) bool {
	return f.reports.reportsSilent(from, to) && slices.Contains(f.reports[to].UnheardBy, f.reports.peer(from))
}

// CannotFollow tells whether a fenced broker is unable to fetch from a leader.
func (f Fencing) CannotFollow(id, leader int32) bool {
	return f.Down(id) || f.Fenced(id) && f.Cut(id, leader)
}

// Uninformed tells whether a fenced broker may be missing the controller's requests. With a stalled
// disk, they wait behind a LeaderAndIsr request.
func (f Fencing) Uninformed(id, controller int32) bool {
	return f.Down(id) || f.Fenced(id) && f.Cut(controller, id)
}
