package mirror

// This file has what a planned promotion waits for.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/comparison"
	"barnabas/internal/mirrors"
)

// quietEnd is a topic's high watermarks at the source, and since when they have been seen.
type quietEnd struct {
	ends  []int64
	since time.Time
}

// awaitGroups compares complete copies with the source, and notes the groups that would skip or repeat
// records until their members here have left.
func (p *pass) awaitGroups(topics []*copied, groups []SourceGroup, w waiting) *sides {
	topics = slices.DeleteFunc(topics, p.deletedAtSource)
	s := &sides{here: p.localSide(topics)}
	p.addSource(s, topics, groups, nil)
	p.addFirstRetained(s)
	for _, d := range s.compare(false).Harmful() {
		if p.result.Skips(d.Group) || p.dry && p.last.Skips(d.Group) {
			w.add(p.topic(d.Topic), "%s", membersHere(d.Group))
		} else if d.Kind == comparison.EndOffset {
			w.add(p.topic(d.Topic), "%s", d.Text)
		} else if p.dry && s.source.HasOffset(d.Group, d.Topic, *d.Partition) {
			// The real command would have synced it.
			s.here.SetOffset(d.Group, d.Topic, *d.Partition, s.source.Groups[d.Group].Offsets[topicref.TopicPartition{Topic: d.Topic, Partition: *d.Partition}])
		}
	}
	if s.here.GroupsErr != nil && len(p.result.SkippedGroups) > 0 && len(topics) > 0 {
		w.add(topics[0], "the group offsets here cannot be read: %v", s.here.GroupsErr)
	}
	return s
}

// deletedAtSource reports whether the source has told every leader that it has no such topic.
func (p *pass) deletedAtSource(t *copied) bool {
	if p.metadata == nil || !t.follows() {
		return false
	}
	_, exists := p.metadata.Topics[t.name]
	for i := range int32(t.partitions()) {
		s, known := p.status(t, i)
		exists = exists || !known || !s.Absent
	}
	return !exists
}

// prove syncs once more, and notes what could be missing from the topics that among selects. It
// returns the source's groups.
func (p *pass) prove(among func([]*copied) []*copied, command mirrors.Command, w waiting) (groups []SourceGroup, _ error) {
	err := p.connect(false)
	if err == nil {
		p.readEnds(among(p.in(mirrors.Following)))
		groups = p.sync(true)
		if err := p.readTopics(); err != nil {
			return nil, err
		}
	}
	p.fail("", err)
	// A finished mirror would never copy these.
	for _, c := range p.result.Conflicts {
		p.fail(c.Name, fmt.Errorf("it is not copied: %s; resolve that, or exclude it with 'mirror update'", c.Reason))
		if len(command.Topics) == 0 {
			p.stuck = append(p.stuck, p.failures[len(p.failures)-1].String())
		}
	}
	p.result.Conflicts = nil
	for _, name := range p.deleting {
		p.fail(name, errors.New("it is copied once its deletion here has ended"))
	}
	topics := among(p.in(mirrors.Following))
	if p.metadata != nil {
		p.readEnds(topics)
	}
	selected, quiet := setOf(namesOf(topics)), time.Duration(command.QuietMs)*time.Millisecond
	failures := slices.DeleteFunc(p.failures, func(f failure) bool { return len(command.Topics) > 0 && f.topic != "" && !selected[f.topic] })
	if p.failures = nil; len(topics) == 0 && len(failures) > 0 {
		return nil, refusal(kerr.InvalidRequest, "mirror %s has no topic to promote: %s", p.cfg.Name, failures[0])
	}
	for _, t := range topics {
		for _, f := range failures[:min(len(failures), 3)] {
			w.add(t, "%s", f)
		}
		if len(command.Topics) > 0 && p.deletedAtSource(t) {
			p.needsOperator(t, w, "the source has deleted it, so only a failover makes it writable")
		} else if p.metadata != nil {
			p.compareEnds(t, w)
		}
	}
	p.rewindOffsets(topics, w)
	for _, t := range topics {
		if t.EndsDrill() {
			w.add(t, "the group offsets of a drill have yet to be discarded")
		}
	}
	for _, g := range p.servedHere(groups) {
		used, committing := g.Subscribed, map[string]bool{}
		for _, o := range g.Offsets {
			if g.Subscribed == nil {
				used = append(used, o.Topic)
			}
			// A consumer that assigns its own partitions is no member.
			known := p.offsets[groupPartition{g.Group, o.Topic, o.Partition, g.Share != nil}]
			if !g.HasMembers && selected[o.Topic] && !committing[o.Topic] && known != nil && p.Now().Sub(known.changedAt) < quiet {
				committing[o.Topic] = true
				w.add(p.topic(o.Topic), "group %q has committed at the source within %s", g.Group, quiet)
			}
		}
		for _, name := range slices.Compact(slices.Sorted(slices.Values(used))) {
			if g.HasMembers && selected[name] {
				w.add(p.topic(name), "group %q has members at the source; a stopped member counts until its session timeout", g.Group)
			}
		}
	}
	if len(w) > 0 || p.dry { // the quiet time would hide the other reasons
		return groups, nil
	}
	for _, t := range topics {
		if still := p.askedAt.Sub(p.quiet[t.ID].since); still < quiet {
			w.add(t, "the source's end offsets have been unchanged for %s of %s", max(still, 0).Round(100*time.Millisecond), quiet)
		}
	}
	return groups, nil
}

// readEnds updates p.quiet.
func (p *pass) readEnds(topics []*copied) {
	counts := map[string]int{}
	for _, t := range topics {
		if s, same := p.atSource(t); same {
			counts[t.name] = s.Partitions
		}
	}
	var ends map[string][]int64
	if len(counts) > 0 {
		var err error
		if ends, err = p.source.Ends(counts); err != nil {
			p.fail("", fmt.Errorf("cannot read the source's end offsets: %w", err))
		}
	}
	for _, t := range topics {
		if q, seen := p.quiet[t.ID]; !seen || !slices.Equal(q.ends, ends[t.name]) {
			p.quiet[t.ID] = quietEnd{ends[t.name], p.Now()}
		}
	}
}

// notAtSource notes why a topic that the source does not list is not promoted.
func (p *pass) notAtSource(t *copied, w waiting) {
	switch s, _ := p.status(t, 0); {
	case p.deletedAtSource(t):
	case s.Stop != nil && !s.Absent:
		p.stopped(t, s, w)
	case strings.Contains(s.Error, kerr.TopicAuthorizationFailed.Message):
		p.needsOperator(t, w, "the source's account may no longer describe it; grant that, or fail over")
	default:
		w.add(t, "the source does not list this topic; unless it confirms the deletion, only a failover makes it writable")
	}
}

// compareEnds notes where the copy of a topic may differ from the source's.
func (p *pass) compareEnds(t *copied, w waiting) {
	q := p.quiet[t.ID]
	if s, same := p.atSource(t); !same {
		p.notAtSource(t, w)
		return
	} else if s.Partitions < t.partitions() {
		p.needsOperator(t, w, "it has %d partitions here and %d at the source, so only a failover makes it writable", t.partitions(), s.Partitions)
		return
	}
	for _, group := range p.truncationAwaits[t.ID] {
		w.add(t, "%s", membersHere(group))
	}
	if len(q.ends) != t.partitions() {
		w.add(t, "it has %d partitions, and the source has told the end offsets of %d", t.partitions(), len(q.ends))
		return
	}
	for i, end := range q.ends {
		switch s, known := p.status(t, int32(i)); {
		case !known:
			w.add(t, "no leader has reported partition %d", i)
		case s.Stop != nil:
			p.stopped(t, s, w)
		case s.Error != "":
			w.add(t, "partition %d: %s", i, s.Error)
		case end < 0:
			w.add(t, "the source has not told the end offset of partition %d", i)
		case s.HighWatermark != end || s.End != end:
			w.add(t, "partition %d is replicated up to offset %d, and the source ends at %d", i, s.HighWatermark, end)
		case s.OpenTransactions > 0 && p.mirror.Source.Backup == nil: // those of a restore point never end
			w.add(t, "partition %d has %d open transactions", i, s.OpenTransactions)
		case s.SourceEnd != end, !p.dry && p.askedAt.Add(-time.Duration(s.BehindMs)*time.Millisecond).Before(q.since):
			// Equal offsets alone could be those of other records, after an unclean election.
			w.add(t, "partition %d has yet to be confirmed by a fetch", i)
		}
	}
}
