package mirror

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/mirrors"
)

// addDivergence tells where the source's own records begin in the topics that would be taken over.
func (p *pass) addDivergence(rows []mirrors.TopicResult) {
	if !slices.ContainsFunc(rows, func(t mirrors.TopicResult) bool { return t.Failback }) {
		return
	}
	origins, _ := p.source.Origins() // without them the offsets stay unknown
	for i := range rows {
		if offsets := origins[rows[i].Topic].Offsets; rows[i].Failback && offsets != nil {
			rows[i].DivergesAt = *offsets
		}
	}
}

// checkFailback is one attempt of CheckFailback. The syncs do the work that it waits for.
func (p *pass) checkFailback(r *mirrors.Result) error {
	if p.mirror.Finished {
		return refusal(kerr.InvalidRequest, "mirror %s was promoted or failed over, and copies nothing; delete it, and repeat the failback", p.cfg.Name)
	} else if p.mirror.Paused {
		return refusal(kerr.InvalidRequest, "mirror %s is paused; resume it, and repeat the failback", p.cfg.Name)
	}
	found, err := p.readSource(false)
	if err != nil {
		return err
	}
	w, isNew := waiting{}, func(t *copied) bool { return t.FailbackEpoch == 0 }
	topics, pending := slices.DeleteFunc(p.in(mirrors.Following), isNew), slices.DeleteFunc(found.candidates, isNew)
	for _, t := range pending {
		w.add(t, "it has yet to be taken over%s", p.lastSyncError())
	}
	p.ask(topics)
	for _, t := range topics {
		p.unaligned(t, w)
	}
	if err := p.firstFailure(); err != nil && len(w) == 0 {
		return err
	} else if len(w) == 0 {
		s := &sides{here: p.localSide(topics)}
		p.addSource(s, topics, found.groups, nil)
		r.Differences = listed(s.compare(true))
		for _, d := range r.Differences.Harmful() {
			if p.last.Skips(d.Group) {
				w.add(p.topic(d.Topic), "%s", membersHere(d.Group))
			} else if d.Partition != nil && s.source.HasOffset(d.Group, d.Topic, *d.Partition) {
				w.add(p.topic(d.Topic), "%s%s", d.Text, p.lastSyncError())
			}
		}
		if s.here.GroupsErr != nil && len(topics) > 0 {
			w.add(topics[0], "the group offsets here cannot be read: %v", s.here.GroupsErr)
		}
	}
	for _, t := range slices.Concat(pending, topics) {
		r.Topics = append(r.Topics, mirrors.TopicResult{TopicStatus: mirrors.TopicStatus{Topic: t.name, State: t.State}, Waiting: w[t.name]})
	}
	r.Done, r.Stuck = len(w) == 0, listed(p.stuck)
	return nil
}

// unaligned notes the partitions that may still have records which the source lacks.
func (p *pass) unaligned(t *copied, w waiting) {
	for _, group := range p.truncationAwaits[t.ID] {
		w.add(t, "%s", membersHere(group))
	}
	for i := range int32(t.partitions()) {
		switch s, known := p.status(t, i); {
		case !known:
			w.add(t, "no leader has reported partition %d", i)
		case s.Absent:
		case s.Stop != nil:
			p.stopped(t, s, w)
		case s.SourceEnd < 0 && s.Error != "":
			w.add(t, "partition %d: %s", i, s.Error)
		case s.SourceEnd < 0:
			w.add(t, "partition %d has yet to be compared with the source's", i)
		}
	}
}

func (p *pass) lastSyncError() string {
	if p.last == nil || len(p.last.Errors) == 0 {
		return ""
	}
	return "; the last sync has failed: " + p.last.Errors[0]
}
