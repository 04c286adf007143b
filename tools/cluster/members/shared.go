package members

import (
	"slices"
	"strings"
	"unicode"
)

// Shared names two members that subscribe to one topic, and seem to be different applications.
type Shared struct {
	Topic      string
	Clients    [2]string // for display
	Difference string    // completes "they have"
}

// FindShared compares the subscribers of each topic with its first one. Two applications with
// default client ids and the same topics cannot be told from two instances of one.
func (g Group) FindShared() (Shared, bool) {
	first := map[string]Member{}
	for _, m := range g.Members {
		m.Topics = slices.Sorted(slices.Values(m.Topics))
		for _, topic := range m.Topics {
			other, seen := first[topic]
			if !seen {
				first[topic] = m
				continue
			}
			difference := differenceOf(other, m)
			if difference != "" {
				return Shared{topic, [2]string{other.Client, m.Client}, difference}, true
			}
		}
	}
	return Shared{}, false
}

func differenceOf(a, b Member) string {
	nameA, nameB := applicationName(a.ClientID), applicationName(b.ClientID)
	switch {
	case nameA != "" && nameB != "" && nameA != nameB:
		return "unrelated client ids"
	case !slices.Equal(a.Topics, b.Topics):
		return "different subscriptions"
	}
	return ""
}

// applicationName returns the first word of a client id, or "" if that may be part of a random id.
func applicationName(clientID string) string {
	const shortest = 4
	word, _, _ := strings.Cut(strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return ' '
	}, clientID), " ")
	word = strings.TrimRightFunc(word, unicode.IsDigit) // the number of an instance
	hexadecimal := strings.Trim(word, "abcdef") == ""
	if len(word) < shortest || hexadecimal || strings.ContainsFunc(word, unicode.IsDigit) {
		return ""
	}
	return word
}
