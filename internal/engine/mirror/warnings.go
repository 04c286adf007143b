package mirror

// These are the warnings of create and update, about what would otherwise show only after a failover.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/extension"
	"barnabas/internal/mirrors"
	"barnabas/zkstate"
)

// warnOf adds one warning for all names, if there are any.
func warnOf(r *mirrors.Result, text string, names []string) {
	const most = 5
	if len(names) > most {
		names = append(names[:most:most], fmt.Sprintf("and %d more", len(names)-most))
	}
	if len(names) > 0 {
		r.Warnings = append(r.Warnings, extension.Clip(text+": "+strings.Join(names, ", ")))
	}
}

func (p *pass) warnOfUnmatched(groups []SourceGroup, r *mirrors.Result) {
	unmatched := func(patterns, names []string) []string {
		return slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool {
			one, _ := (&mirrors.Definition{Groups: mirrors.Selection{Include: []string{pattern}}}).Filter() // validated
			return slices.Contains(names, pattern) || slices.ContainsFunc(names, one.Group)
		})
	}
	var names []string
	for _, g := range groups {
		names = append(names, g.Group)
	}
	warnOf(r, "these patterns match no topic that the source lists", unmatched(p.mirror.Topics.Include, sortedKeys(p.metadata.Topics)))
	warnOf(r, "these patterns match no group that the source lists", unmatched(p.mirror.Groups.Include, names))
}

func (p *pass) warnOfGroupTypes(groups []SourceGroup, topics map[string]bool, r *mirrors.Result) {
	byType := map[string][]string{}
	for _, g := range groups {
		if len(g.Offsets) == 0 || slices.ContainsFunc(g.Offsets, func(o mirrors.Offset) bool { return topics[o.Topic] }) {
			byType[g.Type] = append(byType[g.Type], g.Group)
		}
	}
	warnOf(r, "these groups use the streams protocol, and need group.protocol=classic here", byType["streams"])
	if !p.cfg.ConsumerProtocol {
		warnOf(r, "these groups use the consumer protocol, which needs group.coordinator.rebalance.protocols=classic,consumer here", byType["consumer"])
	}
}

func (p *pass) warnOfMinISR(source map[string]SourceConfigs, r *mirrors.Result) {
	const key = "min.insync.replicas"
	if p.cfg.MinISR == nil || p.mirror.Source.Backup != nil {
		return
	}
	names := sortedKeys(source)
	stored, err := readEach(p, names, func(name string) string { return zkstate.EntityPath(zkstate.TopicEntity, name) })
	p.fail("", err)
	var lower []string
	for i, znode := range stored {
		overrides, _ := zkstate.DecodeEntityConfig(znode.Data) // a new copy has none
		here, unset := strconv.ParseInt(overrides[key], 10, 64)
		if unset != nil {
			here = p.cfg.MinISR()
		}
		if there, _ := strconv.ParseInt(source[names[i]].Values[key], 10, 64); here < there {
			lower = append(lower, fmt.Sprintf("%s (%d instead of %d)", names[i], here, there))
		}
	}
	warnOf(r, key+" is not copied, and is lower here than at the source", lower)
}
