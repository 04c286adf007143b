package recovery

import (
	"maps"
	"slices"

	"barnabas/config/textfile"
	"barnabas/internal/protocol/mirrorstate"
)

// noteMirrors names the copies whose mirror ZooKeeper has lost. Its definition has secrets, so no log
// directory has it.
func (p *planner) noteMirrors() {
	ended := map[string]bool{}
	// A broker that stopped before a promotion still lists its topics.
	known := slices.Concat(p.tree[mirrorstate.TopicsRoot].Children, p.tree[mirrorstate.PromotedRoot].Children)
	for _, r := range p.reports {
		for _, l := range r.Replicas {
			if l.Mirrored {
				ended[l.Topic] = true
			}
		}
	}
	for _, name := range known {
		delete(ended, name)
	}
	if p.EndedCopies = append([]string{}, slices.Sorted(maps.Keys(ended))...); len(ended) > 0 {
		p.note("ZooKeeper has lost the mirrors of these topics, so they stop following their source and accept writes: %s. "+
			"To mirror them again, delete them and run 'barnabas mirror create'. A backup of ZooKeeper that has the mirrors avoids this.",
			textfile.List(p.EndedCopies, ", "))
	} else if !p.exists(mirrorstate.TopicsRoot) && slices.ContainsFunc(p.Topics, func(t Topic) bool { return t.InZooKeeper == Missing }) {
		p.note("No log directory lists a mirrored topic, but those of Barnabas 1.1.0 never do. If this cluster had mirrors, they end here.")
	}
}
