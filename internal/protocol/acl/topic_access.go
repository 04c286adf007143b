package acl

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file compares what the ACLs allow under two names of a topic. ACLs go by name, so a
// topic that is restored or undeleted under another name could get readers that it did not have.

// TopicFilter selects the literal, prefixed and wildcard ACLs that apply to a topic.
func TopicFilter(topic string) Filter {
	return Filter{Resource: kmsg.ACLResourceTypeTopic, Name: &topic, Type: kmsg.ACLResourcePatternTypeMatch,
		Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
}

// TopicEntries returns the entries of the ACLs that apply to a topic.
func TopicEntries(all []Binding, topic string) (entries []Entry) {
	filter := TopicFilter(topic)
	for _, b := range all {
		if filter.Matches(b) {
			entries = append(entries, b.Entry)
		}
	}
	return entries
}

// Copies returns the literal ACLs that give a topic the wanted entries besides those that it has.
func Copies(topic string, wanted, has []Entry) (copies []Binding) {
	for _, e := range wanted {
		if !slices.Contains(has, e) {
			copies = append(copies, Binding{Pattern: literalTopic(topic), Entry: e})
		}
	}
	return DenyFirst(copies)
}

// DenyFirst sorts ACLs into an order in which they can be created safely, and removes duplicates.
func DenyFirst(all []Binding) []Binding {
	slices.SortFunc(all, func(a, b Binding) int { return cmp.Or(cmp.Compare(a.Permission, b.Permission), a.Compare(b)) })
	return slices.Compact(all)
}

func literalTopic(topic string) Pattern {
	return Pattern{Resource: kmsg.ACLResourceTypeTopic, Name: topic, Type: kmsg.ACLResourcePatternTypeLiteral}
}

// everyone stands for the principals that no ACL names.
const everyone = "User:*"

// Gains describes each principal that may do more with the entries after than with those before, as in
// "User:intern (Read, Describe)". Create does not count, since it does nothing to an existing topic.
func Gains(policy Policy, before, after []Entry) (gains []string, _ error) {
	gained, err := GainedOperations(policy, before, after)
	for _, name := range slices.Sorted(maps.Keys(gained)) {
		var words []string
		for _, op := range gained[name] {
			words = append(words, Word(op.String()))
		}
		gains = append(gains, name+" ("+strings.Join(words, ", ")+")")
	}
	return gains, err
}

// GainedOperations is Gains by principal.
func GainedOperations(policy Policy, before, after []Entry) (map[string][]kmsg.ACLOperation, error) {
	gained := map[string][]kmsg.ACLOperation{}
	table, err := (*Table)(nil).With(map[Pattern][]Entry{literalTopic("before"): before, literalTopic("after"): after})
	if err != nil {
		return nil, err
	}
	principals, hosts := []string{everyone}, map[string][]string{everyone: {Wildcard}}
	for _, e := range slices.Concat(before, after) {
		principals, hosts[e.Principal] = append(principals, e.Principal), append(hosts[e.Principal], addresses(e.Host)...)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(principals))) {
		principal, _ := ParsePrincipal(name) // the table has checked it
		from := slices.Compact(slices.Sorted(slices.Values(slices.Concat(hosts[name], hosts[everyone]))))
		for _, op := range Operations(kmsg.ACLResourceTypeTopic) {
			if op != kmsg.ACLOperationCreate && slices.ContainsFunc(from, func(host string) bool {
				subject := Subject{Principal: principal, Host: host}
				return policy.Allows(table, subject, op, kmsg.ACLResourceTypeTopic, "after") &&
					!policy.Allows(table, subject, op, kmsg.ACLResourceTypeTopic, "before")
			}) {
				gained[name] = append(gained[name], op)
			}
		}
	}
	return gained, nil
}

// addresses returns the first address of an ACL's host and the one after its last. A decision can change
// only at such an address.
func addresses(host string) []string {
	if one, err := netip.ParseAddr(host); err == nil {
		return []string{host, one.Next().String()}
	}
	r, err := ParseRange(host)
	if err != nil {
		return []string{host}
	}
	first := r.Masked().Addr()
	bytes := first.AsSlice()
	for bit := r.Bits(); bit < first.BitLen(); bit++ {
		bytes[bit/8] |= 0x80 >> (bit % 8)
	}
	last, _ := netip.AddrFromSlice(bytes)
	return []string{first.String(), last.Next().String()}
}
