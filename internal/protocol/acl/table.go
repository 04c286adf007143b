package acl

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Table holds the ACL entries of each resource pattern. It is immutable: With returns a new Table,
// which shares the unchanged parts. A nil Table is empty.
type Table struct {
	byResource [resourceTypeCount]*index
}

// resourceTypeCount is the number of resource type codes, including UNKNOWN and ANY.
const resourceTypeCount = int(kmsg.ACLResourceTypeUser) + 1

// index finds the rules that apply to a resource name. However many patterns there are, that takes
// one map lookup for the name, one for the wildcard, and one for each distinct prefix length.
type index struct {
	literal  map[string][]rule
	prefixed map[string][]rule
	// prefixLengths holds the distinct prefix lengths in ascending order. It omits 0, since an
	// empty prefix matches nothing.
	prefixLengths []int
}

// rule is an Entry with its principal and its host already parsed.
type rule struct {
	Entry
	principal Principal
	hosts     *netip.Prefix // nil unless the host is a valid CIDR range
}

// Entries returns the entries of a pattern, in the order in which they were given.
func (t *Table) Entries(p Pattern) []Entry {
	rules := t.index(p.Resource).rulesByPatternType(p.Type)[p.Name]
	entries := make([]Entry, len(rules))
	for i := range rules {
		entries[i] = rules[i].Entry
	}
	return entries
}

// With returns a table in which the given patterns have exactly the given entries. A pattern
// without entries is removed. The principals of the entries must be of the form Type:Name.
func (t *Table) With(changes map[Pattern][]Entry) (*Table, error) {
	next := &Table{}
	if t != nil {
		next.byResource = t.byResource
	}
	copied := map[kmsg.ACLResourceType]bool{}
	for p, entries := range changes {
		if p.Resource <= kmsg.ACLResourceTypeAny || int(p.Resource) >= resourceTypeCount {
			continue
		}
		rules, err := rulesOf(entries)
		if err != nil {
			return nil, err
		}
		at := &next.byResource[p.Resource]
		if !copied[p.Resource] {
			copied[p.Resource] = true
			*at = (*at).clone()
		}
		of := (*at).rulesByPatternType(p.Type)
		if len(rules) == 0 {
			delete(of, p.Name)
		} else {
			of[p.Name] = rules
		}
	}
	for resource := range copied {
		next.byResource[resource].collectPrefixLengths()
	}
	return next, nil
}

func rulesOf(entries []Entry) ([]rule, error) {
	rules := make([]rule, len(entries))
	for i, e := range entries {
		principal, err := ParsePrincipal(e.Principal)
		if err != nil {
			return nil, err
		}
		rules[i] = rule{Entry: e, principal: principal}
		if IsRange(e.Host) {
			if hosts, err := ParseRange(e.Host); err == nil { // as in Kafka, an invalid range matches no client
				rules[i].hosts = &hosts
			}
		}
	}
	return rules, nil
}

// Bindings lists the bindings that match a filter, sorted by pattern.
func (t *Table) Bindings(f Filter) []Binding {
	var found []Binding
	for _, p := range t.Patterns(f) {
		for _, e := range t.Entries(p) {
			if f.MatchesEntry(e) {
				found = append(found, Binding{p, e})
			}
		}
	}
	return found
}

// Patterns lists the patterns that have entries and match any of the filters, in order.
func (t *Table) Patterns(filters ...Filter) []Pattern {
	var all []Pattern
	var others []Filter
	for _, f := range filters {
		if candidates, named := t.candidates(f); named {
			all = append(all, slices.DeleteFunc(candidates, t.lacks)...)
		} else {
			others = append(others, f)
		}
	}
	if len(others) > 0 {
		all = append(all, t.search(others)...)
	}
	slices.SortFunc(all, Pattern.Compare)
	return slices.Compact(all)
}

// candidates returns the only patterns of the table that a filter can match, if it names a resource.
func (t *Table) candidates(f Filter) (_ []Pattern, named bool) {
	if f.Name == nil || f.Resource == kmsg.ACLResourceTypeAny {
		return nil, false
	}
	if f.Type != kmsg.ACLResourcePatternTypeMatch {
		return f.Patterns(), true
	}
	// The table's own prefix lengths are used, since a request may have a long name. Other tools can store
	// an empty prefix, which authorizes nothing, but which a filter finds.
	all := []Pattern{{f.Resource, *f.Name, kmsg.ACLResourcePatternTypeLiteral}, {f.Resource, Wildcard, kmsg.ACLResourcePatternTypeLiteral},
		{f.Resource, "", kmsg.ACLResourcePatternTypePrefixed}}
	for _, n := range t.index(f.Resource).prefixLengths {
		if n <= len(*f.Name) {
			all = append(all, Pattern{f.Resource, (*f.Name)[:n], kmsg.ACLResourcePatternTypePrefixed})
		}
	}
	return all, true
}

func (t *Table) lacks(p Pattern) bool {
	return len(t.index(p.Resource).rulesByPatternType(p.Type)[p.Name]) == 0
}

// search compares every pattern with the filters.
func (t *Table) search(filters []Filter) (found []Pattern) {
	for resource := range resourceTypeCount {
		ix := t.index(kmsg.ACLResourceType(resource))
		for _, kind := range []kmsg.ACLResourcePatternType{kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed} {
			for name := range ix.rulesByPatternType(kind) {
				p := Pattern{kmsg.ACLResourceType(resource), name, kind}
				if slices.ContainsFunc(filters, func(f Filter) bool { return f.MatchesPattern(p) }) {
					found = append(found, p)
				}
			}
		}
	}
	return found
}

var emptyIndex = &index{}

func (t *Table) index(resource kmsg.ACLResourceType) *index {
	if t == nil || resource < 0 || int(resource) >= resourceTypeCount || t.byResource[resource] == nil {
		return emptyIndex
	}
	return t.byResource[resource]
}

func (ix *index) rulesByPatternType(kind kmsg.ACLResourcePatternType) map[string][]rule {
	if kind == kmsg.ACLResourcePatternTypePrefixed {
		return ix.prefixed
	}
	return ix.literal
}

func (ix *index) clone() *index {
	if ix == nil {
		return &index{literal: map[string][]rule{}, prefixed: map[string][]rule{}}
	}
	return &index{literal: maps.Clone(ix.literal), prefixed: maps.Clone(ix.prefixed)}
}

func (ix *index) collectPrefixLengths() {
	seen := map[int]bool{0: true}
	for prefix := range ix.prefixed {
		if !seen[len(prefix)] {
			seen[len(prefix)] = true
			ix.prefixLengths = append(ix.prefixLengths, len(prefix))
		}
	}
	slices.Sort(ix.prefixLengths)
}
