package mirror

// These are the warnings of create and update, about what would otherwise show only after a failover.

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/base/phrase"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
)

// warnOf adds one warning to r that has a text and the first five names, unless there are no names.
func warnOf(r *mirrorstate.Result, text string, names []string) {
	const most = 5
	if len(names) > 0 {
		r.Warnings = append(r.Warnings, extension.Clip(text+": "+strings.Join(phrase.Shorten(names, most), ", ")))
	}
}

// warnOfUnmatched warns of the mirror's include patterns that match none of the source's topics or
// groups, since they may be misspelled.
func (p *pass) warnOfUnmatched(groups []SourceGroup, r *mirrorstate.Result) {
	unmatched := func(patterns, names []string) []string {
		return slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool {
			// A filter for groups only matches the pattern, and has no rules about internal topics.
			one, _ := (&mirrorstate.Definition{Groups: mirrorstate.Selection{Include: []string{pattern}}}).Filter() // validated
			return slices.Contains(names, pattern) || slices.ContainsFunc(names, one.Group)
		})
	}
	var names []string
	for _, g := range groups {
		names = append(names, g.Group)
	}
	warnOf(r, "these patterns match no topic that the source lists", unmatched(p.mirror.Topics.Include, slices.Sorted(maps.Keys(p.metadata.Topics))))
	warnOf(r, "these patterns match no group that the source lists", unmatched(p.mirror.Groups.Include, names))
}

// warnOfGroupTypes warns of the groups that use a rebalance protocol which this cluster does not serve.
// It considers those with offsets for some topics, and those without any offsets.
func (p *pass) warnOfGroupTypes(groups []SourceGroup, topics map[string]bool, r *mirrorstate.Result) {
	byType := map[string][]string{}
	for _, g := range groups {
		if len(g.Offsets) == 0 || slices.ContainsFunc(g.Offsets, func(o mirrorstate.Offset) bool { return topics[o.Topic] }) {
			byType[g.Type] = append(byType[g.Type], g.Group)
		}
	}
	warnOf(r, "these groups use the streams protocol, and need group.protocol=classic here", byType["streams"])
	if !p.cfg.ConsumerProtocol {
		warnOf(r, "these groups use the consumer protocol, which needs group.coordinator.rebalance.protocols=classic,consumer here", byType["consumer"])
	}
}

// warnOfEmptySelection warns if r lists no topic, or topics but no group, since the source hides those
// that the account may not describe. It does not warn of no topic if one was seen and refused.
func (p *pass) warnOfEmptySelection(r *mirrorstate.Result) {
	refused := len(r.Conflicts) > 0 || slices.ContainsFunc(p.failures, func(f failure) bool { return f.topic != "" })
	switch {
	case len(r.Topics) == 0 && !refused:
		r.Warnings = append(r.Warnings, "no topic is selected yet; the source hides those for which the account lacks Describe")
	case len(r.Topics) > 0 && len(r.Groups) == 0:
		r.Warnings = append(r.Warnings, "no selected group has offsets yet; the source hides those for which the account lacks Describe")
	}
}
