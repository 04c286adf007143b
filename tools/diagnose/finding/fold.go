package finding

import "fmt"

// shownOfRule is how many findings of one rule and severity Fold leaves as they are.
const shownOfRule = 3

// Fold shortens a list of roots for people. One entry replaces the further findings of a rule that
// repeats, and has their subjects. A critical finding, or one with effects, always stays.
func Fold(roots []Finding) (folded []Finding) {
	type kind struct {
		rule     string
		severity Severity
	}
	foldable := func(f Finding) bool { return f.Effects == nil && f.Severity != Critical && f.Severity != Blocker }
	total, seen, entry := map[kind]int{}, map[kind]int{}, map[kind]int{}
	for _, f := range roots {
		if foldable(f) {
			total[kind{f.Rule, f.Severity}]++
		}
	}
	for _, f := range roots {
		k := kind{f.Rule, f.Severity}
		rest := total[k] - shownOfRule
		if foldable(f) {
			seen[k]++
		}
		if !foldable(f) || seen[k] <= shownOfRule || rest < 2 {
			folded = append(folded, f)
			continue
		}
		if seen[k] == shownOfRule+1 {
			entry[k] = len(folded)
			folded = append(folded, Finding{Rule: f.Rule, Severity: f.Severity, Summary: fmt.Sprintf("%d more of this kind; -o json has each", rest)})
		}
		folded[entry[k]].Subjects = append(folded[entry[k]].Subjects, f.Subjects...)
	}
	return folded
}
