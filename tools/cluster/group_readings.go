package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
	"unique"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/verdict"
	"barnabas/tools/plan"
)

// groupReadingHistory keeps this client's earlier observations of groups, to estimate their history
// when brokers keep none.
type groupReadingHistory struct {
	mu         sync.Mutex
	began      time.Time
	groups     map[string]*observedGroup
	partitions map[plan.Partition]*observedPartition
}

type observedGroup struct {
	last     time.Time
	windows  []partitionWindow
	activity verdict.Activity
	tooLarge string // why the coordinator cannot write the group's records, at the last reading

	described   bool
	members     map[string]string // each member's client, by member id
	rebalancing bool
}

type partitionWindow struct {
	partition unique.Handle[plan.Partition] // a third of the size
	offsetRateWindow
}

type observedPartition struct {
	last     time.Time
	end      int64
	arrivals verdict.Arrivals
	probes   map[int64]nextRecordProbe // what Fetch requests found after each committed offset
}

// nextRecordProbe is what Fetch requests found after a committed offset.
type nextRecordProbe struct {
	next    int64 // the first offset that may hold a record to consume
	found   bool  // a record to consume was found
	written time.Time
	heldAt  time.Time // when an open transaction was last seen at next
}

const (
	readingRetention = time.Hour
	maxProbes        = 64
	probesPerLeader  = 200 // the most Fetch requests to one leader in one reading of the groups
)

func newReadings() *groupReadingHistory {
	return &groupReadingHistory{began: time.Now(), groups: map[string]*observedGroup{}, partitions: map[plan.Partition]*observedPartition{}}
}

// elapsedMs returns monotonic milliseconds since the readings began.
func (r *groupReadingHistory) elapsedMs(now time.Time) int64 { return now.Sub(r.began).Milliseconds() }

func (r *groupReadingHistory) partition(p plan.Partition) *observedPartition {
	if r.partitions[p] == nil {
		r.partitions[p] = &observedPartition{}
	}
	return r.partitions[p]
}

// observe records one reading of some groups. It updates each partition's window of earlier offsets,
// from which rates are computed, and sets its commit history.
func (r *groupReadingHistory) observe(groups map[string][]GroupPartition, described kadm.DescribedGroups, reports map[string]*verdict.Report,
	now time.Time, stallTime time.Duration,
) {
	r.mu.Lock()
	defer r.mu.Unlock()
	commits := map[verdict.Key]commitTimes{}
	for name, list := range groups {
		seen := r.groups[name]
		if seen == nil {
			seen = &observedGroup{}
			r.groups[name] = seen
		}
		seen.last = now
		seen.advanceWindows(list, now.Sub(r.began))
		history := &verdict.History{Report: reports[name], StallMs: stallTime.Milliseconds(), Estimated: reports[name] == nil}
		if history.Estimated {
			history.Report = seen.estimateCommitHistory(r.elapsedMs(now), list, described[name])
		} else {
			seen.activity, seen.described = verdict.Activity{}, false
		}
		seen.tooLarge = ""
		if history.Rebalances.TooLarge {
			seen.tooLarge = history.Rebalances.Cause
		}
		clear(commits)
		for _, c := range history.Partitions {
			commits[c.Key] = commitTimesOf(c)
		}
		history.Partitions = nil // each partition gets its own
		var shared *commitHistory
		for i, g := range list {
			if times := commits[keyOf(g.Partition)]; shared == nil || shared.commits != times {
				shared = &commitHistory{group: history, commits: times}
			}
			list[i].history = shared
			list[i].backlog = nil
			// The log end offset is unknown, as when the partition is offline. Forget when its
			// records arrived, so that the outage does not count as a stall of the consumer.
			if g.End < 0 {
				delete(r.partitions, g.Partition)
				continue
			}
			p := r.partition(g.Partition)
			p.last = now
			p.arrivals.Observe(r.elapsedMs(now), g.End, g.End)
		}
	}
}

// whyTooLarge returns the size limit that a group exceeded at its last reading, or "".
func (r *groupReadingHistory) whyTooLarge(name string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if seen := r.groups[name]; seen != nil {
		return seen.tooLarge
	}
	return ""
}

// forgetOld forgets the groups and partitions that have not been read for readingRetention.
func (r *groupReadingHistory) forgetOld(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.groups, func(_ string, g *observedGroup) bool { return now.Sub(g.last) > readingRetention })
	maps.DeleteFunc(r.partitions, func(_ plan.Partition, p *observedPartition) bool { return now.Sub(p.last) > readingRetention })
}

func (s *observedGroup) advanceWindows(list []GroupPartition, now time.Duration) {
	if !slices.EqualFunc(s.windows, list, func(w partitionWindow, g GroupPartition) bool { return w.partition.Value() == g.Partition }) {
		s.alignWindows(list)
	}
	for i, g := range list {
		if g.End < 0 {
			s.windows[i].offsetRateWindow = offsetRateWindow{}
		} else {
			s.windows[i].advance(&list[i], now)
		}
	}
}

// alignWindows gives the windows the order of a list, and forgets the partitions that it lacks.
func (s *observedGroup) alignWindows(list []GroupPartition) {
	before := make(map[plan.Partition]offsetRateWindow, len(s.windows))
	for _, w := range s.windows {
		before[w.partition.Value()] = w.offsetRateWindow
	}
	s.windows = make([]partitionWindow, len(list))
	for i, g := range list {
		s.windows[i] = partitionWindow{unique.Make(g.Partition), before[g.Partition]}
		delete(before, g.Partition)
	}
	for p := range before {
		s.activity.Forget(keyOf(p))
	}
}

// estimateCommitHistory builds the commit history of a group whose coordinator keeps none. Each
// committed offset that changed since the last reading counts as a commit at nowMs.
func (s *observedGroup) estimateCommitHistory(nowMs int64, list []GroupPartition, d kadm.DescribedGroup) *verdict.Report {
	s.noteMembers(nowMs, d)
	var keys []verdict.Key
	for _, g := range list {
		k := keyOf(g.Partition)
		switch was, known := s.activity.Offset(k); {
		case !known:
			s.activity.Found(k, nowMs, g.Current, false)
		case was != g.Current:
			if s.activity.Committed(k, nowMs, g.Current); g.Member != nil {
				s.activity.MemberCommitted(g.Member.MemberID, nowMs)
			}
		}
		keys = append(keys, k)
	}
	return s.activity.Report(nowMs, keys, slices.Collect(maps.Keys(s.members)))
}

// noteMembers infers rebalances from changes of a group's members or state. It misses a rebalance
// that ends with the same members.
func (s *observedGroup) noteMembers(nowMs int64, d kadm.DescribedGroup) {
	members := map[string]string{}
	for _, m := range d.Members {
		members[m.MemberID] = fmt.Sprintf("client %s at %s: member %s", m.ClientID, strings.TrimPrefix(m.ClientHost, "/"), m.MemberID)
	}
	only := func(in, notIn map[string]string) (first string) {
		for id, client := range in {
			if notIn[id] == "" && (first == "" || client < first) {
				first = client
			}
		}
		return first
	}
	const why = "the broker does not report why"
	switch left, joined := only(s.members, members), only(members, s.members); {
	case !s.described:
	case left != "":
		s.activity.Rebalanced(nowMs, "")
		s.activity.Removed(left + " left; " + why)
	case joined != "":
		if s.activity.Rebalanced(nowMs, joined+" joined"); len(s.members) == 0 {
			s.activity.Joined(nowMs)
		}
	case Rebalancing(d.State) && !s.rebalancing:
		s.activity.Rebalanced(nowMs, why)
	}
	s.described, s.members, s.rebalancing = true, members, Rebalancing(d.State)
}

// probeBacklogs finds the backlog (the records left to consume) of partitions whose leader does not
// report it, by fetching from the committed offset. It fetches only where that offset is not
// advancing. Partitions with a small lag come first, since their lag may consist only of
// transaction markers.
func (c *Cluster) probeBacklogs(ctx context.Context, leader int32, partitions []*GroupPartition) {
	slices.SortFunc(partitions, func(a, b *GroupPartition) int { return cmp.Compare(a.End-a.Current, b.End-b.Current) })
	budget := probesPerLeader
	for _, g := range partitions {
		p, stable := c.groupReadings.cachedProbe(g), int64(-1)
		wanted := !p.found && p.next < g.End && extension.PositionOf(new(g.statusInput())).Scan
		if wanted && budget > 0 {
			p, stable = c.probeNextRecord(ctx, leader, g, p, &budget)
		}
		c.groupReadings.setBacklog(g, p, stable, time.Now())
	}
}

// cachedProbe returns what earlier Fetch requests found after the partition's committed offset.
func (r *groupReadingHistory) cachedProbe(g *GroupPartition) (p nextRecordProbe) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if seen := r.partitions[g.Partition]; seen != nil {
		if g.End < seen.end { // the log was truncated
			clear(seen.probes)
		}
		p = seen.probes[g.Current]
	}
	p.next = max(p.next, g.Current)
	return p
}

// probeNextRecord looks for the next record that a read_committed consumer would get, starting at
// p.next. Each Fetch request decrements budget. stable is the last stable offset, or -1 if no
// transaction is known to be open.
func (c *Cluster) probeNextRecord(ctx context.Context, leader int32, g *GroupPartition, p nextRecordProbe, budget *int) (_ nextRecordProbe, stable int64) {
	stable = -1
	// Start with the smallest fetch: a broker returns at least one batch, whatever maxBytes is.
	for _, maxBytes := range []int32{1, 16 << 10, 1 << 20, 1 << 20} {
		*budget--
		req := fetchRequest(g.Partition, p.next, maxBytes)
		req.IsolationLevel = 1
		got, err := c.fetch(ctx, leader, req)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			starts, _, _ := c.Offsets(ctx, []plan.Partition{g.Partition}, Earliest)
			if start := starts[g.Partition]; start > p.next {
				p.next = start
				continue
			}
		}
		if err != nil {
			break
		}
		stable = -1
		if got.LastStableOffset >= 0 && got.LastStableOffset < got.HighWatermark {
			stable = got.LastStableOffset
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: p.next, IsolationLevel: kgo.ReadCommitted()}
		read, next := kgo.ProcessFetchPartition(opts, got, decompressor, nil)
		if len(read.Records) > 0 {
			return nextRecordProbe{read.Records[0].Offset, true, read.Records[0].Timestamp, p.heldAt}, stable
		}
		if read.Err != nil || next <= p.next {
			break
		}
		p.next = next
		if next >= g.End {
			break
		}
	}
	return p, stable
}

func (r *groupReadingHistory) setBacklog(g *GroupPartition, p nextRecordProbe, stable int64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	seen := r.partition(g.Partition)
	if seen.probes == nil || len(seen.probes) >= maxProbes {
		seen.probes = map[int64]nextRecordProbe{}
	}
	seen.last, seen.end, seen.probes[g.Current] = now, g.End, p
	b := &verdict.Backlog{End: g.End, Stable: g.End, First: min(p.next, g.End), Scanned: p.found || p.next >= g.End}
	if stable == p.next && !p.found {
		b.Stable, b.Scanned, p.heldAt = stable, true, now
		seen.probes[g.Current] = p
	}
	seen.arrivals.Date(r.elapsedMs(now), b)
	// The record was behind an open transaction, so count its waiting time only from when that
	// transaction was last seen open.
	if !p.heldAt.IsZero() && b.First < b.Stable {
		b.WaitedMs, b.Exact = min(b.WaitedMs, now.Sub(p.heldAt).Milliseconds()), true
	}
	age := now.Sub(p.written).Milliseconds()
	recent := p.found && max(age, -age) < cmp.Or(g.history.group.StallMs, verdict.UnlearnedLimitMs)
	g.backlog = &backlog{Backlog: *b, recent: recent}
}
