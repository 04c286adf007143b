package finding

import (
	"cmp"
	"fmt"
	"slices"
)

// Join links each finding to the one that explains it, and orders the list: the most urgent fault,
// its effects, the next fault. A fault is as urgent as its worst effect. The list stays flat, so a
// script finds every rule in it. A finding without a severity gets that of its rule.
func Join(found []Finding) []Finding {
	list, seen := slices.Clone(found), map[string]int{}
	for i := range list {
		f := &list[i]
		f.Severity = cmp.Or(f.Severity, RuleOf(f.Rule).Severity)
		f.About, f.Cause = distinct(f.About), distinct(f.Cause)
		seen[f.Rule]++
		f.ID, f.CausedBy = fmt.Sprint(f.Rule, "-", seen[f.Rule]), ""
	}
	slices.SortStableFunc(list, func(a, b Finding) int { return cmp.Compare(rank(a), rank(b)) })
	index, parents := NewIndex(list), make([]int, len(list))
	for i := range list {
		parents[i] = index.explanation(i)
	}
	// The list is sorted, so the first member of a family gives the family its place.
	var roots []int
	effects := map[int][]Finding{}
	for i, f := range list {
		root := i
		for parents[root] >= 0 { // ends, because no rule explains itself, even indirectly
			root = parents[root]
		}
		if _, known := effects[root]; !known {
			roots, effects[root] = append(roots, root), nil
		}
		if root != i {
			f.CausedBy = list[root].ID
			effects[root] = append(effects[root], f)
		}
	}
	var joined []Finding
	for _, root := range roots {
		joined = append(append(joined, list[root]), effects[root]...)
	}
	return joined
}

func rank(f Finding) int {
	return slices.Index(severities, f.Severity)*int(Standing+1) + int(RuleOf(f.Rule).Urgency)
}

func distinct(list []Subject) []Subject {
	seen := make(map[Subject]bool, len(list))
	return slices.DeleteFunc(slices.Clone(list), func(s Subject) bool {
		again := seen[s]
		seen[s] = true
		return again
	})
}

// Roots turns a joined list into one entry for each fault, with its effects beneath it.
func Roots(list []Finding) (roots []Finding) {
	for _, f := range list {
		if last := len(roots) - 1; f.CausedBy != "" && last >= 0 && roots[last].ID == f.CausedBy {
			roots[last].Effects = append(roots[last].Effects, f)
		} else {
			roots = append(roots, f)
		}
	}
	return roots
}

// Index finds the findings of a subject without reading the subjects of all.
type Index struct {
	list []Finding
	// Positions in list. A partition's findings are also under its topic, and a directory's under
	// its broker.
	about, cause map[Subject][]int
	byID         map[string]int
}

// NewIndex indexes a joined list, which must not change afterwards.
func NewIndex(list []Finding) Index {
	x := Index{list, map[Subject][]int{}, map[Subject][]int{}, map[string]int{}}
	add := func(to map[Subject][]int, i int, subjects []Subject) {
		for _, s := range subjects {
			for _, key := range [...]Subject{s, s.owner()} {
				if at := to[key]; len(at) == 0 || at[len(at)-1] != i {
					to[key] = append(at, i)
				}
			}
		}
	}
	for i, f := range list {
		add(x.about, i, f.About)
		add(x.cause, i, f.Cause)
		x.byID[f.ID] = i
	}
	return x
}

// Of returns the findings that affect or blame any of the subjects, with those that explain them,
// in the list's order.
func (x Index) Of(subjects ...Subject) (found []Finding) {
	var at []int
	for _, s := range subjects {
		for _, i := range slices.Concat(x.about[s], x.cause[s]) {
			at = append(at, i)
			if root, has := x.byID[x.list[i].CausedBy]; has && x.list[i].CausedBy != "" {
				at = append(at, root)
			}
		}
	}
	slices.Sort(at)
	for _, i := range slices.Compact(at) {
		found = append(found, x.list[i])
	}
	return found
}

// explanation returns the position of the first finding that explains the one at i, or -1. Everything
// that the finding blames must be explained, or a second fault would hide beneath the first.
func (x Index) explanation(i int) int {
	f, first := x.list[i], -1
	blamed := f.Cause
	if len(blamed) == 0 {
		blamed = f.About
	}
	explains := func(at int) bool { return slices.Contains(RuleOf(x.list[at].Rule).Explains, f.Rule) }
	for _, s := range blamed {
		candidates := slices.Concat(x.about[s], x.cause[s], x.about[Cluster()])
		at := slices.IndexFunc(candidates, explains)
		if at < 0 {
			return -1
		}
		if first < 0 || candidates[at] < first {
			first = candidates[at]
		}
	}
	return first
}
