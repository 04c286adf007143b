package mirror

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
)

// addDivergence sets DivergesAt in the rows of topics that a failback would take over: the offsets at
// which the source was promoted, and its own records begin. It asks the source for them.
func (p *pass) addDivergence(rows []mirrorstate.TopicResult) {
	if !slices.ContainsFunc(rows, func(t mirrorstate.TopicResult) bool { return t.Failback }) {
		return
	}
	origins, _ := p.source.Origins() // without them the offsets stay unknown
	for i := range rows {
		if offsets := origins[rows[i].Topic].Offsets; rows[i].Failback && offsets != nil {
			rows[i].DivergesAt = *offsets
		}
	}
}

// checkFailback is one attempt of CheckFailback, and changes nothing. It sets r.Done once the topics of
// a failback are taken over, and have no record or group offset that the source lacks. Otherwise r says
// what each waits for. The syncs do that work.
func (p *pass) checkFailback(r *mirrorstate.Result) error {
	if p.mirror.Finished {
		return refusal(kerr.InvalidRequest, "mirror %s was promoted or failed over, and copies nothing; delete it, and repeat the failback", p.cfg.Name)
	}
	if p.mirror.Paused {
		return refusal(kerr.InvalidRequest, "mirror %s is paused; resume it, and repeat the failback", p.cfg.Name)
	}
	found, err := p.readSource(false)
	if err != nil {
		return err
	}
	failsBack := func(t *topicCopy) bool { return t.FailbackEpoch > 0 }
	takenOver := filter(p.inState(mirrorstate.Following), failsBack)
	pending := filter(found.candidates, failsBack)
	w := waitReasons{}
	for _, t := range pending {
		w.add(t, "it has yet to be taken over%s", p.lastSyncError())
	}
	p.collectReports(takenOver)
	for _, t := range takenOver {
		p.noteUnaligned(t, w)
	}
	if len(w) == 0 {
		if err := p.firstFailure(); err != nil {
			return err
		}
		r.Differences = p.compareAfterFailback(takenOver, found.groups, w)
	}
	for _, t := range slices.Concat(pending, takenOver) {
		r.Topics = append(r.Topics, mirrorstate.TopicResult{TopicStatus: mirrorstate.TopicStatus{Topic: t.name, State: t.State}, Waiting: w[t.name]})
	}
	r.Done = len(w) == 0
	r.Stuck = capList(p.stuck)
	return nil
}

// compareAfterFailback returns how the topics that were taken over differ from the source's. It notes
// in w the harmful differences that a later sync can fix: those of groups with members here, or with
// an offset at the source.
func (p *pass) compareAfterFailback(topics []*topicCopy, groups []SourceGroup, w waitReasons) comparison.Differences {
	s := p.newSides(topics)
	p.addSource(s, topics, groups, nil)
	differences := capList(s.compare(true))
	for _, d := range differences.Harmful() {
		if p.lastSync.Skips(d.Group) {
			w.add(p.topic(d.Topic), "%s", membersHereText(d.Group))
		} else if d.Partition != nil && s.source.HasOffset(d.Group, d.Topic, *d.Partition) {
			w.add(p.topic(d.Topic), "%s%s", d.Text, p.lastSyncError())
		}
	}
	if s.here.GroupsErr != nil && len(topics) > 0 {
		w.add(topics[0], "the group offsets here cannot be read: %v", s.here.GroupsErr)
	}
	return differences
}

// noteUnaligned notes in w the partitions of a failback that may still have records which the source
// lacks, and the groups whose members hold up their truncation. A successful fetch shows that a
// partition has none.
func (p *pass) noteUnaligned(t *topicCopy, w waitReasons) {
	for _, group := range p.truncationAwaits[t.ID] {
		w.add(t, "%s", membersHereText(group))
	}
	for i := range int32(t.partitions()) {
		s, known := p.status(t, i)
		switch {
		case !known:
			w.add(t, "no leader has reported partition %d", i)
		case s.Absent:
			// The source has deleted the topic, so there is nothing to compare it with.
		case s.Stop != nil:
			p.noteStop(t, s, w)
		case s.SourceEnd < 0 && s.Error != "":
			w.add(t, "partition %d: %s", i, s.Error)
		case s.SourceEnd < 0:
			w.add(t, "partition %d has yet to be compared with the source's", i)
		}
	}
}

// lastSyncError returns a clause with the last sync's first error, to append to a reason for waiting.
// It is "" if that sync had no error.
func (p *pass) lastSyncError() string {
	if p.lastSync == nil || len(p.lastSync.Errors) == 0 {
		return ""
	}
	return "; the last sync has failed: " + p.lastSync.Errors[0]
}
