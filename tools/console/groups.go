package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"barnabas/admin/cluster"
)

func groupsPage() page {
	return page{path: "/groups", title: "Groups", file: "groups.html", under: "/groups", entry: true, pace: 2 * time.Second, live: []string{"groups"}, data: groups}
}

// groupsData is one page of the groups that were asked for.
type groupsData struct {
	Search              string
	Chips               []chip[groupRow]
	Groups              pageOf[groupRow]
	All, Bad, Undecided int   // of those, before the page was cut
	Missing             error // why groups are missing
}

var groupChips = []chip[groupRow]{
	{Name: "attention", Title: "need attention", is: func(g groupRow) bool { return g.Bad }},
	{Name: "behind", Title: "behind", is: func(g groupRow) bool { return g.Lag > 0 }},
	{Name: "empty", Title: "without members", is: func(g groupRow) bool { return g.Members == 0 }},
	{Name: "unknown", Title: "lag unknown", is: func(g groupRow) bool { return !g.Known || g.Unknown > 0 }},
}

func groups(ctx context.Context, c *Console, q question) (any, error) {
	g, err := c.allGroups(ctx, 2*time.Second)
	if err != nil {
		return nil, err
	}
	d := &groupsData{Search: q.get("q"), All: len(g.listed), Missing: c.missingGroups(ctx)}
	rows := groupRows(g, &c.keeper)
	for _, row := range rows {
		if row.Bad {
			d.Bad++
		}
		if row.Undecided {
			d.Undecided++
		}
	}
	var keep func(groupRow) bool
	d.Chips, keep = chosen(groupChips, q)
	named := matching(d.Search)
	d.Groups = paged(slices.DeleteFunc(rows, func(row groupRow) bool { return !keep(row) || !named(row.Name) }), q)
	return d, nil
}

// groupRow is a group in a list.
type groupRow struct {
	Name, State, Type string
	Members, Topics   int
	Lag               int64
	Known             bool // whether Lag is
	Unknown           int  // partitions that Lag leaves out
	Trend             int  // of the lag over the last minutes: 1 grows, -1 shrinks
	Verdict           string
	Bad               bool
	Undecided         bool // neither shown to be fine nor Bad
	Fault             string
}

// LagText marks a sum that leaves out partitions.
func (g groupRow) LagText() string {
	switch {
	case g.Known && g.Unknown > 0:
		return "≥ " + number(g.Lag)
	case g.Known:
		return number(g.Lag)
	case g.Unknown > 0 || g.Fault != "":
		return "unknown"
	}
	return "–"
}

// groupRows are all groups, those that need attention first, then by lag.
func groupRows(g *groupsPicture, k *keeper) []groupRow {
	var rows []groupRow
	for _, one := range g.listed {
		partitions := g.partitions[one.Name]
		row := groupRow{Name: one.Name, State: g.stateOf(one), Type: one.Type, Members: len(g.described[one.Name].Members)}
		topics := map[string]bool{}
		for _, p := range partitions {
			topics[p.Partition.Topic] = true
		}
		row.Topics = len(topics)
		row.Lag, row.Known = cluster.TotalLag(partitions)
		if row.Unknown = cluster.UnknownLags(partitions); unknownEnds(partitions) == 0 {
			row.Trend = trend(k.lagOf(one.Name, ""))
		}
		if err := g.failures[one.Name]; err != nil {
			row.Fault = err.Error()
		}
		row.judge(partitions)
		rows = append(rows, row)
	}
	slices.SortStableFunc(rows, func(a, b groupRow) int {
		if a.Bad != b.Bad {
			return map[bool]int{true: -1, false: 1}[a.Bad]
		}
		return cmp.Compare(b.Lag, a.Lag)
	})
	return rows
}

// trend compares the end of a series with where it was some minutes before: a change of a tenth counts.
func trend(list []sample) int {
	const minutes = 3
	if len(list) < 2 {
		return 0
	}
	last := list[len(list)-1]
	first := list[0]
	for _, s := range list {
		if last.at-s.at >= minutes*60 {
			first = s
		}
	}
	switch change := last.lag - first.lag; {
	case change > first.lag/10:
		return 1
	case -change > first.lag/10:
		return -1
	}
	return 0
}

// unknownEnds counts the partitions that exist and whose log end offset is not known.
func unknownEnds(partitions []cluster.GroupPartition) (n int) {
	for _, p := range partitions {
		if p.End < 0 && p.Unknown() != "no_such_partition" {
			n++
		}
	}
	return n
}

// judge sets the verdict. A group is fine only if it has no lag or was seen to make progress.
func (g *groupRow) judge(partitions []cluster.GroupPartition) {
	stalled, idle, committing, waiting := 0, time.Duration(0), false, false
	for _, p := range partitions {
		lag, _ := p.Lag()
		switch {
		case p.Progress == cluster.Stalled && (p.Member != nil || cluster.Rebalancing(g.State)):
			stalled, idle = stalled+1, max(idle, p.Idle)
		case lag <= 1:
		case p.Progress == cluster.Advancing:
			committing = true
		default:
			waiting = true
		}
	}
	switch {
	case g.Fault != "":
		g.Verdict, g.Bad = "unknown: "+g.Fault, true
	case unknownEnds(partitions) > 0:
		g.Verdict, g.Bad = "log end offset unknown for "+plural(unknownEnds(partitions), "partition"), true
	case stalled > 0:
		g.Verdict, g.Bad = fmt.Sprintf("stalled, no commit on %s for %s s", plural(stalled, "partition"), number(int64(idle.Seconds()))), true
	case cluster.Rebalancing(g.State):
		g.Verdict, g.Undecided = "rebalancing", true
	case g.Members == 0 && g.Lag > 0:
		g.Verdict, g.Bad = "no members", true
	case g.Unknown > 0:
		g.Verdict, g.Undecided = "no committed offset for "+plural(g.Unknown, "partition")+" with records", true
	case !g.Known:
		g.Verdict, g.Undecided = "no committed offsets", true
	case g.Lag == 0:
		g.Verdict = "caught up"
	case g.Trend > 0:
		g.Verdict, g.Bad = "increasing", true
	case waiting || !committing:
		g.Verdict, g.Undecided = "no commit seen yet", true
	case g.Trend < 0:
		g.Verdict = "decreasing"
	default:
		g.Verdict = "steady, and committing"
	}
}
