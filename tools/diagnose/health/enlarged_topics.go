package health

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster"
	"barnabas/tools/diagnose/finding"
)

// enlargement joins the brokers' reports of one coordinator's topic.
type enlargement struct {
	topic      *topicref.Internal
	partitions int32
	formerly   int32   // the count by which the waiting brokers assign
	waiting    []int32 // the brokers that have not restarted since partitions were added
	misplaced  int
	names      []extension.Misplaced
}

// enlargedTopics finds the coordinators' topics that have got more partitions.
func (d doctor) enlargedTopics() (found []finding.Finding) {
	for _, topic := range topicref.CoordinatorTopics() {
		e := enlargement{topic: &topic}
		for _, id := range slices.Sorted(maps.Keys(d.s.Placements)) {
			for _, p := range d.s.Placements[id] {
				if p.Topic != topic.Name {
					continue
				}
				e.partitions = max(e.partitions, p.Partitions)
				e.misplaced, e.names = e.misplaced+p.Misplaced, append(e.names, p.Names...)
				if p.InUse != p.Partitions {
					e.formerly, e.waiting = p.InUse, append(e.waiting, id)
				}
			}
		}
		if len(e.waiting) > 0 || e.misplaced > 0 {
			found = append(found, d.enlargementFinding(e))
		}
	}
	return found
}

func (d doctor) enlargementFinding(e enlargement) finding.Finding {
	name, ofGroups := e.topic.Name, e.topic.Name == topicref.Offsets
	f := finding.Finding{Rule: "coordinator_topic_enlarged"}
	f.Add(name, finding.Topic(name))
	noun := "transactional id"
	if ofGroups {
		noun = "group"
	}
	for _, m := range e.names {
		f.Subjects = append(f.Subjects, fmt.Sprintf("%s %s (stored in partition %d)", noun, m.Name, m.Partition))
		if ofGroups {
			f.About = append(f.About, finding.Group(m.Name))
		}
	}
	if len(e.waiting) > 0 {
		f.Summary = fmt.Sprintf("%s has grown from %d to %d partitions, and %s will use the new number after a restart: then %s",
			name, e.formerly, e.partitions, phrase.Brokers(e.waiting), e.topic.Loss)
		if e.misplaced > 0 {
			f.Summary += fmt.Sprintf(". That affects %s", phrase.Count(e.misplaced, noun))
		}
		f.Advice = "partitions cannot be removed, so " + e.topic.AfterEnlarging
		if len(e.waiting) < len(d.s.Placements) {
			f.Summary += ". The other brokers use it already, so the brokers disagree on the coordinators"
		}
		return f
	}
	f.Summary = fmt.Sprintf("partitions were added to %s, so the coordinators no longer find the state of %s", name, phrase.Count(e.misplaced, noun))
	if !ofGroups {
		f.Advice = "restart these producers, and abort what the finding hanging_transactions names. The finding ends when the former state expires, " +
			"after transactional.id.expiration.ms"
		return f
	}
	f.Summary = fmt.Sprintf("partitions were added to %s, so the committed offsets of %s are in a partition where no coordinator looks for them",
		name, phrase.Count(e.misplaced, noun))
	f.Advice = "read each group's former offsets from the partition that stores them, stop its consumers, and set the offsets with 'barnabas group reset'. " +
		"A group that has run since began at its auto.offset.reset. The former offsets expire after offsets.retention.minutes"
	if len(e.names) > 0 {
		f.Inspect = []string{d.commandWithOperands("consume", []string{"--key-as", "auto", "--value-as", "auto"}, fmt.Sprint(name, ":", e.names[0].Partition))}
	}
	if len(e.names) == e.misplaced && !slices.ContainsFunc(e.names, d.lacksOffsets) {
		f.Severity, f.Summary = finding.Note, f.Summary+". Each of them has new offsets by now"
	}
	return f
}

func (d doctor) lacksOffsets(group extension.Misplaced) bool {
	return !slices.ContainsFunc(d.s.Groups[group.Name], func(p cluster.GroupPartition) bool { return p.Current >= 0 })
}
