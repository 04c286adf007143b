package mirror

// A copy goes on by itself after records that the source has deleted, since waiting cannot bring them
// back. The coordinator first records whether they are a gap.

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/mirrors"
)

// noteHeads records where the source's logs end before their first copy.
func (p *pass) noteHeads(candidates []*copied) {
	counts := map[string]int{}
	for _, t := range candidates {
		if t.FailbackEpoch == 0 && p.mirror.Source.Backup == nil {
			counts[t.name] = p.metadata.Topics[t.name].Partitions
		}
	}
	if len(counts) == 0 {
		return
	}
	ends, _ := p.source.Ends(counts) // without them the groups' offsets decide
	for _, t := range candidates {
		if slices.ContainsFunc(ends[t.name], func(end int64) bool { return end > 0 }) {
			t.HeadEnds = ends[t.name]
		}
	}
}

// unjudged returns what a leader has missed, unless it has gone on and that was judged already.
func (p *pass) unjudged(t *copied, partition int32) *mirrors.Missed {
	s, known := p.status(t, partition)
	if !known || s.Missed == nil || !skips(s.Stop) && p.judged[partitionID{t.ID, partition}] == *s.Missed {
		return nil
	}
	return s.Missed
}

type partitionID struct {
	topicID   string
	partition int32
}

// judgeMissed sets p.losses. It reads the groups again: Kafka Streams deletes records right after its
// commit, so offsets from before the leaders' reports would make that a gap.
func (p *pass) judgeMissed(following []*copied) {
	topics := slices.DeleteFunc(slices.Clone(following), func(t *copied) bool {
		_, same := p.atSource(t)
		return !same || !slices.ContainsFunc(sortedKeys(t.assignment.Partitions), func(i int32) bool { return p.unjudged(t, i) != nil })
	})
	if len(topics) == 0 {
		p.partialSince = time.Time{}
		return
	}
	groups, noGroups := p.source.Groups(func(string) bool { return true }, false)
	configs, noConfigs := p.source.Configs(namesOf(topics))
	e := mirrors.Evidence{Partial: cmp.Or(noGroups, noConfigs) != nil}
	if p.partialSince = cmp.Or(p.partialSince, p.Now()); e.Partial && p.Now().Sub(p.partialSince) < mirrors.EvidencePatience {
		return
	}
	p.partialSince, p.losses = time.Time{}, map[partitionID]string{}
	for _, g := range groups {
		e.Groups = append(e.Groups, g.GroupOffsets)
	}
	for _, t := range topics {
		e.Topic, e.Config = t.name, func(name string) string { return configs[t.name].Values[name] }
		for i := range int32(t.partitions()) {
			if e.Partition, e.HeadEnd = i, 0; int(i) < len(t.HeadEnds) {
				e.HeadEnd = t.HeadEnds[i]
			}
			missed := p.unjudged(t, i)
			if missed == nil {
				continue
			}
			loss := missed.Loss(e)
			// A partition that waits for an operator has no gap yet.
			if s, _ := p.status(t, i); !skips(s.Stop) || decideSkip(&t.Topic, s, loss != "") != awaitOperator {
				p.losses[partitionID{t.ID, i}] = loss
			}
		}
	}
}

// updateGap records a partition's loss in t, or removes an accepted one. It returns what it has changed.
func (p *pass) updateGap(t *copied, s mirrors.PartitionStatus, accepted bool) (what []string) {
	id, old := partitionID{t.ID, s.Partition}, t.GapOf(s.Partition, p.Now())
	others := func() []mirrors.Gap {
		return slices.DeleteFunc(t.Gaps, func(g mirrors.Gap) bool { return g.Partition == s.Partition })
	}
	switch loss, judged := p.losses[id]; {
	case judged && loss != "" && (old == nil || old.To != s.Missed.To):
		gap := mirrors.Gap{Partition: s.Partition, From: s.Missed.From, To: s.Missed.To, Time: p.Now().UnixMilli(), Reason: loss}
		if old != nil && old.To == gap.From {
			gap.From = old.From
		}
		t.Gaps = listed(slices.Insert(others(), 0, gap))
		return []string{fmt.Sprintf("partition %d has a gap: %s", s.Partition, gap)}
	case (judged || accepted) && s.Missed != nil && !p.dry:
		p.judged[id] = *s.Missed
	}
	if accepted && old != nil {
		t.Gaps = others()
		return []string{fmt.Sprintf("the gap of partition %d was accepted", s.Partition)}
	}
	return nil
}

// realignment returns what lets a stopped partition go on, or nil if that needs an operator's consent.
func (p *pass) realignment(t *copied, s mirrors.PartitionStatus, accepted bool) *mirrors.Realignment {
	if s.Stop == nil || s.Stop.Realignment == nil {
		return nil
	}
	r := *s.Stop.Realignment
	if loss, judged := p.losses[partitionID{t.ID, s.Partition}]; judged && skips(s.Stop) {
		r.Discard = decideSkip(&t.Topic, s, loss != "") == discard
	} else if !accepted && !isFailbackTruncation(&t.Topic, s.Stop) {
		return nil
	}
	return &r
}
