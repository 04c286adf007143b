package consumergroup

import (
	"encoding/binary"
	"hash/fnv"
	"regexp"
	"slices"
	"unique"
)

// regexRefreshMs is how often a regex subscription is resolved again even if no topic has changed,
// so that ACL changes take effect.
const regexRefreshMs = 10 * 60 * 1000

type resolvedRegex struct {
	topics          []string
	changedMs       int64
	checkedMs       int64
	checkedMetadata Metadata
}

// compileRegex compiles an RE2 expression that has to match a whole topic name.
func compileRegex(expr string) (*regexp.Regexp, error) {
	re, err := regexp.Compile(expr)
	if err == nil {
		re.Longest()
	}
	return re, err
}

// resolveRegex matches a member's regular expression against the topics that the member is
// authorized to describe. It reports whether the set of matching topics changed.
func (g *Group) resolveRegex(nowMs int64, expr string, md Metadata, mayDescribe func(string) bool) bool {
	r := g.regexes[expr]
	if expr == "" || r != nil && r.checkedMetadata == md && nowMs-r.checkedMs < regexRefreshMs {
		return false
	}
	var topics []string
	if re, err := compileRegex(expr); err == nil {
		for name := range md.Names() {
			if at := re.FindStringIndex(name); at != nil && at[1]-at[0] == len(name) && mayDescribe(name) {
				topics = append(topics, name)
			}
		}
	}
	slices.Sort(topics)
	changed := r == nil || !slices.Equal(r.topics, topics)
	if changed {
		r = &resolvedRegex{topics: topics, changedMs: nowMs}
		g.regexes[expr] = r
		g.dirty[Key{regexRecord, expr}] = true
	}
	r.checkedMetadata, r.checkedMs = md, nowMs
	return changed
}

func (g *Group) dropUnusedRegex(expr string) {
	if expr != "" && !slices.ContainsFunc(g.order, func(m *member) bool { return m.Regex == expr }) {
		delete(g.regexes, expr)
		g.dirty[Key{regexRecord, expr}] = true
	}
}

// topicsOf returns the sorted topics that a member subscribes to, by name or by regular expression.
func (g *Group) topicsOf(m *member) []string {
	r := g.regexes[m.Regex]
	if r == nil {
		return m.Topics
	}
	all := slices.Concat(m.Topics, r.topics)
	slices.Sort(all)
	return slices.Compact(all)
}

// Subscribed returns the topics that at least one member subscribes to.
func (g *Group) Subscribed() map[string]bool {
	topics, seen := map[string]bool{}, map[unique.Handle[string]]bool{}
	for _, m := range g.order {
		if !seen[m.subscription] {
			seen[m.subscription] = true
			for _, name := range g.topicsOf(m) {
				topics[name] = true
			}
		}
	}
	return topics
}

// topicsHash returns a hash of the ids and partition counts of the subscribed topics.
func (g *Group) topicsHash(md Metadata) (hash int64) {
	h := fnv.New64a()
	for _, name := range sortedNames(g.Subscribed()) {
		if id, count := md.Topic(name); count > 0 {
			h.Write(binary.BigEndian.AppendUint32(id[:], uint32(count)))
			if t := g.shared[id]; t != nil {
				h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(t.Initialized))))
			}
			hash = int64(h.Sum64())
		}
	}
	return hash
}

// maybeBumpGroupEpoch raises the group epoch if the members or the subscribed topics have changed.
func (g *Group) maybeBumpGroupEpoch(md Metadata, membersChanged bool) {
	if !membersChanged && g.seen == md {
		return
	}
	if g.cfg.Share {
		g.addSubscribedPartitions(md)
	}
	g.seen = md
	if hash := g.topicsHash(md); membersChanged || hash != g.hash {
		g.epoch++
		if g.cfg.OnRebalance != nil {
			g.cfg.OnRebalance()
		}
		g.hash = hash
		g.dirty[Key{Kind: groupRecord}] = true
	}
}
