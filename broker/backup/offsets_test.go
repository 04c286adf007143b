package backup

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/broker/mirror"
	"barnabas/internal/protocol/mirrorstate"
)

// committers each commit one marker to their own partition and one group offset, about every 100 ms.
type committers struct {
	rand    *rand.Rand
	spread  time.Duration // of a commit's markers
	commits []commit
}

type commit struct {
	number                   int64
	prepared, marked, offset time.Time
}

// each takes the time of a request, and then reads a value of each committer's current commit.
func (c *committers) each(value func(c commit, now time.Time) int64) (all []int64) {
	time.Sleep(500 * time.Microsecond)
	upTo := func(d time.Duration) time.Duration { return time.Duration(c.rand.Int64N(int64(d))) }
	for i := range c.commits {
		next := &c.commits[i]
		for time.Since(next.prepared) > c.spread {
			at, spread := next.prepared.Add(80*time.Millisecond+upTo(40*time.Millisecond)), 2*time.Millisecond
			if c.rand.IntN(10) == 0 {
				spread = c.spread
			}
			*next = commit{next.number + 1, at, at.Add(upTo(spread)), at.Add(upTo(spread))}
		}
		all = append(all, value(*next, time.Now()))
	}
	return all
}

func oneIf(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func (c *committers) Starts(map[string]int) (map[string][]int64, error) {
	return map[string][]int64{"out": make([]int64, len(c.commits))}, nil
}

func (c *committers) Ends(map[string]int) (map[string][]int64, error) {
	return map[string][]int64{"out": c.each(func(c commit, now time.Time) int64 { return c.number + oneIf(now.After(c.marked)) })}, nil
}

func (c *committers) StableEnds(p map[string]int) (map[string][]int64, error) { return c.Ends(p) }

func (c *committers) GroupOffsets(_ func(string) bool, stable bool) (_ []mirror.SourceGroup, err error) {
	var g mirror.SourceGroup
	for _, offset := range c.each(func(c commit, now time.Time) int64 {
		if stable && now.After(c.prepared.Add(-time.Millisecond)) && !now.After(c.offset) {
			err = kerr.UnstableOffsetCommit
		}
		return c.number + oneIf(now.After(c.offset))
	}) {
		g.Offsets = append(g.Offsets, mirrorstate.Offset{Offset: offset})
	}
	return []mirror.SourceGroup{g}, err
}

func (c *committers) CountTransactions([]int64, ...string) (int, error) {
	return int(slices.Max(c.each(func(c commit, now time.Time) int64 {
		return oneIf(now.After(c.prepared) && !(now.After(c.marked) && now.After(c.offset)))
	}))), nil
}

func TestAQuietPointHasTheOffsetsOfItsOutput(t *testing.T) {
	for name, c := range map[string]struct {
		producers, atLeast, atMost int
		lists                      bool
		spread                     time.Duration
	}{
		"slow markers":             {12, 30, 30, true, 70 * time.Millisecond},
		"without ListTransactions": {12, 27, 30, false, 10 * time.Millisecond},
		"no pause":                 {400, 0, 0, true, 10 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			src := &committers{rand.New(rand.NewPCG(1, 0)), c.spread, slices.Repeat([]commit{{prepared: time.Now()}}, c.producers)}
			out, quiet, e := map[string]int{"out": c.producers}, 0, effort{}
			for range 30 {
				time.Sleep(10 * time.Second)
				r := offsetReader{src: src, partitions: out, transactional: out, listsCommits: c.lists, attempts: e.attempts(), patience: 5 * time.Second}
				o := r.read(t.Context())
				require.NoError(t, o.groupsErr)
				if e.note(o.quiet); o.quiet && slices.Equal(o.since["out"], o.ends["out"]) {
					quiet++
					for i, at := range o.groups[0].Offsets {
						require.Equal(t, o.ends["out"][i], at.Offset, name)
					}
				}
			}
			assert.True(t, c.atLeast <= quiet && quiet <= c.atMost, "%s: %d quiet points", name, quiet)
		})
	}
}
