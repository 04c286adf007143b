package mirror

// This file compares copies with their source. Only the brokers have the source's credentials, and
// only before a promotion can no application have changed the copy.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/comparison"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// sides is the input of a comparison.
type sides struct {
	source, here comparison.Side
	reader       comparison.Source
	err          error                  // why the source was not asked
	lastKnown    comparison.Differences // what was missing when it was
}

func (s *sides) compare(following bool) comparison.Differences {
	if s.err != nil {
		return append(notCompared(s.err), s.lastKnown...)
	}
	return comparison.Compare(s.source, s.here, comparison.Options{Live: true, Following: following, Source: s.reader})
}

func notCompared(reason error) comparison.Differences {
	return comparison.Differences{{Kind: comparison.EndOffset, Effect: comparison.Unknown,
		Text: "offsets, group offsets, configs and access were not compared: " + reason.Error()}}
}

// localSide describes the copies as p.ask has found them.
func (p *pass) localSide(topics []*copied) comparison.Side {
	s := comparison.Side{Topics: map[string]comparison.Topic{}, GroupsErr: cmp.Or(p.partial, p.checkAllGroupsSeen())}
	stored, err := readEach(p, topics, configPath)
	var defaults map[string]string
	if p.cfg.TopicDefaults != nil {
		defaults = p.cfg.TopicDefaults()
	}
	for n, t := range topics {
		to := comparison.Topic{Partitions: slices.Repeat([]comparison.Range{{Start: -1, End: -1}}, t.partitions()), FailedBack: t.FailbackEpoch > 0}
		for i := range to.Partitions {
			if status, known := p.status(t, int32(i)); known {
				to.Partitions[i] = comparison.Range{Start: status.Start, End: status.End}
			}
		}
		if err == nil {
			to.Configs = effective(defaults, stored[n])
		}
		s.Topics[t.name] = to
	}
	for _, key := range slices.SortedFunc(maps.Keys(p.local), groupPartition.compare) {
		offset := p.local[key].Offset
		s.SetOffset(key.group, key.topic, key.partition, offset)
		if o := p.offsets[key]; o != nil && o.settled && offset > o.offset {
			s.Groups[key.group] = comparison.Group{Offsets: s.Groups[key.group].Offsets, Resumed: true}
		}
	}
	return s
}

// effective returns nil if a topic's overrides are malformed.
func effective(defaults map[string]string, stored zkstate.Result) map[string]string {
	overrides, err := zkstate.DecodeEntityConfig(stored.Data)
	if err != nil && stored.Err == nil {
		return nil
	}
	configs := map[string]string{}
	maps.Copy(configs, defaults)
	maps.Copy(configs, overrides)
	return configs
}

// addSource completes sides that have the copies.
func (p *pass) addSource(s *sides, topics []*copied, groups []SourceGroup, groupsErr error) {
	s.source = p.sourceSide(topics, groups, groupsErr)
	p.readAccess()
	p.addClients(s, topics, groups)
}

// sourceSide reads the source's topics. What fails stays unknown.
func (p *pass) sourceSide(topics []*copied, groups []SourceGroup, groupsErr error) comparison.Side {
	s, counts := comparison.Side{Topics: map[string]comparison.Topic{}, GroupsErr: groupsErr}, map[string]int{}
	for _, t := range topics {
		if at, same := p.atSource(t); same {
			counts[t.name] = at.Partitions
		} else {
			s.Topics[t.name] = comparison.Topic{Err: errors.New("the source no longer has it")}
		}
	}
	starts, _ := p.source.Starts(counts)
	ends, _ := p.source.Ends(counts)
	configs, _ := p.source.Configs(sortedKeys(counts))
	for _, name := range sortedKeys(counts) {
		var to comparison.Topic
		for i := range counts[name] {
			to.Partitions = append(to.Partitions, comparison.Range{Start: offsetAt(starts[name], i), End: offsetAt(ends[name], i)})
		}
		if c, found := configs[name]; found && c.Err == nil {
			to.Configs = map[string]string{}
			for _, key := range sortedKeys(c.Values) {
				to.Configs[key] = mirrors.LocalValue(key, c.Values[key])
			}
		}
		s.Topics[name] = to
	}
	p.addOffsets(&s, groups)
	return s
}

func (p *pass) addOffsets(s *comparison.Side, groups []SourceGroup) {
	for _, g := range p.servedHere(groups) {
		for _, o := range g.Offsets {
			s.SetOffset(g.Group, o.Topic, o.Partition, o.Offset)
		}
	}
}

// addFirstRetained asks the source whether it keeps the records that copies have deleted.
func (p *pass) addFirstRetained(s *sides) {
	counts := map[int64]map[string]int{} // by timestamp, so that topics with one retention share a request
	now := p.Now()
	for _, name := range sortedKeys(s.source.Topics) {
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
	for _, since := range sortedKeys(counts) {
		offsets, _ := p.source.FirstSince(counts[since], since) // the start offsets are listed in any case
		for _, name := range sortedKeys(counts[since]) {
			source := s.source.Topics[name]
			source.FirstRetained = offsets[name]
			s.source.Topics[name] = source
		}
	}
}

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

// retainedSince returns the timestamp from which a topic's configs delete no record.
func retainedSince(configs map[string]string, now time.Time) (timestampMs int64, known bool) {
	ms, err := strconv.ParseInt(configs["retention.ms"], 10, 64)
	size, noSize := strconv.ParseInt(configs["retention.bytes"], 10, 64)
	switch {
	case err != nil:
		return 0, false
	case !strings.Contains(configs["cleanup.policy"], "delete"):
		return 0, true
	case noSize == nil && size >= 0:
		return 0, false // a record of any age may be over the size
	case ms < 0:
		return 0, true
	}
	return max(0, now.Add(clockMargin).UnixMilli()-ms), true
}

func offsetAt(offsets []int64, partition int) int64 {
	if partition < len(offsets) {
		return offsets[partition]
	}
	return -1
}

// askAfterFailover completes the sides once the topics accept writes. It does not wait for a source
// that the last sync has not reached.
func (p *pass) askAfterFailover(topics []*copied, s *sides) {
	if s.err = p.unreachable; s.err == nil {
		s.err = p.connect(false)
	}
	if s.err == nil {
		groups, err := p.source.Groups(p.filter.Group, false)
		p.addSource(s, topics, groups, err)
		p.addFirstRetained(s)
	} else {
		s.lastKnown = p.lastKnownMissing(topics)
	}
}

// storedDifferences limits those in one topic's znode.
const storedDifferences = 20

// addDifferences completes the reports of promoted topics, which have the final end offsets.
func (p *pass) addDifferences(topics []*copied) {
	for _, t := range topics {
		if s := p.compared[t.ID]; s != nil {
			here, source := s.here.Topics[t.name].Partitions, s.source.Topics[t.name].Partitions
			for i := range min(len(here), len(source), len(t.Report.Offsets)) {
				if here[i].End = t.Report.Offsets[i]; t.Report.Planned {
					source[i].End = t.Report.SourceEnds[i]
				}
			}
		}
	}
	results := map[*sides]map[string]comparison.Differences{nil: {"": notCompared(errors.New("the controller changed meanwhile"))}}
	for _, t := range topics {
		s := p.compared[t.ID]
		if delete(p.compared, t.ID); results[s] == nil {
			results[s] = map[string]comparison.Differences{}
			for _, d := range s.compare(false) {
				results[s][d.Topic] = append(results[s][d.Topic], d)
			}
		}
		all := append(append(comparison.Differences{}, results[s][""]...), results[s][t.name]...).Sorted()
		if more := len(all) - storedDifferences; more > 1 {
			next := all[storedDifferences]
			all = append(all[:storedDifferences], comparison.Difference{Kind: next.Kind, Effect: next.Effect, Topic: t.name,
				Text: fmt.Sprintf("topic %s has %d more differences, none of them worse", t.name, more)})
		}
		t.Report.Differences = all
	}
}
