package mbean

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// A pattern is compared with every bean, so its size is limited.
const (
	maxPattern = 1024
	maxKeys    = 32
)

// Delegate is the name of the bean that describes the MBean server itself.
const Delegate = "JMImplementation:type=MBeanServerDelegate"

// Domain returns the part of an object name before the colon.
func Domain(name string) string {
	domain, _, _ := strings.Cut(name, ":")
	return domain
}

// Properties returns the keys and values of an object name. Quoted values keep their quotes.
func Properties(name string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		_, rest, _ := strings.Cut(name, ":")
		for rest != "" {
			var property string
			property, rest = nextProperty(rest)
			if key, value, _ := strings.Cut(property, "="); !yield(key, value) {
				return
			}
		}
	}
}

// Property returns the value of one key of an object name, or "".
func Property(name, key string) string {
	for k, value := range Properties(name) {
		if k == key {
			return value
		}
	}
	return ""
}

// nextProperty splits a list at its first comma outside quotes.
func nextProperty(list string) (property, rest string) {
	quoted := false
	for i := 0; i < len(list); i++ {
		switch c := list[i]; {
		case c == '\\' && quoted:
			i++
		case c == '"':
			quoted = !quoted
		case c == ',' && !quoted:
			return list[:i], list[i+1:]
		}
	}
	return list, ""
}

type property struct{ key, value string }

// Canonical returns an object name with its keys sorted.
func Canonical(name string) string {
	properties := make([]property, 0, 8)
	for key, value := range Properties(name) {
		properties = append(properties, property{key, value})
	}
	slices.SortFunc(properties, func(a, b property) int { return strings.Compare(a.key, b.key) })
	text, separator := append(make([]byte, 0, 256), Domain(name)...), byte(':')
	for _, p := range properties {
		text = append(append(append(append(text, separator), p.key...), '='), p.value...)
		separator = ','
	}
	return string(text)
}

var quoteEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "*", `\*`, "?", `\?`, "\n", `\n`)

// Sanitize returns a value as Kafka writes it into an object name: in quotes, unless it has only
// ASCII letters, digits, blanks and the characters _-%.
func Sanitize(value string) string {
	for i := range len(value) {
		c := value[i]
		if !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || strings.IndexByte("_-%. \t", c) >= 0) {
			return `"` + quoteEscapes.Replace(strings.ToValidUTF8(value, "?")) + `"`
		}
	}
	return value
}

// Pattern is an object name that may have the wildcards * and ? in its domain and values, and a *
// for further keys.
type Pattern struct {
	text, domain string
	properties   []property
	moreKeys     bool
	wildcards    bool
}

// ParsePattern parses an object name or a pattern. As in Java, "" selects all beans.
func ParsePattern(text string) (Pattern, error) {
	if text == "" {
		text = "*:*"
	}
	domain, rest, _ := strings.Cut(text, ":")
	if rest == "" || strings.HasSuffix(rest, ",") {
		return Pattern{}, errors.New("an object name has the form DOMAIN:KEY=VALUE,KEY=VALUE")
	}
	p := Pattern{text: text, domain: domain, wildcards: strings.ContainsAny(domain, "*?")}
	for rest != "" {
		var item string
		if item, rest = nextProperty(rest); item == "*" && !p.moreKeys {
			p.moreKeys = true
			continue
		}
		key, value, found := strings.Cut(item, "=")
		wildcards, valid := checkValue(value)
		switch {
		case !found || key == "" || strings.ContainsAny(key, ":*?\n") || !valid:
			return Pattern{}, fmt.Errorf("%.100q is not KEY=VALUE", item)
		case slices.ContainsFunc(p.properties, func(other property) bool { return other.key == key }):
			return Pattern{}, fmt.Errorf("the key %.100q is repeated", key)
		case len(p.properties) == maxKeys:
			return Pattern{}, fmt.Errorf("an object name may have %d keys", maxKeys)
		}
		p.properties, p.wildcards = append(p.properties, property{key, value}), p.wildcards || wildcards
	}
	if p.IsPattern() && len(text) > maxPattern {
		return Pattern{}, fmt.Errorf("a pattern may have %d bytes", maxPattern)
	}
	return p, nil
}

func checkValue(value string) (wildcards, valid bool) {
	if !strings.HasPrefix(value, `"`) {
		return strings.ContainsAny(value, "*?"), !strings.ContainsAny(value, "=:\"\n")
	}
	for i := 1; i < len(value); i++ {
		switch value[i] {
		case '\\':
			i++
		case '*', '?':
			wildcards = true
		case '"':
			return wildcards, i == len(value)-1
		}
	}
	return false, false
}

// IsPattern tells whether more than one name can match.
func (p Pattern) IsPattern() bool { return p.moreKeys || p.wildcards }

// Matches tells whether the pattern selects a name.
func (p Pattern) Matches(name string) bool {
	if !wildcardMatch(p.domain, Domain(name)) {
		return false
	}
	if len(p.properties) == 0 {
		return true
	}
	matched := 0
	for key, value := range Properties(name) {
		i := slices.IndexFunc(p.properties, func(own property) bool { return own.key == key })
		switch {
		case i >= 0 && wildcardMatch(p.properties[i].value, value):
			matched++
		case i >= 0 || !p.moreKeys:
			return false
		}
	}
	return matched == len(p.properties)
}

// wildcardMatch goes back only to the last *, so it takes at most len(pattern) * len(text) steps.
// An escaped wildcard stands for itself; the text has the backslash too.
func wildcardMatch(pattern, text string) bool {
	p, t, afterStar, resume := 0, 0, -1, 0
	for t < len(text) {
		switch {
		case p < len(pattern) && pattern[p] == '*':
			p++
			afterStar, resume = p, t
		case p+1 < len(pattern) && pattern[p] == '\\' && strings.HasPrefix(text[t:], pattern[p:p+2]):
			p, t = p+2, t+2
		case p < len(pattern) && pattern[p] != '\\' && (pattern[p] == '?' || pattern[p] == text[t]):
			p, t = p+1, t+1
		case afterStar >= 0:
			resume++
			p, t = afterStar, resume
		default:
			return false
		}
	}
	return strings.Trim(pattern[p:], "*") == ""
}
