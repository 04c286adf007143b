package measure

import (
	"regexp"
	"time"

	"github.com/sirupsen/logrus"

	"barnabas/broker/metrics"
	"barnabas/internal/base/phrase"
)

// Clients decide how many groups there are, so a scrape limits their series. This file decides which
// series it keeps.

// LagLimits are the configs that limit the series of groups.
type LagLimits struct {
	Include, Exclude string // valid regular expressions for whole group ids; "" is none
	MaxSeries        int
}

// filter returns a function that reports whether a group has series.
func (l LagLimits) filter() func(group string) bool {
	include, exclude := wholeMatch(l.Include), wholeMatch(l.Exclude)
	return func(group string) bool {
		return (l.Include == "" || include(group)) && (l.Exclude == "" || !exclude(group))
	}
}

func wholeMatch(expression string) func(string) bool {
	re := regexp.MustCompile(expression)
	re.Longest()
	return func(text string) bool {
		at := re.FindStringIndex(text)
		return at != nil && at[0] == 0 && at[1] == len(text)
	}
}

// priority is the order in which series are kept. A summary is a group's status, members and sums by
// topic. Every active group gets one before any group gets the series of its partitions.
type priority int

const (
	alerting priority = iota // the status of a group that needs attention
	activeSummary
	alertingPartitions
	laggingPartitions
	activePartitions
	idleSummary
	idlePartitions
	priorities
)

// seriesSet is some series of one group, which are kept or omitted together.
type seriesSet struct {
	group  string
	series []series
	cost   int
}

type series struct {
	labels *[]metrics.Label // shared by the series of one With
	family *metrics.Family
	value  float64
}

// labelled adds series with the same labels to a set.
type labelled struct {
	set    *seriesSet
	labels *[]metrics.Label
	cost   int
}

// labelBytesPerSeries makes a series with long labels count as several: a group id can have 32 KiB.
const labelBytesPerSeries = 256

// With is like that of metrics.Scrape.
func (s *seriesSet) With(labels ...metrics.Label) labelled {
	bytes := 0
	for _, l := range labels {
		bytes += len(l.Value)
	}
	return labelled{s, &labels, 1 + bytes/labelBytesPerSeries}
}

// Set adds a series.
func (l labelled) Set(f *metrics.Family, value float64) {
	l.set.series = append(l.set.series, series{l.labels, f, value})
	l.set.cost += l.cost
}

// selection keeps the most important series that it is offered, and among equals the first. It never
// holds more than its limit.
type selection struct {
	limit, cost int
	kept        [priorities][]*seriesSet
	// closed is the first priority that has lost a set. It and later ones take no more, or a small
	// unimportant set would fill the space of a larger important one.
	closed  priority
	omitted map[string]bool // the groups that lack series, and whether each is active
	// unreadIdle counts further groups without members, which were not read at all.
	unreadIdle int
}

func newSelection(limit int) *selection {
	return &selection{limit: limit, closed: priorities, omitted: map[string]bool{}}
}

// takes reports whether a set of this priority may still be kept.
func (s *selection) takes(p priority) bool { return p < s.closed }

func (s *selection) offer(p priority, set *seriesSet) {
	if len(set.series) == 0 {
		return
	}
	// A set that can never fit must not displace others.
	if !s.takes(p) || set.cost > s.limit {
		s.omit(p, set.group)
		return
	}
	s.kept[p] = append(s.kept[p], set)
	s.cost += set.cost
	for last := priorities - 1; s.cost > s.limit; {
		sets := s.kept[last]
		if len(sets) == 0 {
			last--
			continue
		}
		dropped := sets[len(sets)-1]
		sets[len(sets)-1] = nil
		s.kept[last] = sets[:len(sets)-1]
		s.cost -= dropped.cost
		s.closed = min(s.closed, last)
		s.omit(last, dropped.group)
	}
}

func (s *selection) omit(p priority, group string) {
	s.omitted[group] = s.omitted[group] || p < idleSummary
}

func (s *selection) omittedGroups() (active, idle int) {
	for _, isActive := range s.omitted {
		if isActive {
			active++
		}
	}
	return active, len(s.omitted) - active + s.unreadIdle
}

// addTo adds the kept series to a scrape, and those that tell what is omitted.
func (s *selection) addTo(scrape *metrics.Scrape) {
	for _, sets := range s.kept {
		for _, set := range sets {
			var at metrics.Labelled
			for i, one := range set.series {
				if i == 0 || one.labels != set.series[i-1].labels {
					at = scrape.With(*one.labels...)
				}
				at.Set(one.family, one.value)
			}
		}
	}
	active, idle := s.omittedGroups()
	scrape.Set(&metrics.LagSeries, float64(s.cost))
	scrape.Set(&metrics.LagSeriesLimit, float64(s.limit))
	scrape.With(metrics.Label{Name: "activity", Value: "active"}).Set(&metrics.LagOmitted, float64(active))
	scrape.With(metrics.Label{Name: "activity", Value: "idle"}).Set(&metrics.LagOmitted, float64(idle))
}

// omissionLog reports in the broker's log that scrapes omit series. Scrapes run one at a time.
type omissionLog struct{ last time.Time }

const omissionLogInterval = time.Hour

func (o *omissionLog) report(log *logrus.Entry, s *selection, now time.Time) {
	if len(s.omitted)+s.unreadIdle == 0 || !o.last.IsZero() && now.Sub(o.last) < omissionLogInterval {
		return
	}
	o.last = now
	active, idle := s.omittedGroups()
	log.Warnf("/metrics lacks lag series of %d active and %s: a scrape has at most %d such series "+
		"(barnabas.metrics.consumer.lag.max.series), and %s to read them. Delete unused groups, or set "+
		"barnabas.metrics.consumer.lag.groups.exclude", active, phrase.Count(idle, "idle group"), s.limit, lagScrapeTime)
}
