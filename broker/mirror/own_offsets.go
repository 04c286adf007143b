package mirror

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/mirrorstate"
)

// A group may run at both sites. Once a client has committed an offset of a copy here, the mirror leaves
// that group's offsets of the copy alone until they are deleted. An offset does not name its author, so the
// coordinator remembers what it has committed, and stores in the mirror's znode which groups had another.

const (
	// lateCommits is how long a commit of the previous controller, or of a drill, may still arrive.
	lateCommits = 15 * time.Second
	// rememberedCommits covers a commit that arrives late, and a report from a replaced group coordinator.
	rememberedCommits = 16
	maxOwnOffsets     = 20_000 // so that they fit in the znode
)

// groupTopic names a group's offsets of one topic.
type groupTopic struct{ group, topic string }

// watchedOffsets is what is known of the offsets of one copy.
type watchedOffsets struct {
	// complete means that all groups have been seen, so that any other is new.
	complete bool
	// afterDrill is when no commit of a drill's clients can be under way any more.
	afterDrill time.Time
	offsets    map[groupPartition]*watchedOffset
}

// watchedOffset has the recent values of one offset that no client has committed since the copy began.
type watchedOffset struct {
	values []int64
	// inherited is set while the offset may belong to consumers from before a failback.
	inherited bool
	// current is set once it has had the source's offset. An earlier controller's commit then has no effect.
	current bool
}

func (o *watchedOffset) add(offset int64) {
	if !slices.Contains(o.values, offset) {
		o.values = append(o.values[max(0, len(o.values)+1-rememberedCommits):], offset)
	}
}

// authorFacts is what is known of an offset that a group has here.
type authorFacts struct {
	here    mirrorstate.Offset
	watched *watchedOffset // nil if it is seen for the first time
	// isNew means that the group is known to have had no offset before.
	isNew bool
	// comparable is false while a commit of an earlier controller, or of a drill, may arrive.
	comparable bool
	// hadClients means that offsets may be left from a drill, or from before a failback.
	hadClients bool
}

// committedByClient reports whether a client has certainly committed an offset since the copy began.
func committedByClient(f authorFacts) bool {
	switch {
	case f.here.HasEpoch && !f.hadClients:
		return true
	case !f.comparable:
		return false
	case f.watched == nil:
		return f.isNew
	}
	return !f.watched.inherited && !slices.Contains(f.watched.values, f.here.Offset)
}

func ownDigest(t *topicCopy, group string) string { return mirrorstate.Digest(t.ID + group) }

// isOwn reports whether a client has committed one of a group's offsets of the key's topic here.
func (p *pass) isOwn(key groupPartition) bool {
	t := p.topic(key.topic)
	if t == nil || len(p.mirror.OwnOffsets) == 0 {
		return false
	}
	_, found := slices.BinarySearch(p.mirror.OwnOffsets, ownDigest(t, key.group))
	return found
}

// ownOffsets returns those among p.localOffsets for which isOwn holds.
func (p *pass) ownOffsets() map[groupTopic]bool {
	own := map[groupTopic]bool{}
	for _, key := range filter(sortedGroupPartitions(p.localOffsets), p.isOwn) {
		own[groupTopic{key.group, key.topic}] = true
	}
	return own
}

// watchedOf returns what is known of a copy's offsets, which is nothing at first.
func (p *pass) watchedOf(t *topicCopy) *watchedOffsets {
	if p.watched[t.ID] == nil {
		p.watched[t.ID] = &watchedOffsets{offsets: map[groupPartition]*watchedOffset{}}
	}
	return p.watched[t.ID]
}

// watch returns what is known of one offset, and begins to watch it if necessary.
func (w *watchedOffsets) watch(key groupPartition) *watchedOffset {
	if w.offsets[key] == nil {
		w.offsets[key] = &watchedOffset{}
	}
	return w.offsets[key]
}

// findOwnOffsets updates the mirror's OwnOffsets from p.localOffsets, which must be those of these topics.
// It adds the groups whose clients have committed, and removes those that have no offset any more.
func (p *pass) findOwnOffsets(topics []*topicCopy) error {
	if p.restoresBackup() {
		return nil
	}
	isIncomplete := func(t *topicCopy) bool { return !p.watchedOf(t).complete }
	allSeen := (len(p.mirror.OwnOffsets) > 0 || slices.ContainsFunc(topics, isIncomplete)) && p.checkAllGroupsSeen() == nil
	var own []string
	for _, key := range sortedGroupPartitions(p.localOffsets) {
		if t := p.topic(key.topic); t != nil && p.localOffsets[key].Offset >= 0 && p.judgeAuthor(t, key) {
			own = append(own, ownDigest(t, key.group))
		}
	}
	for _, t := range topics {
		w := p.watchedOf(t)
		aligned := t.FailbackEpoch == 0 || len(p.ends[t.ID]) > 0 && !slices.Contains(p.ends[t.ID], -1)
		w.complete = w.complete || allSeen && aligned
		if allSeen {
			maps.DeleteFunc(w.offsets, func(key groupPartition, _ *watchedOffset) bool {
				_, exists := p.localOffsets[key]
				return !exists && p.sourceOffsets[key] == nil
			})
		}
	}
	ids := map[string]bool{}
	for _, t := range p.topics {
		ids[t.ID] = true
	}
	maps.DeleteFunc(p.watched, func(id string, _ *watchedOffsets) bool { return !ids[id] })
	if !allSeen || len(topics) < len(filter(p.topics, (*topicCopy).isUnpromoted)) {
		own = append(own, p.mirror.OwnOffsets...) // a group that was not seen may still have offsets
	}
	slices.Sort(own)
	own = slices.Compact(own)
	if len(own) > maxOwnOffsets {
		return fmt.Errorf("clients have committed offsets of more than %d pairs of a group and a copy here; delete the unused groups", maxOwnOffsets)
	} else if slices.Equal(own, p.mirror.OwnOffsets) {
		return nil
	}
	p.mirror.OwnOffsets = own
	return p.saveMirror()
}

// judgeAuthor reports whether an offset here belongs to a client. Otherwise it remembers the value.
func (p *pass) judgeAuthor(t *topicCopy, key groupPartition) bool {
	if p.isOwn(key) {
		return true
	}
	w, here := p.watchedOf(t), p.localOffsets[key]
	source := p.sourceOffsets[key]
	isSources := source != nil && source.offset == here.Offset
	isCurrent := w.offsets[key] != nil && w.offsets[key].current
	mayBeLate := p.Now().Before(p.watchFrom) && !isCurrent && (source != nil || !p.groupsListed)
	facts := authorFacts{
		here: here, watched: w.offsets[key], isNew: w.complete,
		comparable: !mayBeLate && !p.Now().Before(w.afterDrill) && !t.EndsDrill(),
		hadClients: t.FailbackEpoch > 0 || t.Discarded.To > 0,
	}
	if p.filter.Group(key.group) && committedByClient(facts) {
		return true
	}
	o := w.watch(key)
	o.inherited = (o.inherited || facts.watched == nil && t.FailbackEpoch > 0) && !isSources
	o.current = o.current || isSources
	o.add(here.Offset)
	return false
}

// noteOwnGroup lists a group of the source once in the pass's result, as one that is not synced.
func (p *pass) noteOwnGroup(key groupPartition) {
	listed := p.result.OwnGroups
	if n := len(listed); n == mirrorstate.MaxListed || n > 0 && listed[n-1].Name == key.group {
		return
	}
	p.result.OwnGroups = append(listed, mirrorstate.Skipped{Name: key.group,
		Reason: "deleting the group here resumes the sync, which has stopped since a client has committed offsets here for " + mirrorstate.NamedTopic(key.topic)})
}
