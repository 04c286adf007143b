// Package comparison decides whether applications can resume on a copy of their topics. A promotion,
// a failback, a restore and an undelete all end with it. It does no I/O.
//
// The two sides are the original and the copy; in texts, "here" is the copy's cluster. Functions
// named judge… hold the rules: they have no side effects, and return a verdict. The methods of
// comparer gather their inputs and collect the verdicts.
package comparison

import (
	"cmp"
	"maps"
	"slices"

	"barnabas/internal/base/topicref"
)

// Options say how the copy was made.
type Options struct {
	Renames map[string]string // the copy's topic names by the original's, where they differ
	// Live says that the original is a running cluster, whose retention is about to delete what the
	// same retention has deleted in the copy.
	Live bool
	// Following says that the copy still follows the original, so that being behind is no difference.
	Following bool
	Source    Source
}

// Compare lists how the copies of the original's topics differ from them, the most harmful first. It
// covers offsets, groups, configs and read access, and all that Missing lists. The result is empty,
// and not nil, if the sides agree.
func Compare(original, copied Side, o Options) Differences {
	c := newComparer(original, copied, o)
	c.addUnknownACLs()
	c.addUnknownGroups()
	copiedGroups := copied.groupsByTopic()
	for _, originalName := range slices.Sorted(maps.Keys(original.Topics)) {
		name := c.nameOfCopy(originalName)
		groups := sortedUnion(c.originalGroups[originalName], copiedGroups[name])
		c.compareTopic(originalName, groups)
		c.compareReadAccess(originalName)
	}
	c.addMissing()
	return c.found.Sorted()
}

// Missing lists what the applications of the original's topics lack in the copy's cluster: ACLs, SCRAM
// users, and the parts of their queues. It compares no offsets, so it suits a copy that still follows.
// Compare includes its result.
func Missing(original, copied Side, o Options) Differences {
	c := newComparer(original, copied, o)
	c.addMissing()
	return c.found.Sorted()
}

// sortedUnion returns the names that are in either list, sorted and each once.
func sortedUnion(a, b []string) []string {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

// comparer is one run of Compare or Missing.
type comparer struct {
	Options
	original, copied         Side
	originalACLs, copiedACLs authorizer
	originalGroups           map[string][]string // by topic
	copiers                  map[string]bool     // the principals of mirrors and backups

	groupsWithAccessCompared map[string]bool
	found                    Differences
}

// newComparer prepares a comparison of two sides: it indexes their ACLs and the original's groups.
func newComparer(original, copied Side, o Options) *comparer {
	return &comparer{
		Options:                  o,
		original:                 original,
		copied:                   copied,
		originalACLs:             newAuthorizer(original.Access),
		copiedACLs:               newAuthorizer(copied.Access),
		originalGroups:           original.groupsByTopic(),
		copiers:                  copiersOf(original.Access.ACLs, o.Source.Account),
		groupsWithAccessCompared: map[string]bool{},
		found:                    Differences{},
	}
}

// nameOfCopy returns the name that a topic of the original has in the copy: the same, unless
// Renames has another.
func (c *comparer) nameOfCopy(originalName string) string {
	return cmp.Or(c.Renames[originalName], originalName)
}

// add appends a verdict about subject to the result, unless the verdict is that the sides agree.
func (c *comparer) add(subject Difference, v verdict) {
	if v != agree {
		c.found = append(c.found, v.about(subject))
	}
}

// addUnknownGroups reports the group offsets that could not be read on either side: once if the list
// of groups is incomplete, and once for each group of the original that has an error.
func (c *comparer) addUnknownGroups() {
	if err := cmp.Or(c.original.GroupsErr, c.copied.GroupsErr); err != nil {
		c.add(Difference{Kind: GroupOffset}, differs(Unknown, "not all group offsets could be read: %v", err))
	}
	for _, name := range slices.Sorted(maps.Keys(c.original.Groups)) {
		if err := cmp.Or(c.original.Groups[name].Err, c.copied.Groups[name].Err); err != nil {
			v := differs(Unknown, "the offsets of group %s could not be read: %v", name, err)
			c.add(Difference{Kind: GroupOffset, Group: name}, v)
		}
	}
}

// compareTopic reports how a topic's copy differs in its partition count, its start and end offsets,
// the offsets of groups, and its configs. Of a topic that is unknown or absent, it reports only that.
func (c *comparer) compareTopic(originalName string, groups []string) {
	name := c.nameOfCopy(originalName)
	original := c.original.Topics[originalName]
	copied, exists := c.copied.Topics[name]
	subject := Difference{Kind: EndOffset, Topic: name}
	if v := judgePresence(name, exists, cmp.Or(original.Err, copied.Err)); v != agree {
		c.add(subject, v)
		return
	}
	c.add(subject, judgePartitionCount(name, len(original.Partitions), len(copied.Partitions), c.Following))
	for index := range int32(min(len(original.Partitions), len(copied.Partitions))) {
		p := c.partitionOf(originalName, index, groups)
		c.add(p.subject(EndOffset, ""), p.judgeEnd())
		c.add(p.subject(StartOffset, ""), p.judgeStart())
		for _, group := range groups {
			c.add(p.subject(GroupOffset, group), p.judgeOffset(c.positionOf(group, p)))
		}
	}
	for _, v := range judgeConfigs(name, original.Configs, copied.Configs) {
		c.add(Difference{Kind: Config, Topic: name}, v)
	}
}

// partitionOf gathers what the rules need to know about a partition that exists on both sides.
// groups are those that have an offset in its topic.
func (c *comparer) partitionOf(originalName string, index int32, groups []string) partition {
	name := c.nameOfCopy(originalName)
	original := c.original.Topics[originalName]
	copied := c.copied.Topics[name]
	p := partition{
		originalName:  topicref.TopicPartition{Topic: originalName, Partition: index},
		name:          topicref.TopicPartition{Topic: name, Partition: index},
		original:      original.Partitions[index],
		copied:        copied.Partitions[index],
		firstRetained: original.firstRetained(index),
		expires:       c.Live && deletesAlike(original.Configs, copied.Configs),
		following:     c.Following,
	}
	hasReadAllDeleted := func(group string) bool {
		return c.copied.Groups[group].Offsets[p.name] >= p.copied.Start
	}
	// Only a copy that has had its own applications can have been purged by one.
	p.purged = copied.FailedBack && slices.ContainsFunc(groups, hasReadAllDeleted)
	return p
}

// positionOf gathers a group's committed offsets of a partition from both sides.
func (c *comparer) positionOf(group string, p partition) position {
	copied := c.copied.Groups[group]
	g := position{
		group:      group,
		resumed:    copied.Resumed,
		incomplete: copied.Err != nil || c.copied.GroupsErr != nil,
	}
	g.original, g.inOriginal = c.original.Groups[group].Offsets[p.originalName]
	g.copied, g.inCopy = copied.Offsets[p.name]
	return g
}
