package mirror

import (
	"cmp"
	"time"

	"barnabas/zkstate"
)

// replaceRecreated deletes the copies whose name has belonged to another topic at the source for
// ReplaceAfter, so that a later sync copies that topic. They can be undeleted for
// mirrorstate.ReplacedRetention. It returns the topics that it has not tried to delete.
func (p *pass) replaceRecreated(following []*topicCopy) (others []*topicCopy) {
	since := map[string]time.Time{}
	var changes []change
	for _, t := range following {
		if !p.isReplaceable(t) {
			others = append(others, t)
			continue
		}
		since[t.ID] = cmp.Or(p.recreated[t.ID], p.Now())
		// One response may come from a broker with stale metadata, and name an earlier topic.
		if p.Now().Sub(since[t.ID]) < p.cfg.ReplaceAfter {
			others = append(others, t)
			continue
		}
		t.Replaced = true
		c := rewrite(t, "the source has deleted it and created another, which is copied next; 'barnabas topic deleted' lists the old copy")
		c.ops = append(c.ops,
			zkstate.Check(zkstate.TopicPath(t.name), t.assignmentVersion),
			zkstate.Create(zkstate.DeleteTopicPath(t.name), nil))
		changes = append(changes, c)
		p.deleting = append(p.deleting, t.name)
	}
	p.recreated = since
	p.write(changes)
	return others
}

// isReplaceable reports whether this pass finds that a copy may be deleted, because the source has
// recreated its topic.
func (p *pass) isReplaceable(t *topicCopy) bool {
	switch {
	case p.cfg.ReplaceAfter == 0:
		return false // this cluster would not keep the old copy for an undelete
	case p.metadata == nil:
		return false // the source has not responded
	case p.mirror.Finished, !p.filter.Topic(t.name):
		return false // the mirror would not copy the new topic
	}
	return mayReplace(&t.Topic, p.metadata.Topics[t.name], p.reports(t), t.partitions())
}
