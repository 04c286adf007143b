package mirror

import (
	"cmp"
	"time"

	"barnabas/zkstate"
)

// replaceRecreated deletes the copies whose name belongs to another topic at the source, so that a later
// sync copies that one. They can be undeleted for mirrors.ReplacedRetention. It returns the other topics.
func (p *pass) replaceRecreated(following []*copied) (others []*copied) {
	since := map[string]time.Time{}
	var changes []change
	for _, t := range following {
		if p.isReplaceable(t) {
			since[t.ID] = cmp.Or(p.recreated[t.ID], p.Now())
		}
		// One response may come from a broker with stale metadata, and name an earlier topic.
		if at, found := since[t.ID]; !found || p.Now().Sub(at) < p.cfg.ReplaceAfter {
			others = append(others, t)
			continue
		}
		t.Replaced = true
		c := rewrite(t, "the source has deleted it and created another, which is copied next; 'barnabas topic deleted' lists the old copy")
		c.ops = append(c.ops, zkstate.Check(zkstate.TopicPath(t.name), t.assignmentVersion), zkstate.Create(zkstate.DeleteTopicPath(t.name), nil))
		changes, p.deleting = append(changes, c), append(p.deleting, t.name)
	}
	p.recreated = since
	p.write(changes)
	return others
}

// isReplaceable reports whether this cluster would keep the old copy, the mirror would copy the new
// topic, and mayReplace agrees.
func (p *pass) isReplaceable(t *copied) bool {
	if p.cfg.ReplaceAfter == 0 || p.metadata == nil || p.mirror.Finished || !p.filter.Topic(t.name) {
		return false
	}
	return mayReplace(&t.Topic, p.metadata.Topics[t.name], p.reports(t), t.partitions())
}
