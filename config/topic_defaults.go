package config

import (
	"strconv"
	"strings"
)

// DefaultDeleteRetention is the built-in default of delete.retention.ms. It is 7 days, and not Kafka's one
// day, so that a stopped group still has its tombstones for as long as it has its offsets.
const DefaultDeleteRetention = "604800000"

// TopicDefault returns a topic key's default on this broker: the value of its first synonym that is
// set, or else the built-in default. from names that synonym, or is empty.
func (v *Values) TopicDefault(name string) (value string, from string) {
	k := Topic.Lookup(name)
	if k == nil {
		return "", ""
	}
	for _, s := range k.Synonyms {
		// An empty value counts as set: an empty cleanup policy does not mean "delete".
		if set, ok := v.set[s.Name]; ok {
			// The value of a dynamic config may have spaces around it.
			return s.Convert(strings.TrimSpace(set)), s.Name
		}
	}
	if k.Default == nil {
		return "", ""
	}
	return *k.Default, ""
}

// Convert returns a synonym's value in the unit of the topic key; a negative value, which means no
// limit, stays -1.
func (s Synonym) Convert(value string) string {
	if s.Factor == 0 {
		return value
	}
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
	if err != nil {
		return value
	}
	if n < 0 {
		return "-1"
	}
	return strconv.FormatInt(n*s.Factor, 10)
}
