package mirror

// This file compares copies with their source. Only the brokers have the source's credentials, and
// only before a promotion can no application have changed the copy.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/comparison"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate"
)

// sides is the input of a comparison.
type sides struct {
	source, here comparison.Side
	reader       comparison.Source
	err          error                  // why the source was not asked
	lastKnown    comparison.Differences // what was missing when it was
	own          map[groupTopic]bool    // these offsets are meant to differ
}

// compare lists how this cluster's side differs from the source's. following says that the copies
// still follow, so that being behind is no difference. If the source could not be asked, it says so
// instead, with what was last known to be missing.
func (s *sides) compare(following bool) comparison.Differences {
	if s.err != nil {
		return append(notCompared(s.err), s.lastKnown...)
	}
	all := comparison.Compare(s.source, s.here, comparison.Options{Live: true, Following: following, Source: s.reader})
	for i, d := range all {
		if d.Kind == comparison.GroupOffset && s.own[groupTopic{d.Group, d.Topic}] && d.Effect != comparison.Harmless {
			all[i].Effect = comparison.Harmless
			all[i].Text = fmt.Sprintf("group %s has committed its own offsets of topic %s here, which differ from the source's", d.Group, d.Topic)
		}
	}
	return all.Sorted()
}

// newSides begins a comparison of some topics with this cluster's side.
func (p *pass) newSides(topics []*topicCopy) *sides {
	return &sides{here: p.localSide(topics), own: p.ownOffsets()}
}

// notCompared returns the one difference, of unknown effect, that says why there was no comparison.
func notCompared(reason error) comparison.Differences {
	return comparison.Differences{{Kind: comparison.EndOffset, Effect: comparison.Unknown,
		Text: "offsets, group offsets, configs and access were not compared: " + reason.Error()}}
}

// localSide describes some copies for a comparison: their offsets and the groups' as p.collectReports
// has found them, and their configs from ZooKeeper. What is not known is marked so.
func (p *pass) localSide(topics []*topicCopy) comparison.Side {
	s := comparison.Side{Topics: map[string]comparison.Topic{}, GroupsErr: p.checkAllGroupsSeen()}
	stored, configsErr := readEach(p, topics, configPath)
	var defaults map[string]string
	if p.cfg.TopicDefaults != nil {
		defaults = p.cfg.TopicDefaults()
	}
	// Most topics have the same overrides, and then share a map.
	byOverrides := map[string]map[string]string{}
	for i, t := range topics {
		described := comparison.Topic{Partitions: p.localRanges(t), FailedBack: t.FailbackEpoch > 0}
		if configsErr == nil {
			overrides := string(stored[i].Data)
			if byOverrides[overrides] == nil || overrides == "" { // a missing znode and an empty one differ
				byOverrides[overrides] = effectiveConfigs(defaults, stored[i])
			}
			described.Configs = byOverrides[overrides]
		}
		s.Topics[t.name] = described
	}
	for _, key := range sortedGroupPartitions(p.localOffsets) {
		offset := p.localOffsets[key].Offset
		s.SetOffset(key.group, key.topic, key.partition, offset)
		// A group that has passed its settled offset of the source has consumed from the copy.
		if o := p.sourceOffsets[key]; o != nil && (o.settled || p.isOwn(key)) && offset > o.offset {
			s.Groups[key.group] = comparison.Group{Offsets: s.Groups[key.group].Offsets, Resumed: true}
		}
	}
	return s
}

// localRanges returns the start and end offsets of each partition of a copy. Both are -1 if its
// leader has not reported.
func (p *pass) localRanges(t *topicCopy) []comparison.Range {
	ranges := slices.Repeat([]comparison.Range{{Start: -1, End: -1}}, t.partitions())
	for _, s := range p.reports(t) {
		ranges[s.Partition] = comparison.Range{Start: s.Start, End: s.End}
	}
	return ranges
}

// effectiveConfigs returns the defaults with a topic's stored overrides applied. A missing znode has no
// overrides. It returns nil if the znode is malformed.
func effectiveConfigs(defaults map[string]string, stored zkstate.Result) map[string]string {
	overrides, err := zkstate.DecodeEntityConfig(stored.Data)
	if err != nil && stored.Err == nil {
		return nil
	}
	configs := map[string]string{}
	maps.Copy(configs, defaults)
	maps.Copy(configs, overrides)
	return configs
}

// addSource reads the source's side of some topics into s, and gives both sides their ACLs, users and
// queues. s must have this cluster's side already. groupsErr says why groups may be incomplete.
func (p *pass) addSource(s *sides, topics []*topicCopy, groups []SourceGroup, groupsErr error) {
	s.source = p.sourceSide(topics, groups, groupsErr)
	p.readAccess()
	p.addClients(s, topics, groups)
}

// sourceSide describes the source for a comparison: it reads the start offsets, end offsets and configs
// of some topics, and adds the offsets of groups. What cannot be read stays unknown.
func (p *pass) sourceSide(topics []*topicCopy, groups []SourceGroup, groupsErr error) comparison.Side {
	s := comparison.Side{Topics: map[string]comparison.Topic{}, GroupsErr: groupsErr}
	counts := map[string]int{}
	for _, t := range topics {
		if at, same := p.atSource(t); same {
			counts[t.name] = at.Partitions
		} else {
			s.Topics[t.name] = comparison.Topic{Err: errors.New("the source no longer has it")}
		}
	}
	starts, _ := p.source.Starts(counts)
	ends, _ := p.source.Ends(counts)
	configs, _ := p.source.Configs(slices.Sorted(maps.Keys(counts)))
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		var to comparison.Topic
		for i := range counts[name] {
			to.Partitions = append(to.Partitions, comparison.Range{Start: offsetAt(starts[name], i), End: offsetAt(ends[name], i)})
		}
		if c, found := configs[name]; found && c.Err == nil {
			to.Configs = map[string]string{}
			for _, key := range slices.Sorted(maps.Keys(c.Values)) {
				to.Configs[key] = mirrorstate.LocalValue(key, c.Values[key])
			}
		}
		s.Topics[name] = to
	}
	p.addOffsets(&s, groups)
	return s
}

// addOffsets adds to a side the offsets of those groups that can run in this cluster.
func (p *pass) addOffsets(s *comparison.Side, groups []SourceGroup) {
	for _, g := range p.servedHere(groups) {
		for _, o := range g.Offsets {
			s.SetOffset(g.Group, o.Topic, o.Partition, o.Offset)
		}
	}
}

// addFirstRetained sets FirstRetained on the source's side for the topics whose copy starts later than
// the source's log. It asks the source for its first record that has not expired, which shows whether
// the copy has deleted records too early.
func (p *pass) addFirstRetained(s *sides) {
	counts := map[int64]map[string]int{} // by timestamp, so that topics with one retention share a request
	now := p.Now()
	for _, name := range slices.Sorted(maps.Keys(s.source.Topics)) {
		source := s.source.Topics[name]
		since, known := retainedSince(source.Configs, now)
		if !known || !startsLater(s.here.Topics[name], source) {
			continue
		}
		if counts[since] == nil {
			counts[since] = map[string]int{}
		}
		counts[since][name] = len(source.Partitions)
	}
	for _, since := range slices.Sorted(maps.Keys(counts)) {
		offsets, _ := p.source.FirstSince(counts[since], since) // the start offsets are listed in any case
		for _, name := range slices.Sorted(maps.Keys(counts[since])) {
			source := s.source.Topics[name]
			source.FirstRetained = offsets[name]
			s.source.Topics[name] = source
		}
	}
}

// startsLater reports whether any partition has a higher log start offset here than at the source.
func startsLater(here, source comparison.Topic) bool {
	for i := range min(len(here.Partitions), len(source.Partitions)) {
		if here.Partitions[i].Start > source.Partitions[i].Start {
			return true
		}
	}
	return false
}

// clockMargin is how far the clocks of the brokers here may differ.
const clockMargin = time.Minute

// retainedSince returns the timestamp from which a topic's retention deletes no record at the time now.
// It is 0 if all are kept. known is false if the configs do not tell.
func retainedSince(configs map[string]string, now time.Time) (timestampMs int64, known bool) {
	retentionMs, msErr := strconv.ParseInt(configs["retention.ms"], 10, 64)
	retentionBytes, bytesErr := strconv.ParseInt(configs["retention.bytes"], 10, 64)
	switch {
	case msErr != nil:
		return 0, false
	case !strings.Contains(configs["cleanup.policy"], "delete"):
		return 0, true
	case bytesErr == nil && retentionBytes >= 0:
		return 0, false // a record of any age may be over the size
	case retentionMs < 0:
		return 0, true
	}
	return max(0, now.Add(clockMargin).UnixMilli()-retentionMs), true
}

// offsetAt returns a partition's entry in a list of offsets, or -1 if the list is too short.
func offsetAt(offsets []int64, partition int) int64 {
	if partition < len(offsets) {
		return offsets[partition]
	}
	return -1
}

// askAfterFailover reads the source's side into s, once the topics of a failover accept writes. It does
// not try a source that the last attempt has not reached. Without the source, s gets the error and
// what was last known to be missing.
func (p *pass) askAfterFailover(topics []*topicCopy, s *sides) {
	s.err = p.unreachable
	if s.err == nil {
		s.err = p.connect(false)
	}
	if s.err != nil {
		s.lastKnown = p.lastKnownMissing(topics)
		return
	}
	groups, err := p.source.Groups(p.filter.Group, false)
	p.addSource(s, topics, groups, err)
	p.addFirstRetained(s)
}

// storedDifferences limits those in one topic's znode.
const storedDifferences = 20

// addDifferences stores in the final reports of promoted topics how they differ from the source. It
// uses the sides that were kept when each promotion began, and forgets those. Topics of one command
// share their sides, which are compared once.
func (p *pass) addDifferences(topics []*topicCopy) {
	for _, t := range topics {
		if s := p.compared[t.ID]; s != nil {
			s.useFinalEnds(t.name, t.Report)
		}
	}
	// A promotion that another controller began has no sides.
	results := map[*sides]map[string]comparison.Differences{
		nil: byTopic(notCompared(errors.New("the controller changed meanwhile"))),
	}
	for _, t := range topics {
		s := p.compared[t.ID]
		delete(p.compared, t.ID)
		if results[s] == nil {
			results[s] = byTopic(s.compare(false))
		}
		t.Report.Differences = worstDifferences(t.name, results[s])
	}
}

// useFinalEnds replaces a topic's end offsets in both sides by those of its promotion's final report.
// The source's are replaced only after a planned promotion, which has read them again.
func (s *sides) useFinalEnds(topic string, report *mirrorstate.Report) {
	here := s.here.Topics[topic].Partitions
	source := s.source.Topics[topic].Partitions
	for i := range min(len(here), len(source), len(report.Offsets)) {
		here[i].End = report.Offsets[i]
		if report.Planned {
			source[i].End = report.SourceEnds[i]
		}
	}
}

// byTopic groups differences by their topic. Those of no single topic have the key "".
func byTopic(all comparison.Differences) map[string]comparison.Differences {
	grouped := map[string]comparison.Differences{}
	for _, d := range all {
		grouped[d.Topic] = append(grouped[d.Topic], d)
	}
	return grouped
}

// worstDifferences returns a topic's differences and those of no single topic, the most harmful first.
// If more than one are beyond storedDifferences, one entry counts them instead. It never returns nil,
// which would mean that nothing was compared.
func worstDifferences(topic string, grouped map[string]comparison.Differences) comparison.Differences {
	all := comparison.Differences{}
	all = append(all, grouped[""]...)
	all = append(all, grouped[topic]...)
	all = all.Sorted()
	more := len(all) - storedDifferences
	if more <= 1 {
		return all
	}
	next := all[storedDifferences]
	summary := comparison.Difference{Kind: next.Kind, Effect: next.Effect, Topic: topic,
		Text: fmt.Sprintf("topic %s has %s worse", topic, phrase.CountAs(more, "more difference, which is no", "more differences, none of them"))}
	return append(all[:storedDifferences], summary)
}
