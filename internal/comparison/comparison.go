// Package comparison decides whether applications can resume on a copy of their topics. A promotion,
// a failback, a restore and an undelete all end with it. It does no I/O.
package comparison

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/topiccopy"
	"barnabas/internal/base/topicref"
)

// Side is what applications find in the original, or in the copy.
type Side struct {
	Topics map[string]Topic
	Groups map[string]Group
	// GroupsErr says why Groups may lack some groups or offsets.
	GroupsErr error
	Access    Access
	Users     Users
	Queues    []Queue // only of the copy
}

// Topic is one topic of a Side.
type Topic struct {
	Err        error // why nothing is known of it
	Partitions []Range
	// Configs has effective values, or is nil if they are unknown. A key that one side lacks is not compared.
	Configs map[string]string
	// FirstRetained has, for each partition of an original, the offset of the first record that its
	// retention may not delete yet. It is -1 or absent if there is none, or that is unknown.
	FirstRetained []int64
	// FailedBack says that a copy had applications of its own, which may have deleted what they had read.
	FailedBack bool
}

// Range has a partition's start and end offsets. One that is unknown is -1.
type Range struct{ Start, End int64 }

// Group is one consumer group of a Side.
type Group struct {
	Err     error // why Offsets may be incomplete
	Offsets map[topicref.TopicPartition]int64
	// Resumed says that the group has consumed from the copy, so that higher offsets are its progress.
	Resumed bool
}

// SetOffset notes a committed offset. A negative one is none.
func (s *Side) SetOffset(group, topic string, partition int32, offset int64) {
	if offset < 0 {
		return
	}
	if s.Groups == nil {
		s.Groups = map[string]Group{}
	}
	g := s.Groups[group]
	if g.Offsets == nil {
		g.Offsets = map[topicref.TopicPartition]int64{}
	}
	g.Offsets[topicref.TopicPartition{Topic: topic, Partition: partition}] = offset
	s.Groups[group] = g
}

// HasOffset reports whether a group has an offset for a partition.
func (s *Side) HasOffset(group, topic string, partition int32) bool {
	_, has := s.Groups[group].Offsets[topicref.TopicPartition{Topic: topic, Partition: partition}]
	return has
}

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

// Compare lists how the copies of the original's topics differ from them, the most harmful first.
func Compare(original, copied Side, o Options) Differences {
	c := &comparer{Options: o, original: original, copied: copied, found: Differences{}}
	before, after := original.groupsByTopic(), copied.groupsByTopic()
	access := c.newAccessComparer()
	access.addUnknownACLs()
	if err := cmp.Or(original.GroupsErr, copied.GroupsErr); err != nil {
		c.add(Difference{Kind: GroupOffset}, Unknown, "not all group offsets could be read: %v", err)
	}
	for _, name := range sortedKeys(original.Groups) {
		if err := cmp.Or(original.Groups[name].Err, copied.Groups[name].Err); err != nil {
			c.add(Difference{Kind: GroupOffset, Group: name}, Unknown, "the offsets of group %s could not be read: %v", name, err)
		}
	}
	for _, old := range sortedKeys(original.Topics) {
		name := cmp.Or(o.Renames[old], old)
		c.compareTopic(old, name, slices.Compact(slices.Sorted(slices.Values(slices.Concat(before[old], after[name])))))
		access.compareTopic(old, name, before[old])
	}
	access.addMissing(before)
	return c.found.Sorted()
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

func (s *Side) groupsByTopic() map[string][]string {
	groups := map[string][]string{}
	for _, name := range sortedKeys(s.Groups) {
		//purecore:anyorder each topic's list gets the group once
		for tp := range s.Groups[name].Offsets {
			if list := groups[tp.Topic]; len(list) == 0 || list[len(list)-1] != name {
				groups[tp.Topic] = append(list, name)
			}
		}
	}
	return groups
}

type comparer struct {
	Options
	original, copied Side
	found            Differences
}

func (c *comparer) add(d Difference, effect Effect, format string, args ...any) {
	d.Effect, d.Text = effect, fmt.Sprintf(format, args...)
	c.found = append(c.found, d)
}

// note adds a verdict, unless it says that both sides agree.
func (c *comparer) note(d Difference, v verdict) {
	if v != agree {
		c.add(d, v.effect, "%s", v.text)
	}
}

func (c *comparer) compareTopic(old, name string, groups []string) {
	was, d := c.original.Topics[old], Difference{Kind: EndOffset, Topic: name}
	is, exists := c.copied.Topics[name]
	switch err := cmp.Or(was.Err, is.Err); {
	case err != nil:
		c.add(d, Unknown, "topic %s could not be compared: %v", name, err)
		return
	case !exists:
		c.add(d, Skips, "topic %s does not exist", name)
		return
	case len(is.Partitions) < len(was.Partitions) && !c.Following:
		c.add(d, Skips, "topic %s has %d partitions instead of %d", name, len(is.Partitions), len(was.Partitions))
	case len(is.Partitions) > len(was.Partitions):
		c.add(d, Harmless, "topic %s has %d partitions instead of %d", name, len(is.Partitions), len(was.Partitions))
	}
	expires := c.Live && deletesAlike(was.Configs, is.Configs)
	for i := range int32(min(len(was.Partitions), len(is.Partitions))) {
		p := partition{
			old: topicref.TopicPartition{Topic: old, Partition: i}, name: topicref.TopicPartition{Topic: name, Partition: i},
			was: was.Partitions[i], is: is.Partitions[i], firstRetained: -1, expires: expires, following: c.Following,
		}
		if int(i) < len(was.FirstRetained) {
			p.firstRetained = was.FirstRetained[i]
		}
		p.purged = is.FailedBack && slices.ContainsFunc(groups, func(group string) bool {
			return c.copied.Groups[group].Offsets[p.name] >= p.is.Start
		})
		c.note(p.difference(EndOffset, ""), p.judgeEnd())
		c.note(p.difference(StartOffset, ""), p.judgeStart())
		for _, group := range groups {
			c.note(p.difference(GroupOffset, group), p.judgeOffset(c.position(p, group)))
		}
	}
	c.compareConfigs(name, was.Configs, is.Configs)
}

// deletesAlike reports whether two topics delete old records, and by the same rules.
func deletesAlike(a, b map[string]string) bool {
	limited := func(key string) bool { return a[key] != "" && a[key] != "-1" }
	return (limited("retention.ms") || limited("retention.bytes") || strings.Contains(a["cleanup.policy"], "compact")) &&
		!slices.ContainsFunc([]string{"cleanup.policy", "retention.ms", "retention.bytes"}, func(key string) bool { return a[key] != b[key] })
}

// position returns what both sides know of a group in a partition.
func (c *comparer) position(p partition, group string) position {
	copied := c.copied.Groups[group]
	g := position{group: group, resumed: copied.Resumed, incomplete: copied.Err != nil || c.copied.GroupsErr != nil}
	g.was, g.had = c.original.Groups[group].Offsets[p.old]
	g.is, g.has = copied.Offsets[p.name]
	return g
}

func (c *comparer) compareConfigs(topic string, was, is map[string]string) {
	d := Difference{Kind: Config, Topic: topic}
	if was == nil || is == nil {
		c.add(d, Unknown, "the configs of topic %s could not be compared", topic)
	}
	for _, key := range sortedKeys(was) {
		if value, known := is[key]; known && value != was[key] && !topiccopy.Of(key).NotCompared {
			c.add(d, Harmless, "topic %s has %s=%s instead of %s", topic, key, value, was[key])
		}
	}
}
