package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A run of at least seedsForCoverage seeds fails unless these shares of its seeds have each kind of
// fault, and each pair of kinds at the same time.
const (
	seedsForCoverage = 600
	minKindPercent   = 10.0
	minPairPercent   = 0.1
)

// coverageSum counts the seeds with each kind of fault and each pair, and sums up the restrictions.
type coverageSum struct {
	seeds            int
	kinds            [countedKinds]int
	pairs            [countedKinds][countedKinds]int
	delayed, avoided [restrictionCount]int
}

func (sum *coverageSum) add(c *coverage) {
	sum.seeds++
	for a := range countedKinds {
		if c.occurred[a] {
			sum.kinds[a]++
		}
		for b := range countedKinds {
			if c.overlapped[a][b] {
				sum.pairs[a][b]++
			}
		}
	}
	for r := range restrictionCount {
		sum.delayed[r] += c.delayed[r]
		sum.avoided[r] += c.avoided[r]
	}
}

func (sum *coverageSum) percent(seeds int) float64 { return 100 * float64(seeds) / float64(sum.seeds) }

type pairCount struct {
	name  string
	seeds int
}

// pairCounts returns all pairs of kinds, the rarest first.
func (sum *coverageSum) pairCounts() (pairs []pairCount) {
	for a := range countedKinds {
		for b := range a {
			pairs = append(pairs, pairCount{faultNames[b] + " + " + faultNames[a], sum.pairs[a][b]})
		}
	}
	slices.SortStableFunc(pairs, func(x, y pairCount) int { return cmp.Compare(x.seeds, y.seeds) })
	return pairs
}

// shortfalls returns the kinds and pairs that are below their minimum.
func (sum *coverageSum) shortfalls() (found []string) {
	check := func(name string, seeds int, minimum float64) {
		if sum.percent(seeds) < minimum {
			found = append(found, fmt.Sprintf("%s: in %d of %d seeds, the minimum is %v %%", name, seeds, sum.seeds, minimum))
		}
	}
	for kind, seeds := range sum.kinds {
		check(faultNames[kind], seeds, minKindPercent)
	}
	for _, p := range sum.pairCounts() {
		check(p.name, p.seeds, minPairPercent)
	}
	return found
}

func (sum *coverageSum) report() string {
	var text strings.Builder
	row := func(name string, seeds int) {
		fmt.Fprintf(&text, "%6d %5.1f %%  %s\n", seeds, sum.percent(seeds), name)
	}
	text.WriteString("Seeds in which a kind of fault took effect:\n")
	for kind, seeds := range sum.kinds {
		row(faultNames[kind], seeds)
	}
	pairs := sum.pairCounts()
	fmt.Fprintf(&text, "Seeds in which two kinds overlapped, for the rarest of %d pairs:\n", len(pairs))
	for _, p := range pairs[:15] {
		row(p.name, p.seeds)
	}
	text.WriteString("Restrictions: faults delayed, faults softened or left out, and the product's limit:\n")
	for r := permitted + 1; r < restrictionCount; r++ {
		counts := fmt.Sprintf("%6d %7d", sum.delayed[r], sum.avoided[r])
		if r >= firstUncounted {
			counts = "always"
		}
		l := restrictions[r].limit
		fmt.Fprintf(&text, "%14s  %s [%s]\n", counts, restrictions[r].what, strings.TrimPrefix(l.page+": "+l.heading, ": "))
	}
	return text.String()
}
