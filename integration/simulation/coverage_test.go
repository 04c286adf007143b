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
	defaults         bool // the seeds ran with the default configs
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

func (p faultPairs) contains(a, b faultKind) bool {
	return slices.Contains(p.a, a) && slices.Contains(p.b, b) || slices.Contains(p.a, b) && slices.Contains(p.b, a)
}

type pairCount struct {
	name  string
	seeds int
}

// pairCounts returns the pairs that must overlap and those that a restriction keeps apart, the
// rarest first.
func (sum *coverageSum) pairCounts() (required, separated []pairCount) {
	for a := range countedKinds {
		for b := range a {
			list := &required
			for _, r := range restrictions {
				if r.separates.contains(a, b) || sum.defaults && r.separatesByDefault.contains(a, b) {
					list = &separated
				}
			}
			*list = append(*list, pairCount{faultNames[b] + " + " + faultNames[a], sum.pairs[a][b]})
		}
	}
	for _, list := range [][]pairCount{required, separated} {
		slices.SortStableFunc(list, func(x, y pairCount) int { return cmp.Compare(x.seeds, y.seeds) })
	}
	return required, separated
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
	required, _ := sum.pairCounts()
	for _, p := range required {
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
	required, separated := sum.pairCounts()
	fmt.Fprintf(&text, "Seeds in which two kinds overlapped, for the rarest of %d pairs:\n", len(required))
	for _, p := range required[:15] {
		row(p.name, p.seeds)
	}
	text.WriteString("The same for the pairs that a restriction keeps apart:\n")
	for _, p := range separated {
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
