package faults

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicFilter finds a topic in requests, which name it or have its id. An empty name matches all.
type topicFilter struct {
	name string
	id   [16]byte // zero if the topic does not exist
}

func (f topicFilter) isIn(req kmsg.Request) bool {
	if m, ok := req.(*kmsg.MetadataRequest); ok && (m.Topics == nil || m.Version == 0 && len(m.Topics) == 0) {
		return true // it asks for all topics
	}
	return f.name == "" || f.isBelow(reflect.ValueOf(req).Elem())
}

func (f topicFilter) isBelow(v reflect.Value) bool {
	return slices.ContainsFunc(entries(v, requestLists["Topics"]...), f.matches) ||
		slices.ContainsFunc(entries(v, "Groups", "Transactions"), f.isBelow)
}

// matches reports whether an entry in a list of topics is the filter's.
func (f topicFilter) matches(entry reflect.Value) bool {
	name := entry
	if entry.Kind() == reflect.Struct {
		if id := entry.FieldByName("TopicID"); id.IsValid() && !id.IsZero() && id.Interface() == f.id {
			return true
		}
		name = reflect.Indirect(entry.FieldByName("Topic"))
	}
	return f.name == "" || name.IsValid() && name.String() == f.name
}

// entries returns the elements of those of the named lists that v has.
func entries(v reflect.Value, lists ...string) (all []reflect.Value) {
	if v.Kind() != reflect.Struct {
		return nil
	}
	for _, name := range lists {
		if list := v.FieldByName(name); list.Kind() == reflect.Slice {
			for i := range list.Len() {
				all = append(all, list.Index(i))
			}
		}
	}
	return all
}
