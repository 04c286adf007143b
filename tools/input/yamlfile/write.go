package yamlfile

import (
	"regexp"
	"strings"
	"unicode"

	"gopkg.in/yaml.v3"

	"barnabas/internal/base/printable"
)

// typedInYAML11 matches the plain scalars that are not strings to a parser of YAML 1.1.
// The encoder quotes only those of YAML 1.2.
var typedInYAML11 = regexp.MustCompile(`^(` + strings.Join([]string{
	`(?i:y|n|yes|no|on|off)|=|<<`,
	`[-+]?(0b[01_]+|0x[0-9a-fA-F_]+)`,
	`[-+]?([0-9][0-9_]*(:[0-5]?[0-9])*(\.[0-9_]*)?|\.[0-9_]+)([eE][-+]?[0-9]+)?`,
	`\d{4}-\d\d?-\d\d?(([Tt]| +)\d\d?:\d\d:\d\d(\.\d*)?( *(Z|[-+]\d\d?(:\d\d)?))?)?`,
}, "|") + `)$`)

// String returns a node that readers of YAML 1.1 and 1.2 both take as the text.
func String(text string) *yaml.Node {
	node := &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
	if typedInYAML11.MatchString(text) || strings.ContainsFunc(text, printable.Hidden) || strings.ContainsFunc(text, LooksPasted) {
		node.Style = yaml.DoubleQuotedStyle
	}
	return node
}

// LooksPasted reports whether r is a curly quote, or a space or line break outside ASCII. Without
// quotes around it, such a character is more likely to be a mistake.
func LooksPasted(r rune) bool {
	return r > unicode.MaxASCII && unicode.In(r, unicode.Z, unicode.Cf, unicode.Pi, unicode.Pf)
}
