package health

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster/members"
	"barnabas/tools/diagnose/finding"
)

// idleMembers finds the consumers that have no partition. They may be spares, so it is a note.
func (d doctor) idleMembers() (found []finding.Finding) {
	if len(d.s.IdleMembers) == 0 {
		return nil
	}
	partitions := make(map[string]int, len(d.s.Topics))
	for _, t := range d.s.Topics {
		partitions[t.Name] = len(t.Partitions)
	}
	for _, name := range slices.Sorted(maps.Keys(d.s.IdleMembers)) {
		g := d.s.IdleMembers[name]
		idle, has := g.FindIdle(partitions)
		if !has {
			continue
		}
		f := finding.Finding{Rule: "group_members_idle", Inspect: d.describeGroup(name)}
		f.Add(name, finding.Group(name))
		f.Summary = fmt.Sprintf("group %s has %s for %s of %s", name, phrase.Count(idle.Subscribers, "member"), partitionCountText(idle.Partitions), phrase.FirstFew(idle.Topics, 3))
		if idle.ByRange {
			f.Summary += ", and the range assignor divides each topic by itself"
			f.Advice = assignorAdvice(g, idle)
		}
		verb := "are"
		if len(idle.Clients) == 1 {
			verb = "is"
		}
		f.Summary += fmt.Sprintf(", so %d %s idle: %s", len(idle.Clients), verb, phrase.FirstFew(slices.Compact(idle.Clients), 3))
		found = append(found, f)
	}
	return found
}

func assignorAdvice(g members.Group, idle members.Idle) string {
	advice := "set the consumers' partition.assignment.strategy to the round-robin or the cooperative sticky assignor"
	if g.ConsumerProtocol {
		advice = "set the consumers' group.remote.assignor to uniform"
	}
	advice += ", unless a consumer needs the same partition number of each topic"
	if idle.Surplus() {
		advice += fmt.Sprintf(". No assignor has partitions for more than %s", phrase.Count(idle.Partitions, "member"))
	}
	return advice + "; ignore this if they are spares"
}
