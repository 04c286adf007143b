// Package mbean is what JMX, Jolokia and Cruise Control's reporter read: a table of MBeans with the
// values of one moment, and the object name patterns that select from it.
package mbean

import (
	"hash/maphash"
	"iter"
	"slices"
	"sync"
)

// Bean is one MBean.
type Bean struct {
	Name        string // the object name, with its keys in Kafka's order
	Class       string
	Description string
	Attributes  []Attribute
}

// Attribute is a read-only attribute. Its value is an int8, int32, int64, float64, string, TimeUnit
// or MemoryUsage.
type Attribute struct {
	Name  string
	Type  string // as Java declares it, such as long or java.lang.Object
	Value any
}

// TimeUnit is a constant of java.util.concurrent.TimeUnit.
type TimeUnit string

// MemoryUsage is java.lang.management.MemoryUsage, in bytes. -1 stands for undefined.
type MemoryUsage struct{ Committed, Init, Max, Used int64 }

// Items returns the items in the order of their names.
func (m MemoryUsage) Items() iter.Seq2[string, any] {
	return func(yield func(string, any) bool) {
		_ = yield("committed", m.Committed) && yield("init", m.Init) && yield("max", m.Max) && yield("used", m.Used)
	}
}

// Value returns the value of an attribute, or nil if the bean has none of that name.
func (b *Bean) Value(attribute string) any {
	for i := range b.Attributes {
		if b.Attributes[i].Name == attribute {
			return b.Attributes[i].Value
		}
	}
	return nil
}

// Table is a set of beans. It does not change, and is safe for concurrent use.
type Table struct {
	beans   []Bean
	indexed sync.Once
	index   map[uint64]int32 // by hashOf
}

// NewTable takes over beans, whose names are valid and distinct.
func NewTable(beans []Bean) *Table { return &Table{beans: beans} }

// Len returns the number of beans.
func (t *Table) Len() int { return len(t.beans) }

// Find returns the bean of a name whose keys may be in any order, or nil.
func (t *Table) Find(name string) *Bean {
	t.indexed.Do(func() {
		t.index = make(map[uint64]int32, len(t.beans))
		for i := range t.beans {
			t.index[hashOf(t.beans[i].Name)] = int32(i)
		}
	})
	i, found := t.index[hashOf(name)]
	if !found || t.beans[i].Name != name && Canonical(t.beans[i].Name) != Canonical(name) {
		return nil
	}
	return &t.beans[i]
}

var seed = maphash.MakeSeed()

// hashOf does not depend on the order of the keys, so no name has to be sorted for the index.
func hashOf(name string) uint64 {
	sum := maphash.String(seed, Domain(name))
	for key, value := range Properties(name) {
		sum += (maphash.String(seed, key) | 1) * maphash.String(seed, value)
	}
	return sum
}

// Query returns the beans that match.
func (t *Table) Query(p Pattern) []*Bean {
	if !p.IsPattern() {
		if b := t.Find(p.text); b != nil {
			return []*Bean{b}
		}
		return nil
	}
	var found []*Bean
	for i := range t.beans {
		if p.Matches(t.beans[i].Name) {
			found = append(found, &t.beans[i])
		}
	}
	return found
}

// Domains returns the domains of all beans.
func (t *Table) Domains() []string {
	var domains []string
	for i := range t.beans {
		if d := Domain(t.beans[i].Name); !slices.Contains(domains, d) {
			domains = append(domains, d)
		}
	}
	return domains
}
