package admin

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
)

// maxTopicName is the maximum length of a topic name. The name of a log directory has to fit the
// topic name, a partition number, and the suffix of a deleted or a future log.
const maxTopicName = 249

// ValidateTopicName refuses names that Kafka refuses, with INVALID_TOPIC_EXCEPTION.
func ValidateTopicName(name string) error {
	reason := ""
	switch {
	case name == "":
		reason = "the empty string is not allowed"
	case name == ".", name == "..":
		reason = "'" + name + "' is not allowed"
	case len(name) > maxTopicName:
		reason = "the length of '" + name + "' is longer than the max allowed length 249"
	case strings.ContainsFunc(name, func(r rune) bool { return !legalInTopic(r) }):
		reason = "'" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	default:
		return nil
	}
	return newError(kerr.InvalidTopicException, "Topic name is invalid: %s", reason)
}

func legalInTopic(r rune) bool {
	return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' || r == '-'
}

// Topic names that differ only in '.' and '_' collide, because Kafka replaces '.' with '_' in
// metric names.

// mayCollide tells whether a name has a character that can make it collide with another.
func mayCollide(name string) bool { return strings.ContainsAny(name, "._") }

// collidingSpellings returns name and all names that differ from it only in '.' and '_'. It returns
// nil if there are more than limit.
func collidingSpellings(name string, limit int) []string {
	names := []string{name}
	for i := range len(name) {
		other := "."
		if name[i] == '.' {
			other = "_"
		} else if name[i] != '_' {
			continue
		}
		if 2*len(names) > limit {
			return nil
		}
		for _, n := range names {
			names = append(names, n[:i]+other+n[i+1:])
		}
	}
	return names
}

// collide tells whether two names differ at most in '.' and '_'.
func collide(a, b string) bool {
	return strings.ReplaceAll(a, ".", "_") == strings.ReplaceAll(b, ".", "_")
}
