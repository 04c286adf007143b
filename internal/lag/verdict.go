// Package lag judges consumer groups, for the console, `barnabas group` and `barnabas doctor`.
package lag

import (
	"fmt"
	"time"

	"barnabas/admin/cluster"
)

// Status is the kind of a verdict. The values appear in JSON.
type Status string

// The statuses.
const (
	CaughtUp    Status = "caught_up"
	Steady      Status = "steady"
	CatchingUp  Status = "catching_up"
	Growing     Status = "growing"
	Stalled     Status = "stalled"
	NoMembers   Status = "no_members"
	Rebalancing Status = "rebalancing"
	Unknown     Status = "unknown"
)

// Group is what a verdict is based on.
type Group struct {
	State      string
	Partitions []cluster.GroupPartition
	Err        error // why the group could not be read
}

// Verdict is the state of a group's consumption.
type Verdict struct {
	Status  Status
	Reason  string        // for people; it stands alone
	Bad     bool          // needs attention
	Trend   int           // of the lag: 1 grows, -1 shrinks
	CatchUp time.Duration // until the lag is 0 at the observed rate; negative: unknown or never
}

// Undecided tells whether the group is neither shown to be fine nor bad.
func (v Verdict) Undecided() bool {
	return !v.Bad && (v.Status == Unknown || v.Status == Rebalancing)
}

// UnknownEnds counts the partitions that exist and whose log end offset is unknown.
func UnknownEnds(partitions []cluster.GroupPartition) (n int) {
	for _, p := range partitions {
		if p.End < 0 && p.Unknown() != "no_such_partition" {
			n++
		}
	}
	return n
}

// StalledPartitions are those on which a member commits nothing although there are records.
func StalledPartitions(g Group) (stalled []cluster.GroupPartition) {
	for _, p := range g.Partitions {
		if p.Progress == cluster.Stalled && (p.Member != nil || cluster.Rebalancing(g.State)) {
			stalled = append(stalled, p)
		}
	}
	return stalled
}

// Unattended tells whether a group has lag and no members.
func Unattended(g Group) bool {
	total, _ := cluster.TotalLag(g.Partitions)
	return g.State == "Empty" && total > 0
}

// Judge gives the verdict. A group is fine only if it has no lag or was seen to make progress.
func Judge(g Group) Verdict {
	total, known := cluster.TotalLag(g.Partitions)
	m := measure(g.Partitions)
	v := Verdict{Trend: m.trend(), CatchUp: -1}
	verdict := func(s Status, bad bool, format string, args ...any) Verdict {
		v.Status, v.Bad, v.Reason = s, bad, fmt.Sprintf(format, args...)
		return v
	}
	switch stalled := StalledPartitions(g); {
	case g.Err != nil:
		return verdict(Unknown, true, "unknown: %v", g.Err)
	case UnknownEnds(g.Partitions) > 0:
		v.Trend = 0
		return verdict(Unknown, true, "log end offset unknown for %s", partitions(UnknownEnds(g.Partitions)))
	case len(stalled) > 0:
		idle := stalled[0].Idle
		for _, p := range stalled {
			idle = min(idle, p.Idle)
		}
		return verdict(Stalled, true, "stalled, no commit on %s for %s", partitions(len(stalled)), FormatDuration(idle))
	case cluster.Rebalancing(g.State):
		return verdict(Rebalancing, false, "rebalancing")
	case Unattended(g):
		return verdict(NoMembers, true, "no members")
	case cluster.UnknownLags(g.Partitions) > 0:
		return verdict(Unknown, false, "no committed offset for %s with records", partitions(cluster.UnknownLags(g.Partitions)))
	case !known:
		return verdict(Unknown, false, "no committed offsets")
	case total == 0:
		v.CatchUp = 0
		return verdict(CaughtUp, false, "caught up")
	case v.Trend > 0:
		return verdict(Growing, true, "growing, %s records/s produced and %s consumed", formatRate(m.produced), formatRate(m.consumed))
	case m.waiting || !m.committing:
		return verdict(Unknown, false, "no commit seen yet")
	case v.Trend < 0:
		const year = 365 * 24 * 3600
		v.CatchUp = time.Duration(min(float64(total)/(m.consumed-m.produced), year) * float64(time.Second))
		return verdict(CatchingUp, false, "catching up, done in about %s", FormatDuration(v.CatchUp))
	}
	return verdict(Steady, false, "steady, and committing")
}

// movement is how the offsets of a group moved during the partitions' windows.
type movement struct {
	produced, consumed  float64 // records per second
	behind              bool    // records from before the window are still unconsumed
	committing, waiting bool
}

func measure(list []cluster.GroupPartition) (m movement) {
	for _, p := range list {
		lag, known := p.Lag()
		switch {
		case !known || lag <= 1: // a transaction marker leaves a lag of 1
		case p.Progress == cluster.Advancing, p.Progress == cluster.ProgressUnknown && p.Window > 0 && p.Current > p.CurrentBefore:
			m.committing = true
		default:
			m.waiting = true
		}
		if known && p.Window >= cluster.DefaultStallTime {
			m.produced += float64(p.End-p.EndBefore) / p.Window.Seconds()
			m.consumed += float64(p.Current-p.CurrentBefore) / p.Window.Seconds()
			m.behind = m.behind || p.EndBefore-p.Current > 1
		}
	}
	return m
}

// trend ignores a group that has consumed all records from before the window: its lag only rises
// and falls between commits.
func (m movement) trend() int {
	switch {
	case !m.behind:
		return 0
	case m.produced > m.consumed*1.1:
		return 1
	case m.consumed > m.produced*1.1:
		return -1
	}
	return 0
}

func partitions(n int) string {
	if n == 1 {
		return "1 partition"
	}
	return fmt.Sprint(n, " partitions")
}

func formatRate(perSecond float64) string {
	if perSecond > 0 && perSecond < 10 {
		return fmt.Sprintf("%.2g", perSecond)
	}
	return fmt.Sprintf("%.0f", perSecond)
}

// FormatDuration shows a duration in at most two units. A negative one is unknown.
func FormatDuration(d time.Duration) string {
	switch s := int64(d.Seconds()); {
	case d < 0:
		return "unknown"
	case s < 120:
		return fmt.Sprintf("%d s", s)
	case s < 3600:
		return fmt.Sprintf("%d min", s/60)
	case s < 48*3600:
		return fmt.Sprintf("%d h %d min", s/3600, s%3600/60)
	default:
		return fmt.Sprintf("%d d %d h", s/86400, s%86400/3600)
	}
}
