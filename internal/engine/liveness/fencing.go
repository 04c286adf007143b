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

// Verdict says which brokers are fenced. The zero value fences none.
type Verdict struct {
	Fences  []Fence
	reports Reports
}

// Judge decides by all reports. controller is the active controller, or -1. It is spared where
// another choice does as well, because replacing it takes longer. At least one broker stays
// unfenced.
func Judge(reports Reports, controller int32) Verdict {
	v := Verdict{reports: reports}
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
		v.fenceWorst(ids, controller, Silent, max(2, (len(ids)+1)/2), reports.reportsSilent)
		v.fenceWorst(ids, controller, BrokenLink, 1, func(a, b int32) bool { return v.Cut(a, b) || v.Cut(b, a) })
	}
	// When most disks stall together, their shared storage is at fault and elections would not
	// help.
	if 2*len(stalled) <= len(ids) {
		for _, id := range stalled {
			if !v.Fenced(id) && len(v.Fences)+1 < len(ids) {
				v.Fences = append(v.Fences, Fence{Broker: id, Cause: Stalled, Dirs: reports[id].Stalled})
			}
		}
	}
	return v
}

// fenceWorst repeatedly fences the broker that most unfenced brokers have a fault with, while those
// are enough. Of equals it spares the controller, and prefers a broker that was fenced lately, then
// one that the controller has the fault with, then the highest id.
func (v *Verdict) fenceWorst(ids []int32, controller int32, cause Cause, enough int, fault func(other, id int32) bool) {
	for {
		var worst Fence
		var worstRank []int
		left := slices.DeleteFunc(slices.Clone(ids), v.Fenced)
		for _, id := range left {
			peers := slices.DeleteFunc(slices.Clone(left), func(other int32) bool { return !fault(other, id) })
			rank := []int{len(peers), oneIf(id != controller), oneIf(v.reports[id].FencedLately), oneIf(slices.Contains(peers, controller))}
			if slices.Compare(rank, worstRank) >= 0 {
				worst, worstRank = Fence{Broker: id, Cause: cause, Peers: peers}, rank
			}
		}
		if len(worst.Peers) < enough {
			return
		}
		v.Fences = append(v.Fences, worst)
	}
}

func oneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}

// Of returns the fence of a broker.
func (v Verdict) Of(id int32) (Fence, bool) {
	if i := slices.IndexFunc(v.Fences, func(f Fence) bool { return f.Broker == id }); i >= 0 {
		return v.Fences[i], true
	}
	return Fence{}, false
}

// Fenced tells whether a broker is to lead nothing that another can lead.
func (v Verdict) Fenced(id int32) bool {
	_, fenced := v.Of(id)
	return fenced
}

// Down tells whether a fenced broker is of no use as a follower either.
func (v Verdict) Down(id int32) bool {
	f, fenced := v.Of(id)
	return fenced && (f.Cause != BrokenLink || len(v.reports[id].Stalled) > 0)
}

// Cut tells whether both brokers agree that the requests of one get no response from the other.
func (v Verdict) Cut(from, to int32) bool {
	return v.reports.reportsSilent(from, to) && slices.Contains(v.reports[to].UnheardBy, v.reports.peer(from))
}

// CannotFollow tells whether a fenced broker is unable to fetch from a leader.
func (v Verdict) CannotFollow(id, leader int32) bool {
	return v.Down(id) || v.Fenced(id) && v.Cut(id, leader)
}

// Uninformed tells whether a fenced broker may be missing the controller's requests. With a stalled
// disk, they wait behind a LeaderAndIsr request.
func (v Verdict) Uninformed(id, controller int32) bool {
	return v.Down(id) || v.Fenced(id) && v.Cut(controller, id)
}
