package mirror

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// waiting has the reasons why topics are not promoted.
type waiting map[string][]string

func (w waiting) add(t *copied, format string, args ...any) {
	if reason := fmt.Sprintf(format, args...); len(w[t.name]) < 10 && !slices.Contains(w[t.name], reason) {
		w[t.name] = append(w[t.name], reason)
	}
}

// needsOperator notes a reason for waiting that does not end by itself.
func (p *pass) needsOperator(t *copied, w waiting, format string, args ...any) {
	w.add(t, format, args...)
	p.stuck = append(p.stuck, "topic "+t.name+": "+fmt.Sprintf(format, args...))
}

func (p *pass) stopped(t *copied, s mirrors.PartitionStatus, w waiting) {
	if s.Resolving || isFailbackTruncation(&t.Topic, s.Stop) {
		w.add(t, "partition %d has yet to go on: %s%s", s.Partition, s.Stop.Explanation(), p.lastSyncError())
	} else {
		p.needsOperator(t, w, "partition %d has stopped (%s): %s; 'barnabas doctor' says what to do", s.Partition, s.Stop.Cause, s.Stop.Explanation())
	}
}

// promote is one attempt of Promote or Failover.
func (p *pass) promote(command mirrors.Command, r *mirrors.Result) error {
	named, planned := setOf(command.Topics), command.Verb == mirrors.Promote
	among := func(topics []*copied) []*copied {
		return slices.DeleteFunc(slices.Clone(topics), func(t *copied) bool { return len(named) > 0 && !named[t.name] })
	}
	if drills := p.where(command, (*copied).InDrill); len(drills) > 0 {
		return refusal(kerr.InvalidRequest, "topic %s has the writes of a drill; first run 'barnabas mirror drill end %s', which works without the source",
			drills[0].name, p.cfg.Name)
	}
	w, compared := waiting{}, &sides{}
	switch following := among(p.in(mirrors.Following)); {
	case planned && (len(following) > 0 || len(named) == 0 && !p.mirror.Finished):
		if p.mirror.Paused {
			return refusal(kerr.InvalidRequest, "mirror %s is paused; resume it, or fail over", p.cfg.Name)
		}
		groups, err := p.prove(among, command, w)
		if err != nil {
			return err
		}
		if len(w) == 0 && p.metadata != nil && p.mirror.Source.Backup == nil {
			compared = p.awaitGroups(among(p.in(mirrors.Following)), groups, w)
			if p.dry && len(w) == 0 {
				r.Differences = listed(compared.compare(false))
			}
		}
	case len(following) > 0:
		if p.last != nil && len(named) == 0 {
			p.result.Conflicts = p.last.Conflicts
		}
		p.ask(following)
		p.lowerOffsetsToEnds(following)
		p.syncOffsets(following)
		p.rewindOffsets(following, w)
		compared.here = p.localSide(following)
		if p.dry {
			r.Differences = p.lastKnownMissing(following)
		}
	}
	r.Warnings, r.Stuck = p.fenceWarnings(), listed(p.stuck)
	p.warnOfShareGroups(p.groups, setOf(namesOf(among(p.in(mirrors.Following)))), r)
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
		topics := among(p.in(mirrors.Following))
		if err := p.startPromotions(topics, planned, len(named) == 0); err != nil {
			return err
		}
		if !planned && !p.dry && len(topics) > 0 {
			p.askAfterFailover(topics, compared)
		}
		for _, t := range topics {
			if !p.dry {
				p.compared[t.ID] = compared
			}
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
		if t.Report != nil && t.Report.SourceDeleted || planned && p.deletedAtSource(t) {
			r.Warnings = append(r.Warnings, fmt.Sprintf("topic %s was deleted at the source, so its copy is taken as it is", t.name))
		}
		row := p.row(t)
		if row.Waiting = w[t.name]; t.State == mirrors.Following && row.Report == nil && len(row.Waiting) == 0 && !p.dry {
			row.Waiting = []string{mirrors.WaitsForOthers}
		}
		r.Topics, r.Done = append(r.Topics, row), r.Done && t.State == mirrors.Promoted
	}
	return p.firstFailure()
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
			what, t.Report.SourceDeleted = "promoting", p.deletedAtSource(t)
		}
		for i := range int32(t.partitions()) {
			if s, _ := p.status(t, i); s.MissedTombstones && !slices.Contains(t.MissedTombstones, i) {
				t.MissedTombstones = append(t.MissedTombstones, i)
			}
		}
		t.State, t.MinEpoch, t.Realignments, t.Drill = mirrors.Promoting, highest+mirrors.PromotionMargin, nil, nil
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
	for _, t := range topics {
		t.Report = p.report(t)
	}
	if p.mirror.Source.Backup == nil { // the command of a restore compares
		p.addDifferences(topics)
	}
	var changes []change
	for i, t := range topics {
		done := t.Topic
		done.State = mirrors.Promoted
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
