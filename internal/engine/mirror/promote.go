package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// quietEnd is a topic's high watermarks at the source, and since when they have been seen.
type quietEnd struct {
	ends  []int64
	since time.Time
}

// waiting has the reasons why topics are not promoted.
type waiting map[string][]string

func (w waiting) add(t *copied, format string, args ...any) {
	if len(w[t.name]) < 10 {
		w[t.name] = append(w[t.name], fmt.Sprintf(format, args...))
	}
}

// promote is one attempt of Promote or Failover.
func (p *pass) promote(command mirrors.Command, r *mirrors.Result) error {
	named, planned := setOf(command.Topics), command.Verb == mirrors.Promote
	among := func(topics []*copied) []*copied {
		return slices.DeleteFunc(slices.Clone(topics), func(t *copied) bool { return len(named) > 0 && !named[t.name] })
	}
	w := waiting{}
	switch following := among(p.in(mirrors.Following)); {
	case planned && (len(following) > 0 || len(named) == 0 && !p.mirror.Finished):
		if p.mirror.Paused {
			return refusal(kerr.InvalidRequest, "mirror %s is paused; resume it, or fail over", p.cfg.Name)
		}
		if err := p.prove(among, command, w); err != nil {
			return err
		}
	case len(following) > 0:
		if p.last != nil && len(named) == 0 {
			p.result.Conflicts = p.last.Conflicts
		}
		p.ask(following)
		p.lowerOffsetsToEnds(following)
		p.syncOffsets(following)
	}
	for _, f := range listed(p.failures) {
		r.Warnings = append(r.Warnings, f.String())
	}
	for _, g := range listed(p.result.SkippedGroups) {
		r.Warnings = append(r.Warnings, fmt.Sprintf("group %q keeps its own offsets: %s", g.Name, g.Reason))
	}
	for _, c := range listed(p.result.Conflicts) {
		r.Warnings = append(r.Warnings, fmt.Sprintf("topic %s is not copied: %s", c.Name, c.Reason))
	}
	p.failures = nil
	if len(w) == 0 {
		if err := p.startPromotions(among(p.in(mirrors.Following)), planned, len(named) == 0); err != nil {
			return err
		}
	}
	p.endPromotions()
	r.Done = len(w) == 0
	for _, t := range among(p.topics) {
		if t.err != nil {
			w.add(t, "%v", t.err)
		} else if t.State == mirrors.Promoting {
			p.unreplicated(t, w)
		}
		row := p.row(t)
		if row.Waiting = w[t.name]; t.State == mirrors.Following && row.Report == nil && len(row.Waiting) == 0 && !p.dry {
			row.Waiting = []string{"it is ready, and waits for the other topics"}
		}
		r.Topics, r.Done = append(r.Topics, row), r.Done && t.State == mirrors.Promoted
	}
	return p.firstFailure()
}

// prove syncs once more, and notes what could be missing from the topics that among selects.
func (p *pass) prove(among func([]*copied) []*copied, command mirrors.Command, w waiting) error {
	var groups []SourceGroup
	err := p.connect(false)
	if err == nil {
		p.readEnds(among(p.in(mirrors.Following)))
		groups = p.sync(true)
		if err := p.readTopics(); err != nil {
			return err
		}
	}
	p.fail("", err)
	// A finished mirror would never copy these.
	for _, c := range p.result.Conflicts {
		p.fail(c.Name, fmt.Errorf("it is not copied: %s; resolve that, or exclude it with 'mirror update'", c.Reason))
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
		return refusal(kerr.InvalidRequest, "mirror %s has no topic to promote: %s", p.cfg.Name, failures[0])
	}
	for _, t := range topics {
		for _, f := range failures[:min(len(failures), 3)] {
			w.add(t, "%s", f)
		}
		if p.metadata != nil {
			p.compare(t, quiet, w)
		}
	}
	for _, g := range groups {
		used, committing := g.Subscribed, map[string]bool{}
		for _, o := range g.Offsets {
			if g.Subscribed == nil {
				used = append(used, o.Topic)
			}
			// A consumer that assigns its own partitions is no member.
			known := p.offsets[groupPartition{g.Group, o.Topic, o.Partition}]
			if !g.HasMembers && selected[o.Topic] && !committing[o.Topic] && known != nil && p.Now().Sub(known.changedAt) < quiet {
				committing[o.Topic] = true
				w.add(p.topic(o.Topic), "group %q has committed at the source within %s", g.Group, quiet)
			}
		}
		for _, name := range slices.Compact(slices.Sorted(slices.Values(used))) {
			if g.HasMembers && selected[name] {
				w.add(p.topic(name), "group %q has members at the source", g.Group)
			}
		}
	}
	return nil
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

// compare notes where the copy of a topic may differ from the source's.
func (p *pass) compare(t *copied, quiet time.Duration, w waiting) {
	q := p.quiet[t.ID]
	if _, same := p.atSource(t); !same {
		w.add(t, "the source no longer has this topic, so only a failover makes it writable")
		return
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
			w.add(t, "partition %d has stopped (%s)", i, s.Stop.Cause)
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
	if still := p.askedAt.Sub(q.since); still < quiet && !p.dry {
		w.add(t, "the source's end offsets have been unchanged for %s of %s", max(still, 0).Round(100*time.Millisecond), quiet)
	}
}

// startPromotions writes the state from which leaders accept writes. all ends the whole mirror.
func (p *pass) startPromotions(topics []*copied, planned, all bool) error {
	epochs, err := highestEpochs(p, topics)
	if err != nil {
		return err
	}
	if all && !p.mirror.Finished || !all && len(topics) > 0 {
		if p.mirror.Finished = p.mirror.Finished || all; !p.mirror.Finished {
			for _, t := range topics {
				p.mirror.Promoted = append(p.mirror.Promoted, mirrors.Digest(t.name))
			}
			p.mirror.Promoted = slices.Compact(slices.Sorted(slices.Values(p.mirror.Promoted)))
		}
		if err := p.save(); err != nil {
			return err
		}
	}
	if p.dry || len(topics) == 0 {
		return nil
	}
	var changes []change
	for _, t := range topics {
		highest, what := max(epochs[t.name], t.MinEpoch), "failing over"
		if s, same := p.atSource(t); same && s.Epoch <= maxSourceEpoch {
			highest = max(highest, s.Epoch)
		}
		t.Report = &mirrors.Report{Time: p.Now().UnixMilli(), Planned: planned, SourceEnds: p.ends[t.ID]}
		if planned {
			what = "promoting"
		}
		for i := range int32(t.partitions()) {
			if s, _ := p.status(t, i); s.MissedTombstones && !slices.Contains(t.MissedTombstones, i) {
				t.MissedTombstones = append(t.MissedTombstones, i)
			}
		}
		t.State, t.MinEpoch, t.Realignments = mirrors.Promoting, highest+mirrors.PromotionMargin, nil
		changes = append(changes, rewrite(t, "%s; it accepts writes from leader epoch %d on", what, t.MinEpoch))
	}
	p.write(changes)
	return p.readTopics()
}

// unreplicated notes the partitions whose promotion has not ended.
func (p *pass) unreplicated(t *copied, w waiting) {
	for i := range int32(t.partitions()) {
		if s, known := p.status(t, i); known && s.Error != "" && s.Promotion == nil {
			w.add(t, "partition %d: %s", i, s.Error)
		} else if !known || s.Promotion == nil {
			w.add(t, "partition %d has no leader that accepts writes yet", i)
		} else if !s.Promotion.Replicated {
			w.add(t, "partition %d accepts writes, and waits for its ISR, which needs min.insync.replicas members", i)
		}
	}
}

// endPromotions moves the znodes of the topics whose leaders have all replicated the promotion.
func (p *pass) endPromotions() {
	topics := p.in(mirrors.Promoting)
	if len(topics) == 0 {
		return
	}
	p.ask(nil)
	w := waiting{}
	topics = slices.DeleteFunc(topics, func(t *copied) bool {
		p.unreplicated(t, w)
		return len(w[t.name]) > 0
	})
	if len(topics) == 0 || p.dry {
		return
	}
	planned := slices.DeleteFunc(slices.Clone(topics), func(t *copied) bool { return t.Report == nil || !t.Report.Planned })
	if failures := p.failures; len(planned) > 0 && p.connect(false) == nil {
		p.readEnds(planned)
		p.failures = failures // the source may have been stopped by now
	}
	earlier, err := readEach(p, topics, func(t *copied) string { return mirrors.PromotedPath(t.name) })
	if err != nil {
		p.fail("", err)
		return
	}
	var changes []change
	for i, t := range topics {
		done := t.Topic
		done.State, done.Report = mirrors.Promoted, p.report(t)
		what := fmt.Sprintf("promoted; %d transactions were aborted", len(done.Report.Aborted)+done.Report.MoreAborted)
		if unknown := done.Report.AbortedUnknown; len(unknown) > 0 {
			what += fmt.Sprintf(", and an unknown number in partitions %v", unknown)
		}
		changes = append(changes, change{t.name, []zkstate.Op{zkstate.Delete(t.path, t.version), put(mirrors.PromotedPath(t.name), done.Encode(), earlier[i])}, what})
	}
	p.write(changes)
	p.fail("", p.readTopics())
}

func (p *pass) report(t *copied) *mirrors.Report {
	r := *cmp.Or(t.Report, &mirrors.Report{})
	r.SourceEnds = slices.Concat(r.SourceEnds, slices.Repeat([]int64{-1}, t.partitions()))[:t.partitions()]
	for i := range int32(t.partitions()) {
		s, _ := p.status(t, i)
		r.Offsets = append(r.Offsets, s.Promotion.Offset)
		for _, txn := range s.Promotion.Aborted {
			r.Aborted = append(r.Aborted, mirrors.PartitionTxn{Partition: i, AbortedTxn: txn})
		}
		if s.Promotion.AbortedUnknown && !r.Planned { // Promote has waited for all transactions to end
			r.AbortedUnknown = append(r.AbortedUnknown, i)
		}
		if ends := p.quiet[t.ID].ends; int(i) < len(ends) {
			r.SourceEnds[i] = max(r.SourceEnds[i], ends[i])
		}
		if r.SourceEnds[i] >= 0 { // the copy may have grown since the last report
			r.SourceEnds[i] = max(r.SourceEnds[i], s.Promotion.Offset)
		}
	}
	r.Aborted, r.MoreAborted = listed(r.Aborted), max(0, len(r.Aborted)-mirrors.MaxListed)
	return &r
}
