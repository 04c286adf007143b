package ssl

import (
	"fmt"
	"regexp"
	"strings"

	"barnabas/internal/security/javaregexp"
)

// Mapping is ssl.principal.mapping.rules (KIP-371), which maps a certificate's distinguished name
// to a principal name. The first rule that matches the whole name is applied. A name that matches
// no rule is rejected.
type Mapping struct{ rules []rule }

// rule is one mapping rule, RULE:pattern/replacement/[LU]. If whole is nil, it is the rule DEFAULT,
// which leaves the name unchanged.
type rule struct {
	// matchPattern and part are the same pattern. whole must match the entire name, and part finds
	// the text to replace.
	matchPattern, replacePattern *regexp.Regexp
	replacement                  string
	changeCase                   func(string) string
}

func unchanged(s string) string { return s }

// toLower and toUpper change case as Java does, which maps each of İ and ß to two characters.
func toLower(s string) string { return strings.ToLower(strings.ReplaceAll(s, "İ", "i\u0307")) }
func toUpper(s string) string { return strings.ToUpper(strings.ReplaceAll(s, "ß", "SS")) }

// ParseMapping reads a list of rules.
func ParseMapping(text string) (*Mapping, error) {
	m := &Mapping{}
	for rest := strings.TrimSpace(text); rest != ""; {
		r, after, err := parseRule(rest)
		if err != nil {
			return nil, invalid("ssl.principal.mapping.rules", err)
		}
		if r != nil {
			m.rules = append(m.rules, *r)
		}
		rest = strings.TrimLeft(after, " \t\r\n")
	}
	return m, nil
}

// parseRule parses the first rule of a list and consumes the comma after it. r is nil if that rule
// is empty.
func parseRule(text string) (r *rule, rest string, err error) {
	rest = text
	if after, ok := strings.CutPrefix(text, "DEFAULT"); ok {
		r, rest = &rule{changeCase: unchanged}, after
	} else if after, ok := strings.CutPrefix(text, "RULE:"); ok {
		if r, rest, err = parseReplacement(after); err != nil {
			return nil, "", err
		}
	}
	rest = strings.TrimLeft(rest, " \t\r\n")
	if after, more := strings.CutPrefix(rest, ","); more {
		return r, after, nil
	}
	if rest != "" {
		return nil, "", fmt.Errorf("invalid rule: %q", text)
	}
	return r, "", nil
}

func parseReplacement(text string) (r *rule, rest string, err error) {
	pattern, rest, ended := upToSlash(text)
	r = &rule{changeCase: unchanged}
	if ended {
		r.replacement, rest, ended = upToSlash(rest)
	}
	if !ended {
		return nil, "", fmt.Errorf("invalid rule: %q", "RULE:"+text)
	}
	switch {
	case strings.HasPrefix(rest, "L"):
		r.changeCase, rest = toLower, rest[1:]
	case strings.HasPrefix(rest, "U"):
		r.changeCase, rest = toUpper, rest[1:]
	}
	if r.replacePattern, err = regexp.Compile(pattern); err == nil {
		r.matchPattern, err = regexp.Compile(`\A(?:` + pattern + `)\z`)
	}
	return r, rest, err
}

// upToSlash splits at the first slash that has no backslash before it.
func upToSlash(text string) (before, after string, found bool) {
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '/':
			return text[:i], text[i+1:], true
		}
	}
	return text, "", false
}

// Name is the principal's name for a distinguished name.
func (m *Mapping) Name(distinguished string) (string, error) {
	for _, r := range m.rules {
		if r.matchPattern == nil {
			return distinguished, nil
		}
		if r.matchPattern.MatchString(distinguished) {
			return r.changeCase(javaregexp.Replace(r.replacePattern, distinguished, r.replacement, true)), nil
		}
	}
	return "", fmt.Errorf("no rule of ssl.principal.mapping.rules applies to %s", distinguished)
}
