package logcheck

import (
	"slices"
	"time"
)

// ReportTimeout is how long an election that could go on waits for an online broker's report.
const ReportTimeout = 5 * time.Second

// wait is the state of a deferred election.
type wait struct {
	waiting      bool    // the next report resumes the election
	requested    bool    // an administrator has asked for an unclean election
	timerRunning bool    // for ReportTimeout
	overdue      bool    // ReportTimeout has passed
	missing      []int32 // the offline replicas that the election last waited for
	// waitEnds is when the election does without those; zero: never. The wait begins anew with each
	// controller, and whenever too few replicas were online in between.
	waitEnds time.Time
}

// Deferral is what the controller has to do for an election that waits.
type Deferral struct {
	AskLength  []int32 // the brokers that get ListOffsets
	StartTimer bool    // call TimeOutReports after ReportTimeout
	Repeated   bool    // it waits for the same offline replicas as before
}

// Defer notes an election that found no leader. deadline ends a wait for offline replicas that
// begins now, unless it is zero.
func (k *Check) Defer(r Result, requested bool, deadline time.Time) (d Deferral) {
	if k.waiting = len(r.Pending)+len(r.Missing) > 0; k.waiting {
		k.open()
	}
	for _, id := range slices.Concat(r.Pending, r.Missing) {
		if k.logs[id].length == lengthNotRequested {
			k.logs[id], d.AskLength = replicaLog{length: lengthRequested}, append(d.AskLength, id)
		}
	}
	k.requested = len(r.Pending) > 0 && (k.requested || requested)
	switch {
	case len(r.Pending) > 0:
		d.StartTimer, k.timerRunning = !k.timerRunning, true
	case !r.mayStopWaiting:
		k.waitEnds = time.Time{}
	case k.waitEnds.IsZero():
		k.waitEnds = deadline
	}
	if len(r.Missing) > 0 {
		d.Repeated, k.missing = slices.Equal(r.Missing, k.missing), r.Missing
	}
	return d
}

// TimeOutReports stops waiting for online brokers, and reports whether an election did.
func (k *Check) TimeOutReports() (due bool) {
	due, k.overdue = k.timerRunning && !k.overdue, k.timerRunning
	return due
}

// RestartTimeout gives a broker that has just started the full time for its report.
func (k *Check) RestartTimeout() { k.timerRunning, k.overdue = false, false }

// WaitEnds returns when the election stops waiting for offline replicas, or zero.
func (k *Check) WaitEnds() time.Time { return k.waitEnds }

// HasWaited reports whether that time has come.
func (k *Check) HasWaited(now time.Time) bool { return !k.waitEnds.IsZero() && !now.Before(k.waitEnds) }
