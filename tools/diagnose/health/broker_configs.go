package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/tools/cluster/drift"
	"barnabas/tools/diagnose/finding"
)

// differingBrokerConfigs returns one finding for the harmful differences, and one note for the others.
func (d doctor) differingBrokerConfigs() (found []finding.Finding) {
	all := drift.Find(d.s.ComparedConfigs)
	for _, severity := range []finding.Severity{finding.Warning, finding.Note} {
		f := finding.Finding{Rule: "broker_configs_differ", Severity: severity}
		var keys []string
		for _, one := range all {
			if one.Harmful != (severity == finding.Warning) {
				continue
			}
			text, odd := differenceText(one)
			f.Add(text, finding.Brokers(odd...)...)
			f.Summary = cmp.Or(f.Summary, fmt.Sprintf("brokers differ in %s, so %s", text, one.Effect))
			keys = append(keys, one.Key)
		}
		if len(keys) > 1 {
			f.Summary += ". They also differ in " + strings.Join(keys[1:], ", ")
		}
		found = append(found, findingIfAffected(f)...)
	}
	return found
}

// differenceText lists the values, the rarest first. odd are the brokers without the commonest value.
func differenceText(d drift.Difference) (text string, odd []int32) {
	values := slices.Sorted(maps.Keys(d.Brokers))
	slices.SortStableFunc(values, func(a, b string) int { return cmp.Compare(len(d.Brokers[a]), len(d.Brokers[b])) })
	var parts []string
	for i, value := range values {
		parts = append(parts, cmp.Or(value, "none")+" on "+phrase.Brokers(d.Brokers[value]))
		if i < len(values)-1 {
			odd = append(odd, d.Brokers[value]...)
		}
	}
	return fmt.Sprintf("%s (%s)", d.Key, strings.Join(parts, "; ")), odd
}
