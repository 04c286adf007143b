package mirror

// A copy goes on by itself after records that the source has deleted, since waiting cannot bring them
// back. The coordinator first records whether they are a gap.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/mirrorstate"
)

// noteInitialEnds records in each new copy where the source's logs end before it begins. The deletion
// of those records is no gap, since they were never protected. A failback has had records before, and
// a backup deletes nothing, so neither gets these offsets.
func (p *pass) noteInitialEnds(candidates []*topicCopy) {
	counts := map[string]int{}
	for _, t := range candidates {
		if t.FailbackEpoch == 0 && !p.restoresBackup() {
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

// unjudged returns the missed records that a partition's leader reports, if they still need a
// verdict, or else nil. They do while it is stopped for them, and until a skip was judged once.
func (p *pass) unjudged(t *topicCopy, partition int32) *mirrorstate.Missed {
	s, known := p.status(t, partition)
	if !known || s.Missed == nil {
		return nil
	}
	if !isDeletionStop(s.Stop) && p.judged[partitionID{t.ID, partition}] == *s.Missed {
		return nil
	}
	return s.Missed
}

// hasUnjudged reports whether any partition of a topic has missed records that need a verdict.
func (p *pass) hasUnjudged(t *topicCopy) bool {
	for _, partition := range slices.Sorted(maps.Keys(t.assignment.Partitions)) {
		if p.unjudged(t, partition) != nil {
			return true
		}
	}
	return false
}

type partitionID struct {
	topicID   string
	partition int32
}

// judgeMissed decides whether the records that leaders have missed are gaps, and stores the verdicts
// in p.verdicts. It reads the source's groups again: Kafka Streams deletes records right after its
// commit, so offsets from before the leaders' reports would make that a gap. If the groups or configs
// cannot be read, it judges nothing until that has lasted for mirrorstate.EvidencePatience.
func (p *pass) judgeMissed(following []*topicCopy) {
	topics := filter(following, func(t *topicCopy) bool { return p.isAtSource(t) && p.hasUnjudged(t) })
	if len(topics) == 0 {
		p.partialSince = time.Time{}
		return
	}
	groups, groupsErr := p.source.Groups(func(string) bool { return true }, false)
	configs, configsErr := p.source.Configs(namesOf(topics))
	e := mirrorstate.Evidence{Partial: groupsErr != nil || configsErr != nil}
	p.partialSince = cmp.Or(p.partialSince, p.Now())
	if e.Partial && p.Now().Sub(p.partialSince) < mirrorstate.EvidencePatience {
		return
	}
	p.partialSince = time.Time{}
	for _, g := range groups {
		e.Groups = append(e.Groups, g.GroupOffsets)
	}
	p.verdicts = map[partitionID]verdict{}
	for _, t := range topics {
		e.Topic = t.name
		e.Config = func(name string) string { return configs[t.name].Values[name] }
		for partition := range int32(t.partitions()) {
			p.judgePartition(t, partition, e)
		}
	}
}

// judgePartition stores in p.verdicts whether the records that one partition has missed are a gap.
// e is the evidence about its topic. A partition that must wait for an operator gets no verdict, so
// it has no gap yet and stays stopped.
func (p *pass) judgePartition(t *topicCopy, partition int32, e mirrorstate.Evidence) {
	missed := p.unjudged(t, partition)
	if missed == nil {
		return
	}
	e.Partition = partition
	if int(partition) < len(t.HeadEnds) {
		e.HeadEnd = t.HeadEnds[partition]
	}
	loss := missed.Loss(e)
	s, _ := p.status(t, partition)
	if isDeletionStop(s.Stop) && decideSkip(&t.Topic, s, loss != "") == awaitOperator {
		return
	}
	p.verdicts[partitionID{t.ID, partition}] = verdict{judged: true, loss: loss}
}

// updateGap puts a partition's new gap into t, or removes its gap if an operator has accepted the
// loss. It returns the changes in words, and leaves writing the znode to its caller.
func (p *pass) updateGap(t *topicCopy, s mirrorstate.PartitionStatus, accepted bool) (changed []string) {
	id := partitionID{t.ID, s.Partition}
	v := p.verdicts[id]
	old := t.GapOf(s.Partition, p.Now())
	ofPartition := func(g mirrorstate.Gap) bool { return g.Partition == s.Partition }
	if gap := decideGap(s, v, old, p.Now()); gap != nil {
		// The records do not count as judged until a later pass finds the gap in the znode.
		others := slices.DeleteFunc(t.Gaps, ofPartition)
		t.Gaps = capList(slices.Insert(others, 0, *gap))
		return []string{fmt.Sprintf("partition %d has a gap: %s", s.Partition, *gap)}
	}
	if (v.judged || accepted) && s.Missed != nil && !p.dryRun {
		p.judged[id] = *s.Missed // so that they are not judged again
	}
	if accepted && old != nil {
		t.Gaps = slices.DeleteFunc(t.Gaps, ofPartition)
		return []string{fmt.Sprintf("the gap of partition %d was accepted", s.Partition)}
	}
	return nil
}
