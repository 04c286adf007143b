package health

import (
	"fmt"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// stuckGroup returns the finding about the records at which a group has stopped. It has no subjects
// if there are none, or the brokers cannot serve them.
func (d doctor) stuckGroup(group string, v verdict.Verdict, waits obstacles) (f finding.Finding, places string) {
	const shown = 3
	f = finding.Finding{Rule: "group_stuck_at_offset", Cause: []finding.Subject{finding.Group(group)}}
	var at, skips []string
	for _, p := range d.s.Groups[group] {
		offset, stuck := v.Stuck[verdict.Key{Topic: p.Partition.Topic, ID: p.Partition.ID}]
		if !stuck || !d.readable(p, waits) {
			continue
		}
		f.Add(group+" "+p.Partition.String(), finding.Group(group), subjectOf(p.Partition))
		if at = append(at, fmt.Sprintf("offset %d of %v", offset, p.Partition)); len(at) > shown || !pastable(group) || strings.Contains(group, "`") {
			continue
		}
		partition := fmt.Sprintf("%s:%d", p.Partition.Topic, p.Partition.ID)
		f.Inspect = append(f.Inspect, d.commandWithOperands("consume", []string{"--from", fmt.Sprint(offset), "--max", "1", "-o", "json-rows"}, partition))
		skips = append(skips, inAdvice(d.commandWithOperands("group reset", []string{"--topic", partition, "--to-offset", fmt.Sprint(offset + 1)}, group)))
	}
	places = phrase.FirstFew(at, 3)
	f.Summary = fmt.Sprintf("group %s is stuck at %s: its consumers keep restarting, and commit nothing beyond it", group, places)
	if f.Advice = remedyOf(f.Rule); skips != nil {
		f.Advice += " with " + strings.Join(skips, " or ")
	}
	return f, places
}

func (d doctor) readable(p cluster.GroupPartition, waits obstacles) bool {
	return waits.at(p) == "" && len(waits.damaged[p.Partition]) == 0 && p.Current >= d.s.Starts[p.Partition]
}
