package kerberos

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"barnabas/internal/security/javaregexp"
)

// Rules is sasl.kerberos.principal.to.local.rules, which maps principals to short names. The first
// rule that applies wins; a principal that matches none is rejected.
type Rules struct {
	realm string // the default realm
	rules []rule
}

// rule is DEFAULT, or RULE:[components:format](whole)s/part/replacement/g/L.
type rule struct {
	text       string
	isDefault  bool
	components int
	format     string
	// matchPattern is the pattern that a name must match, or nil to match any name. part finds the
	// text to replace, and is nil if the rule replaces nothing.
	matchPattern, replacePattern *regexp.Regexp
	replacement                  string
	replaceAll                   bool
	changeCase                   func(string) string
}

var ruleForm = regexp.MustCompile(`^(?:(DEFAULT)|RULE:\[(\d*):([^\]]*)\](\(([^)]*)\))?(s/([^/]*)/([^/]*)/(g)?)?/?([LU])?)`)

// ParseRules parses a list of rules. It also rejects a replacement that refers to a missing group,
// which would otherwise fail only when the rule is applied.
func ParseRules(list []string, defaultRealm string) (*Rules, error) {
	rules := &Rules{realm: defaultRealm}
	for _, text := range list {
		r, err := parseRule(text)
		if err != nil {
			return nil, fmt.Errorf("sasl.kerberos.principal.to.local.rules: rule %q: %w", text, err)
		}
		rules.rules = append(rules.rules, r)
	}
	return rules, nil
}

func parseRule(text string) (r rule, err error) {
	found := ruleForm.FindStringSubmatch(text)
	if found == nil {
		return r, errors.New("neither DEFAULT nor of the form RULE:[n:string](regexp)s/pattern/replacement/g/L")
	}
	if rest := text[len(found[0]):]; rest != "" {
		return r, fmt.Errorf("unexpected text %q after the rule", rest)
	}
	r = rule{text: text, isDefault: found[1] != "", format: found[3], replacement: found[8], replaceAll: found[9] != "", changeCase: changeCase[found[10]]}
	if r.isDefault {
		return r, nil
	}
	if r.components, err = strconv.Atoi(found[2]); err != nil {
		return r, errors.New("invalid number of components")
	}
	if found[4] != "" {
		if r.matchPattern, err = regexp.Compile(`\A(?:` + found[5] + `)\z`); err != nil {
			return r, err
		}
	}
	if found[6] != "" {
		if r.replacePattern, err = regexp.Compile(found[7]); err == nil {
			err = javaregexp.CheckReplacement(r.replacePattern, r.replacement)
		}
	}
	return r, err
}

var changeCase = map[string]func(string) string{"": func(s string) string { return s }, "L": strings.ToLower, "U": strings.ToUpper}

// ShortName maps a principal to its short name.
func (r *Rules) ShortName(n Name) (string, error) {
	for _, rule := range r.rules {
		short, applies, err := rule.apply(n, r.realm)
		if err != nil {
			return "", err
		}
		if applies {
			return short, nil
		}
	}
	return "", fmt.Errorf("no rule of sasl.kerberos.principal.to.local.rules applies to %s", n)
}

func (r *rule) apply(n Name, defaultRealm string) (short string, applies bool, err error) {
	if r.isDefault {
		return n.Primary, n.Realm == defaultRealm, nil
	}
	parts := []string{n.Realm, n.Primary}
	if n.Instance != "" {
		parts = append(parts, n.Instance)
	}
	if len(parts)-1 != r.components {
		return "", false, nil
	}
	if short, err = format(r.format, parts); err != nil {
		return "", false, fmt.Errorf("rule %s: %w", r.text, err)
	}
	if r.matchPattern != nil && !r.matchPattern.MatchString(short) {
		return "", false, nil
	}
	if r.replacePattern != nil {
		short = javaregexp.Replace(r.replacePattern, short, r.replacement, r.replaceAll)
	}
	if short == "" || strings.ContainsAny(short, "/@") {
		return "", false, fmt.Errorf("rule %s produces the invalid short name %q for %s", r.text, short, n)
	}
	return r.changeCase(short), true, nil
}

// format replaces $0, $1 and $2 in text with the corresponding elements of parts. All digits after
// a $ belong to the index.
func format(text string, parts []string) (string, error) {
	var out strings.Builder
	for {
		before, after, more := strings.Cut(text, "$")
		out.WriteString(before)
		if !more {
			return out.String(), nil
		}
		text = strings.TrimLeft(after, "0123456789")
		number := after[:len(after)-len(text)]
		n, err := strconv.Atoi(number)
		if err != nil || n >= len(parts) {
			return "", fmt.Errorf("the principal has no component $%s", number)
		}
		out.WriteString(parts[n])
	}
}
