package mirror

// A drill is a failover that stays in the state Promoting, and so can be undone. Neither its start
// nor its end needs the source.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/group"
	"barnabas/internal/mirrors"
)

// where returns the usable topics that a command names, or all, as far as they pass a test.
func (p *pass) where(command mirrors.Command, test func(*copied) bool) []*copied {
	named := setOf(command.Topics)
	return slices.DeleteFunc(slices.Clone(p.topics), func(t *copied) bool { return len(named) > 0 && !named[t.name] || t.err != nil || !test(t) })
}

func (t *copied) follows() bool { return t.State == mirrors.Following }

func (t *copied) isUnpromoted() bool { return t.follows() || t.InDrill() }

// drill is one attempt of StartDrill or EndDrill.
func (p *pass) drill(command mirrors.Command, r *mirrors.Result) error {
	switch n := len(p.where(command, (*copied).isUnpromoted)); {
	case p.mirror.Source.Backup != nil:
		return refusal(kerr.InvalidRequest, "mirror %s restores a backup, and has no drills", p.cfg.Name)
	case len(p.topics) == 0:
		return refusal(kerr.InvalidRequest, "mirror %s has no topics yet", p.cfg.Name)
	case n == 0 || n < len(setOf(command.Topics)):
		return refusal(kerr.InvalidRequest, "topics of mirror %s were promoted or failed over, which a drill cannot undo", p.cfg.Name)
	}
	w, step := waiting{}, p.endDrills
	if command.Verb == mirrors.StartDrill {
		step = p.startDrills
	}
	if err := step(command, w); err != nil {
		return err
	}
	if command.Verb == mirrors.StartDrill {
		topics := p.where(command, (*copied).isUnpromoted)
		p.warnOfShareGroups(p.groups, setOf(namesOf(topics)), r)
		r.Missing = p.findMissing(topics, p.groups, false)
	}
	r.Done = len(w) == 0 && !p.dry
	for _, t := range p.where(command, (*copied).isUnpromoted) {
		row := p.row(t)
		row.Waiting = w[t.name]
		r.Topics = append(r.Topics, row)
	}
	return p.firstFailure()
}

func (p *pass) startDrills(command mirrors.Command, w waiting) error {
	if topics := p.where(command, (*copied).follows); len(topics) > 0 {
		if p.ask(topics); len(p.withoutDrills) > 0 {
			return refusal(kerr.InvalidRequest, "brokers %v would keep the records of a drill; they need Barnabas 1.2.0 or later", p.withoutDrills)
		}
		p.lowerOffsetsToEnds(topics)
		p.syncOffsets(topics)
		p.rewindOffsets(topics, w)
		if err := cmp.Or(p.firstFailure(), p.partial, p.checkAllGroupsSeen()); err != nil {
			w.add(topics[0], "the group offsets cannot be saved: %v", err)
		}
		if p.failures = nil; len(w) > 0 || p.dry {
			return nil
		}
		if err := p.writeDrills(topics); err != nil {
			return err
		}
	}
	p.ask(nil)
	for _, t := range p.where(command, (*copied).InDrill) {
		p.unreplicated(t, w)
	}
	return nil
}

// maxDrillBytes is below ZooKeeper's default limit for a request.
const maxDrillBytes = 900 << 10

// writeDrills saves the groups' offsets and the configs, and lets the leaders accept writes.
func (p *pass) writeDrills(topics []*copied) error {
	epochs, err := highestEpochs(p, topics)
	if err != nil {
		return err
	}
	stored, err := readEach(p, topics, configPath)
	if err != nil {
		return err
	}
	for i, t := range topics {
		t.State, t.MinEpoch = mirrors.Promoting, max(epochs[t.name], t.MinEpoch)+mirrors.PromotionMargin
		t.Drill = &mirrors.Drill{Offsets: map[string][]mirrors.SavedOffset{}, Configs: recordOverrides(stored[i])}
		t.Report = &mirrors.Report{Time: p.Now().UnixMilli(), SourceEnds: p.ends[t.ID]}
	}
	for _, key := range slices.SortedFunc(maps.Keys(p.local), groupPartition.compare) {
		o, saved := p.local[key], p.topic(key.topic).Drill.Offsets
		saved[key.group] = append(saved[key.group], mirrors.SavedOffset{Partition: key.partition, Offset: o.Offset, Metadata: o.Metadata, Share: key.share})
	}
	var changes []change
	for _, t := range topics {
		if t.MinEpoch > maxSourceEpoch {
			return refusal(kerr.InvalidRequest, "the leader epochs of topic %s are too high for another drill", t.name)
		} else if len(t.Encode()) > maxDrillBytes {
			return refusal(kerr.InvalidRequest, "topic %s has more group offsets than a drill can save in a znode", t.name)
		}
		changes = append(changes, rewrite(t, "a drill begins; it accepts writes from leader epoch %d on", t.MinEpoch))
	}
	p.write(changes)
	return p.readTopics()
}

func (p *pass) endDrills(command mirrors.Command, w waiting) error {
	running := p.where(command, (*copied).InDrill)
	epochs, err := highestEpochs(p, running)
	if err != nil {
		return err
	}
	stored, err := readEach(p, running, configPath)
	if err != nil {
		return err
	}
	var changes []change
	for i, t := range running {
		// The margin covers the elections until the controller has read the znode.
		t.Discarded = mirrors.Epochs{From: cmp.Or(t.Discarded.From, t.MinEpoch), To: max(epochs[t.name], t.MinEpoch) + mirrors.EpochMargin}
		t.State, t.MinEpoch, t.Report = mirrors.Following, t.Discarded.To, nil
		c := rewrite(t, "the drill ends; its records are discarded")
		c.ops = append(c.ops, restoreOps(t, stored[i])...)
		changes = append(changes, c)
	}
	p.write(changes)
	if err := p.readTopics(); err != nil {
		return err
	}
	p.ask(p.where(command, (*copied).EndsDrill))
	return p.finishDrills(p.where(command, (*copied).EndsDrill), w)
}

// finishDrills forgets the ended drills of which nothing is left. p.ask must have read the offsets.
func (p *pass) finishDrills(topics []*copied, w waiting) error {
	p.rewindOffsets(topics, w)
	var changes []change
	for _, t := range topics {
		if !t.EndsDrill() {
			continue
		}
		for i := range int32(t.partitions()) {
			if _, known := p.status(t, i); !known {
				w.add(t, "partition %d has no leader that has discarded the drill's records yet", i)
			}
		}
		if len(w[t.name]) == 0 {
			t.Drill = nil
			changes = append(changes, rewrite(t, "the group offsets of the drill are discarded"))
		}
	}
	if len(changes) == 0 {
		return nil
	}
	p.write(changes)
	return p.readTopics()
}

// rewindOffsets replaces the offsets of ended drills by the source's, or else by the saved ones. It
// removes those that have neither, and notes what it has to wait for.
func (p *pass) rewindOffsets(topics []*copied, w waiting) {
	topics = slices.DeleteFunc(slices.Clone(topics), func(t *copied) bool { return !t.EndsDrill() })
	if len(topics) == 0 {
		return
	}
	saved, wanted := p.offsetsBeforeDrill(topics), map[groupPartition]mirrors.Offset{}
	keys := slices.SortedFunc(maps.Keys(saved), groupPartition.compare)
	for _, key := range keys {
		to, t, o := saved[key], p.topic(key.topic), p.offsets[key]
		if s, known := p.status(t, key.partition); known && o != nil && o.topicID == t.ID && sharesOffsets(t, s) {
			to.Offset, to.Metadata, o.settled = o.target(group.NoOffset, s), o.metadata, false
		} else if known && len(t.Realignments) > 0 {
			to.Offset = min(to.Offset, s.End)
		}
		here := p.localOffset(key)
		if to.Expected = here.Offset; to.Offset != here.Offset || to.Metadata != here.Metadata || here.Delivered > 0 {
			wanted[key] = to
		}
	}
	results, err := p.commit(wanted)
	if err = cmp.Or(err, p.partial, p.checkAllGroupsSeen()); err != nil {
		for _, t := range topics {
			w.add(t, "the group offsets of the drill cannot be discarded: %v", err)
		}
	}
	for _, key := range keys {
		switch err := results[key]; {
		case err == nil, wanted[key].Expected == saved[key].Offset && p.local[key].Delivered == 0:
		case hasMembers(err):
			p.skipGroup(key.group)
			w.add(p.topic(key.topic), "%s", membersHere(key.group))
		default:
			w.add(p.topic(key.topic), "the offsets of group %q cannot be put back yet: %v", key.group, err)
		}
	}
}

// offsetsBeforeDrill has NoOffset for the offsets that are new since, here or at the source.
func (p *pass) offsetsBeforeDrill(topics []*copied) map[groupPartition]mirrors.Offset {
	saved, selected := map[groupPartition]mirrors.Offset{}, setOf(namesOf(topics))
	//purecore:anyorder it fills a map
	for key := range p.local {
		if selected[key.topic] {
			saved[key] = mirrors.Offset{Offset: group.NoOffset}
		}
	}
	//purecore:anyorder it fills a map
	for key := range p.offsets {
		if selected[key.topic] && p.filter.Group(key.group) {
			saved[key] = mirrors.Offset{Offset: group.NoOffset}
		}
	}
	for _, t := range topics {
		for _, name := range sortedKeys(t.Drill.Offsets) {
			for _, o := range t.Drill.Offsets[name] {
				saved[groupPartition{name, t.name, o.Partition, o.Share}] = mirrors.Offset{Offset: o.Offset, Metadata: o.Metadata}
			}
		}
	}
	maps.DeleteFunc(saved, func(key groupPartition, _ mirrors.Offset) bool { return key.share && p.withoutShares })
	return saved
}

// forgetDiscarded ends the discarding of leader epochs before the source's batches can have them.
func (p *pass) forgetDiscarded(t *copied) (what []string) {
	if s, same := p.atSource(t); same && t.Drill == nil && t.Discarded.To > 0 && s.Epoch > t.Discarded.From-mirrors.EpochMargin/2 {
		what, t.Discarded = []string{fmt.Sprintf("the source's leader epoch %d reaches those of earlier drills", s.Epoch)}, mirrors.Epochs{}
	}
	return what
}
