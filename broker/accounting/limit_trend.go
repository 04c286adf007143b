package accounting

import (
	"cmp"
	"slices"
	"time"

	"barnabas/internal/protocol/extension"
)

// This file tells when the state that clients create brings a broker near its memory limit or
// its connection limit, and which client creates that state. It only reports: the broker evicts nothing
// and refuses no client because of it. LimitTrend is the decision, and LimitMonitor is its shell.

// Shares of a limit, in percent.
const (
	// Above memoryNear, the garbage collector runs almost continuously.
	memoryNear      = 85
	connectionsNear = 90
	// Growth matters from these shares on. Below them, the state may still level off.
	memoryWatched      = 60
	connectionsWatched = 70
	// leastState is what clients must hold before they are blamed for a broker's memory.
	leastState = 20
	// leastGrowth is more than the state gains between two checks for expired entries.
	leastGrowth = 2
)

const (
	longestWindow = 24 * time.Hour
	// peakLookback covers several checks for expired entries, which are 10 minutes apart by default.
	// State that only returns to its size before such a check does not grow.
	peakLookback = 30 * time.Minute

	// Live memory counts as near the limit only after this time and this many garbage collections,
	// because a large request raises it for a moment, and only a collection measures it again.
	nearFor         = 20 * time.Second
	nearCollections = 2
)

// growthRule says which growth of a kind is a leak.
type growthRule struct {
	shortestWindow time.Duration // for which the growth has lasted
	horizon        time.Duration // within which it reaches the limit
}

func ruleOf(kind extension.StateKind) growthRule {
	switch kind {
	case extension.Members, extension.Sessions, extension.Connections:
		// Running clients hold these. They return within minutes of a restart, and rise every morning.
		return growthRule{shortestWindow: 10 * time.Minute, horizon: time.Hour}
	}
	return growthRule{shortestWindow: 3*LimitInterval - time.Second, horizon: 24 * time.Hour}
}

// Amount is the size of one kind of state.
type Amount struct {
	Count, Bytes int64
	Created      int64 // by this broker's clients since its start; not counted for connections
}

// kinds lists the kinds in the order of a report.
var kinds = [...]extension.StateKind{
	extension.ProducerIDs, extension.TransactionalIDs, extension.Groups, extension.Members, extension.Sessions, extension.Connections,
}

// LimitReading is one measurement of a broker.
type LimitReading struct {
	State map[extension.StateKind]Amount
	// Live is the memory that the last garbage collection found in use, without the buffers of
	// requests in progress. Collections counts the garbage collections.
	Live        int64
	Collections uint64
	Limit       int64 // of the memory; 0 if it is unknown
}

func (r LimitReading) stateBytes() (sum int64) {
	for _, a := range r.State {
		sum += a.Bytes
	}
	return sum
}

// point is a past count of one kind.
type point struct {
	at             time.Time
	count, created int64
	peak           int64 // the highest count since the previous point
}

// series holds the points of one kind, the oldest first. Older points are further apart.
type series []point

func (s series) add(now time.Time, a Amount) series {
	const gapsPerAge = 8
	s = append(s, point{at: now, count: a.Count, created: a.Created, peak: a.Count})
	for i := len(s) - 2; i > 0; i-- {
		if s[i+1].at.Sub(s[i-1].at) < now.Sub(s[i].at)/gapsPerAge {
			s[i+1].peak = max(s[i+1].peak, s[i].peak)
			s = slices.Delete(s, i, i+1)
		}
	}
	return slices.DeleteFunc(s, func(p point) bool { return now.Sub(p.at) > longestWindow+peakLookback })
}

// indexAt returns the first point that is not before a time, or else the last point.
func (s series) indexAt(at time.Time) int {
	i, _ := slices.BinarySearchFunc(s, at, func(p point, at time.Time) int { return p.at.Compare(at) })
	return min(i, len(s)-1)
}

// peakUntil returns the highest count at point i and in the peakLookback before it.
func (s series) peakUntil(i int) (peak int64) {
	for j := i; j >= 0 && s[i].at.Sub(s[j].at) <= peakLookback; j-- {
		peak = max(peak, s[j].peak)
	}
	return peak
}

// lasted reports whether the count has reached a new peak in each third of the time since point i. A
// single step, as when a coordinator takes over groups, has not lasted, and neither has a burst that is
// over.
func (s series) lasted(i int) bool {
	const leastPart = 10 // each third has at least a tenth of the rise
	// The margin keeps a point that was taken a moment early in its third.
	const margin = LimitInterval / 2
	begin, third := s[i].at, s[len(s)-1].at.Sub(s[i].at)/3
	first, last := s.peakUntil(i), s.peakUntil(len(s)-1)
	a := s.peakUntil(s.indexAt(begin.Add(third - margin)))
	b := s.peakUntil(s.indexAt(begin.Add(2*third - margin)))
	// State that has since lost half the rise is being expired or deleted.
	kept := 2*(s[len(s)-1].count-first) >= last-first
	return kept && leastPart*min(a-first, b-a, last-b) >= last-first
}

// fullIn returns when a kind will have grown by left, if it leaks. least is the smallest growth that
// counts. Both are numbers of entries.
func (s series) fullIn(kind extension.StateKind, least, left float64) (_ time.Duration, leaks bool) {
	rule := ruleOf(kind)
	// A coordinator also gains entries by loading them. Producer ids are loaded before the broker
	// serves, and a follower gains them without any client.
	mayBeLoaded := kind != extension.ProducerIDs && kind != extension.Connections
	for i := len(s) - 2; i >= 0; i-- {
		last := s[len(s)-1]
		window, grown := last.at.Sub(s[i].at), last.count-s.peakUntil(i)
		if window < rule.shortestWindow || grown <= 0 || float64(grown) < least || !s.lasted(i) {
			continue
		}
		if mayBeLoaded && 2*(last.created-s[i].created) < grown {
			continue
		}
		seconds := left / float64(grown) * window.Seconds()
		if seconds <= rule.horizon.Seconds() {
			return time.Duration(max(seconds, 1) * float64(time.Second)), true
		}
	}
	return 0, false
}

// LimitTrend decides from regular readings how near a broker is to its limits. The zero value is ready.
type LimitTrend struct {
	last   LimitReading
	series map[extension.StateKind]series

	// The time and the collections of the first reading of the present series above memoryNear.
	nearSince      time.Time
	nearCollection uint64
	staysNear      bool
}

// Add takes a reading.
func (t *LimitTrend) Add(now time.Time, r LimitReading) {
	if t.series == nil {
		t.series = map[extension.StateKind]series{}
	}
	t.last = r
	for _, kind := range kinds {
		t.series[kind] = t.series[kind].add(now, r.State[kind])
	}
	if !reaches(r.Live, r.Limit, memoryNear) {
		t.nearSince, t.staysNear = time.Time{}, false
		return
	}
	if t.nearSince.IsZero() {
		t.nearSince, t.nearCollection = now, r.Collections
	}
	t.staysNear = now.Sub(t.nearSince) >= nearFor && r.Collections >= t.nearCollection+nearCollections
}

// reaches reports whether used is at least a percentage of a known limit.
func reaches(used, limit, percent int64) bool {
	return limit > 0 && float64(used)*100 >= float64(limit)*float64(percent)
}

// Memory returns the verdict on the memory at the last reading.
func (t *LimitTrend) Memory() extension.MemoryUse {
	r, state := t.last, t.last.stateBytes()
	// The state may have grown since the last garbage collection.
	use := extension.MemoryUse{Live: max(r.Live, state), Limit: r.Limit}
	near := t.staysNear || reaches(state, r.Limit, memoryNear)
	large := reaches(use.Live, r.Limit, memoryWatched) && reaches(state, r.Limit, leastState)
	if !near && !large {
		return use
	}
	bySize := kinds
	slices.SortStableFunc(bySize[:], func(a, b extension.StateKind) int { return cmp.Compare(r.State[b].Bytes, r.State[a].Bytes) })
	use.Level, use.Kind = extension.LimitLarge, bySize[0]
	for _, kind := range bySize {
		a := r.State[kind]
		entriesPerByte := float64(a.Count) / float64(max(a.Bytes, 1))
		least, left := float64(r.Limit)*leastGrowth/100, float64(r.Limit-use.Live)
		fullIn, leaks := t.series[kind].fullIn(kind, least*entriesPerByte, left*entriesPerByte)
		if leaks {
			use.Level, use.Kind, use.FullInMs = extension.LimitGrowing, kind, fullIn.Milliseconds()
			break
		}
	}
	if near {
		use.Level = extension.LimitNear
	}
	return use
}

// Connections returns the verdict on a number of open connections.
func (t *LimitTrend) Connections(open, limit int) extension.LimitLevel {
	if reaches(int64(open), int64(limit), connectionsNear) {
		return extension.LimitNear
	}
	if !reaches(int64(open), int64(limit), connectionsWatched) {
		return ""
	}
	_, leaks := t.series[extension.Connections].fullIn(extension.Connections, float64(limit)*leastGrowth/100, float64(limit-open))
	if leaks {
		return extension.LimitGrowing
	}
	return ""
}
