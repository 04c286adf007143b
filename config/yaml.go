package config

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"barnabas/config/textfile"
)

// readYAML reads a broker's YAML file. Nested keys are joined by dots, and list items by commas.
//
// It walks the parser's nodes instead of decoding them into Go values. Decoding would guess types
// (the version 3.0 becomes 3, and the password 012345 an octal number), lose the line numbers, and
// take quadratic time to check for duplicate keys.
func readYAML(path string) (map[string]string, error) {
	text, err := textfile.YAML.Read(path)
	if err != nil {
		return nil, err
	}
	if maxYAMLValues(text) > textfile.MaxYAMLValues {
		return nil, fmt.Errorf("%s has more than %d lines and list items, the limit", path, textfile.MaxYAMLValues)
	}
	f := yamlFlattener{set: map[string]string{}, lines: map[string]int{}}
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		if err := documents.Decode(&document); errors.Is(err, io.EOF) {
			return f.set, nil
		} else if err != nil {
			return nil, fmt.Errorf("%s: %s", path, textfile.Excerpt(err.Error()))
		}
		if err := f.document(document.Content[0]); err != nil {
			return nil, fmt.Errorf("%s, %w", path, err)
		}
	}
}

// maxYAMLValues returns an upper bound on the number of values in a YAML text, without parsing it.
// The parser needs 200 bytes of memory for each value.
func maxYAMLValues(text []byte) int {
	n := 0
	for _, separator := range []string{"\n", ",", "[", "{", "- ", "? "} {
		n += bytes.Count(text, []byte(separator))
	}
	return n
}

// yamlFlattener collects the configs of a YAML file as a flat map with dotted keys.
type yamlFlattener struct {
	set           map[string]string
	lines         map[string]int // the line on which each key was set
	values, bytes int            // values and bytes count what has been visited so far, with aliases expanded.
}

func yamlError(n *yaml.Node, key, format string, args ...any) error {
	if key != "" {
		key = textfile.Excerpt(key) + ": "
	}
	return fmt.Errorf("line %d: %s%s", n.Line, key, fmt.Sprintf(format, args...))
}

func (f *yamlFlattener) document(root *yaml.Node) error {
	switch {
	case root.Tag == "!!null":
		return nil
	case len(f.set) > 0:
		return yamlError(root, "", "a second YAML document begins; remove the --- before it")
	case root.Kind != yaml.MappingNode:
		return yamlError(root, "", "expected lines of the form `key: value`; a file of key=value lines must not be named .yaml")
	}
	return f.node("", root, 0)
}

// visit counts a node against the limits on a file's size and depth. It returns the node or, for an
// alias, the node that the alias refers to.
func (f *yamlFlattener) visit(key string, n *yaml.Node, depth int) (*yaml.Node, error) {
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	f.values++
	f.bytes += len(key) + len(n.Value)
	switch {
	case depth > textfile.MaxDepth:
		return nil, yamlError(n, "", "nested deeper than %d levels, the limit", textfile.MaxDepth)
	case f.values > textfile.MaxYAMLValues || f.bytes > textfile.MaxYAMLBytes:
		return nil, yamlError(n, "", "more than %d values or %d MiB with aliases expanded, the limit",
			textfile.MaxYAMLValues, textfile.MaxYAMLBytes>>20)
	case n.Style&yaml.TaggedStyle != 0 && !slices.Contains(yamlTags, n.Tag):
		return nil, yamlError(n, key, "YAML tags are not supported; put a value that begins with ! in quotes")
	case n.Anchor != "" && n.Tag == "!!null" && n.Value == "":
		return nil, yamlError(n, key, "an anchor without a value; put a value that begins with & in quotes")
	}
	return n, nil
}

var yamlTags = []string{"!!str", "!!int", "!!float", "!!bool", "!!timestamp", "!!null", "!!binary", "!!seq", "!!map"}

func (f *yamlFlattener) node(key string, n *yaml.Node, depth int) error {
	n, err := f.visit(key, n, depth)
	if err != nil {
		return err
	}
	var value string
	switch {
	case n.Kind == yaml.ScalarNode:
		value, err = scalar(key, n)
	case n.Kind == yaml.SequenceNode:
		value, err = f.formatList(key, n, depth)
	case key == "listener.security.protocol.map" || key == connectionsOverrides:
		value, err = f.formatPairs(key, n, depth)
	default:
		return f.forEachEntry(key, n, depth, map[string]bool{}, func(name string, child *yaml.Node) error {
			if key != "" {
				name = key + "." + name
			}
			return f.node(name, child, depth+1)
		})
	}
	if err != nil {
		return err
	}
	if other, twice := f.set[key]; twice && other != value {
		return yamlError(n, key, "set to another value in line %d; remove one of the two", f.lines[key])
	}
	f.set[key], f.lines[key] = value, n.Line
	return nil
}

// forEachEntry calls the function each for every entry of a mapping, and then for the entries that
// YAML's merge key (<<) adds to it. It skips the names in done, which an earlier entry has
// overridden.
func (f *yamlFlattener) forEachEntry(key string, n *yaml.Node, depth int, done map[string]bool, each func(string, *yaml.Node) error) error {
	var merged []*yaml.Node
	lines := map[string]int{}
	for pair := range slices.Chunk(n.Content, 2) {
		name, value := pair[0], pair[1]
		if name.Kind == yaml.AliasNode {
			name = name.Alias
		}
		if name.Kind != yaml.ScalarNode {
			return yamlError(name, key, "a key must be a plain value; put a value that begins with { in quotes")
		}
		if first, twice := lines[name.Value]; twice {
			return yamlError(name, strings.TrimPrefix(key+"."+name.Value, "."), "already set in line %d; remove one of the two", first)
		}
		lines[name.Value] = name.Line
		var err error
		switch {
		case name.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = value.Content
		case name.Tag == "!!merge":
			merged = []*yaml.Node{value}
		case done[name.Value]:
			_, err = f.visit(name.Value, value, depth)
		default:
			done[name.Value] = true
			err = each(name.Value, value)
		}
		if err != nil {
			return err
		}
	}
	for _, m := range merged {
		m, err := f.visit(key, m, depth+1)
		if err != nil {
			return err
		}
		if m.Kind != yaml.MappingNode {
			return yamlError(m, key, "<< takes mappings only")
		}
		if err := f.forEachEntry(key, m, depth+1, done, each); err != nil {
			return err
		}
	}
	return nil
}

func (f *yamlFlattener) formatList(key string, n *yaml.Node, depth int) (string, error) {
	var items []string
	for _, child := range n.Content {
		item, err := f.listItemText(key, child, depth+1)
		if err != nil {
			return "", err
		}
		items = append(items, item)
	}
	// super.users is separated by semicolons, because a principal may be a distinguished name with
	// commas.
	if key == "super.users" {
		return strings.Join(items, ";"), nil
	}
	return strings.Join(items, ","), nil
}

// formatPairs formats a YAML mapping in Kafka's form name:value,name:value.
func (f *yamlFlattener) formatPairs(key string, n *yaml.Node, depth int) (string, error) {
	var items []string
	err := f.forEachEntry(key, n, depth, map[string]bool{}, func(name string, child *yaml.Node) error {
		item, err := f.listItemText(key+"."+name, child, depth+1)
		items = append(items, name+":"+item)
		return err
	})
	return strings.Join(items, ","), err
}

func (f *yamlFlattener) listItemText(key string, n *yaml.Node, depth int) (string, error) {
	n, err := f.visit(key, n, depth)
	switch {
	case err != nil:
		return "", err
	case n.Kind != yaml.ScalarNode:
		return "", yamlError(n, key, "a list may hold plain values only")
	case n.Tag == "!!null":
		return "", yamlError(n, key, "an item has no value")
	}
	return scalar(key, n)
}

func scalar(key string, n *yaml.Node) (string, error) {
	switch n.Tag {
	case "!!null":
		return "", nil
	case "!!binary":
		value, err := base64.StdEncoding.DecodeString(n.Value)
		if err != nil {
			return "", yamlError(n, key, "%v", err)
		}
		return string(value), nil
	}
	return n.Value, nil
}
