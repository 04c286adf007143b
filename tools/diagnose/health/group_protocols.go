package health

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/tools/cluster/queues"
	"barnabas/tools/diagnose/finding"
)

// missingGroupProtocols reports the brokers that lack a group protocol which is in use. Brokers
// differ in that for the whole of a migration or a rolling restart, which alone is no fault. It is
// never critical, since health would then stop the rolling restart that fixes it.
func (d doctor) missingGroupProtocols() (found []finding.Finding) {
	lacking, wanted := map[string][]int32{}, map[string]bool{}
	eachSetup(d.s, func(_ int32, setup extension.Setup) {
		for _, p := range setup.Lacking {
			lacking[p.Protocol] = append(lacking[p.Protocol], p.Brokers...)
			wanted[p.Protocol] = wanted[p.Protocol] || p.Wanted
		}
	})
	_, hadShareGroups := topicNamed(d.s, topicref.ShareState)
	for _, protocol := range slices.Sorted(maps.Keys(lacking)) {
		ids := slices.Compact(slices.Sorted(slices.Values(lacking[protocol])))
		f := finding.Finding{Rule: "group_protocol_missing",
			Summary: fmt.Sprintf("no member can join or leave a %s group: group.coordinator.rebalance.protocols does not include %[1]s on %s", protocol, phrase.Brokers(ids))}
		for _, id := range ids {
			f.Add(brokerText(id), finding.Broker(id))
		}
		groups := d.groupsOfProtocol(protocol)
		for _, name := range groups {
			f.About = append(f.About, finding.Group(name))
		}
		switch {
		case wanted[protocol], len(groups) > 0:
		case protocol == queues.Type && hadShareGroups:
			f.Severity = finding.Note // a coordinator without the protocol does not list its share groups
		default:
			continue
		}
		found = append(found, f)
	}
	return found
}

func (d doctor) groupsOfProtocol(protocol string) []string {
	if protocol != queues.Type {
		return d.s.ConsumerProtocolGroups
	}
	return slices.DeleteFunc(d.groupNames(), func(name string) bool { return !isShareGroup(d.s.Groups[name]) })
}

// expiringShareState is internalTopicsNotCompacted for share groups, whose topic is not compacted.
func (d doctor) expiringShareState() []finding.Finding {
	t, exists := topicNamed(d.s, topicref.ShareState)
	if !exists || max(numericTopicConfig(t, "retention.ms"), numericTopicConfig(t, "retention.bytes")) < 0 {
		return nil
	}
	return []finding.Finding{{Rule: "share_state_expires", Subjects: []string{t.Name}, About: []finding.Subject{finding.Topic(t.Name)},
		Summary: t.Name + " has a limited retention: share groups can lose their start offsets and acknowledgements"}}
}
