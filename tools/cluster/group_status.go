package cluster

import (
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/verdict"
	"barnabas/tools/plan"
)

// commitHistory is the history of a committed offset. Offsets that were committed together share one.
type commitHistory struct {
	group   *verdict.History // the commits and rebalances of the whole group
	commits commitTimes
}

// backlog is the records left to consume after an offset. Groups at the same offset share one.
type backlog struct {
	verdict.Backlog
	recent      bool
	transaction *string // nil: unknown
}

// commitTimes is a verdict.Commits without its key.
type commitTimes struct {
	gapMs, lastMs, changedMs int64
	gaps                     int32
	seen                     bool
}

func commitTimesOf(c verdict.Commits) commitTimes {
	return commitTimes{gapMs: c.GapMs, lastMs: c.LastMs, changedMs: c.ChangedMs, gaps: int32(c.Gaps), seen: c.Seen}
}

func (c commitTimes) of(k verdict.Key) verdict.Commits {
	return verdict.Commits{Key: k, Rhythm: verdict.Rhythm{GapMs: c.gapMs, Gaps: int(c.gaps)}, Seen: c.seen, LastMs: c.lastMs, ChangedMs: c.changedMs}
}

func keyOf(p plan.Partition) verdict.Key { return verdict.Key{Topic: p.Topic, ID: p.ID} }

// judgeInputs reuses the input of a verdict, which is larger than the partitions themselves. The
// console judges every group for each page.
var judgeInputs = sync.Pool{New: func() any { return new([]verdict.Partition) }}

// JudgeGroup returns a group's status, such as stalled or growing, from its state and some or all
// of its partitions. err is why the group could not be read.
func JudgeGroup(state string, partitions []GroupPartition, err error) verdict.Verdict {
	if err == nil && len(partitions) > 0 && partitions[0].Queue != nil {
		return judgeShareGroup(state == "Empty", partitions)
	}
	g := verdict.Group{Empty: state == "Empty", Rebalancing: Rebalancing(state), Err: err}
	input := judgeInputs.Get().(*[]verdict.Partition)
	defer judgeInputs.Put(input)
	*input = slices.Grow(*input, len(partitions))
	g.Partitions = *input
	for _, p := range partitions {
		if p.Unknown() == "no_such_partition" {
			continue
		}
		if p.history == nil {
			g.Partitions = append(g.Partitions, p.statusInputFromFields(&g.History, g.Empty))
			continue
		}
		g.History, g.Partitions = *p.history.group, append(g.Partitions, p.statusInput())
	}
	return verdict.Judge(g)
}

func (g GroupPartition) statusInput() verdict.Partition {
	p := verdict.Partition{Key: keyOf(g.Partition), Committed: g.Current, End: g.End}
	if g.Member != nil {
		// Use a placeholder for an empty member id, so that the partition does not look unassigned.
		p.Owner = "?"
		if g.Member.MemberID != "" {
			p.Owner = g.Member.MemberID
		}
	}
	if g.history != nil {
		p.Commits = g.history.commits.of(p.Key)
	}
	if b := g.backlog; b != nil {
		p.Backlog = &b.Backlog
		p.Recent = b.recent
		if b.transaction != nil {
			p.Transaction = *b.transaction
		}
	}
	if g.Empty {
		p.Backlog = &verdict.Backlog{End: g.End, Stable: g.End, First: g.End, Scanned: true}
	}
	return p
}

// statusInputFromFields builds JudgeGroup's input from the exported fields alone, for a partition
// that did not go through MeasureLag. It adds the partition's consume rate to h.
func (g GroupPartition) statusInputFromFields(h *verdict.History, noMembers bool) verdict.Partition {
	if h.Report == nil {
		*h = verdict.History{Report: &verdict.Report{Rate: -1, JoinedMs: -1}, StallMs: DefaultStallTime.Milliseconds()}
	}
	p := g.statusInput()
	if g.Empty {
		return p
	}
	p.Backlog = &verdict.Backlog{End: g.End, Stable: g.End, First: max(g.Current, 0), Rate: -1}
	p.Commits.Seen = g.Progress == Advancing
	if g.Progress == Stalled || g.Progress == ProgressUnknown && noMembers {
		idleMs := max(g.Idle.Milliseconds(), h.StallMs)
		p.Commits.ChangedMs, p.Commits.LastMs, p.Backlog.WaitedMs = idleMs, idleMs, idleMs
	}
	if g.Window >= DefaultStallTime {
		p.Backlog.Rate = float64(g.End-g.EndBefore) / g.Window.Seconds()
		h.Rate = max(h.Rate, 0) + float64(g.Current-g.CurrentBefore)/g.Window.Seconds()
		if g.EndBefore-g.Current > 1 {
			p.Backlog.WaitedMs = max(p.Backlog.WaitedMs, g.Window.Milliseconds())
		}
	}
	return p
}

// setProgress sets each partition's Idle and Progress from the group's status.
func setProgress(state string, list []GroupPartition) {
	v := JudgeGroup(state, list, nil)
	stalled := map[verdict.Key]bool{}
	for _, k := range v.Partitions {
		stalled[k] = v.Status == verdict.Stalled
	}
	for i, g := range list {
		if g.backlog != nil && g.backlog.First < g.End {
			list[i].Idle = time.Duration(min(g.backlog.WaitedMs, g.history.commits.changedMs)) * time.Millisecond
		}
		switch {
		case g.End < 0:
		case stalled[keyOf(g.Partition)]:
			list[i].Progress = Stalled
		case g.Drained(), !v.Bad && !v.Undecided(), v.Status == verdict.Growing:
			list[i].Progress = Advancing
		}
	}
}

// Drained tells that the partition has no record for the group to consume. Its lag, if any, is
// transaction markers, or records that were aborted, compacted or deleted.
func (g GroupPartition) Drained() bool {
	if lag, known := g.Lag(); g.Empty || known && lag == 0 {
		return true
	}
	return g.End >= 0 && g.backlog != nil && g.backlog.First >= g.End
}
