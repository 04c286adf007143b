package config

import (
	"fmt"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/magiconair/properties"
	"gopkg.in/yaml.v3"

	"barnabas/textfile"
)

// readFile reads a broker's file, in the form that its name tells; no path is no settings.
func readFile(path string) (map[string]string, error) {
	if path == "" {
		return map[string]string{}, nil
	}
	if ext := strings.ToLower(filepath.Ext(path)); ext == ".yaml" || ext == ".yml" {
		return readYAML(path)
	}
	set, err := ReadProperties(path)
	for name, value := range set {
		set[name] = strings.TrimSpace(value)
	}
	return set, err
}

// ReadProperties reads a .properties file. What is not UTF-8 is Latin-1, the encoding that Java expects of such files.
func ReadProperties(path string) (map[string]string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	if !utf8.Valid(text) {
		loader.Encoding = properties.ISO_8859_1
	}
	p, err := loader.LoadBytes(append(text, '\n')) // Java takes a backslash at the very end, the library only before the end of a line
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return p.Map(), nil
}

func readYAML(path string) (map[string]string, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	var tree map[string]any
	if err = yaml.Unmarshal(text, &document); err == nil {
		asWritten(&document)
		err = document.Decode(&tree)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	set := map[string]string{}
	return set, flatten(set, "", tree)
}

// asWritten keeps YAML from guessing types, which are the table's to know: the version 3.0 would become 3, and the password 012345 an octal number.
func asWritten(n *yaml.Node) {
	switch n.Tag {
	case "!!int", "!!float", "!!bool", "!!timestamp":
		n.Tag = "!!str"
	}
	for _, child := range n.Content {
		asWritten(child)
	}
}

// flatten joins nested YAML keys by dots and list items by commas.
func flatten(set map[string]string, prefix string, node any) error {
	switch n := node.(type) {
	case map[string]any:
		for name, child := range n {
			key := name
			if prefix != "" {
				key = prefix + "." + name
			}
			if err := flatten(set, key, child); err != nil {
				return err
			}
		}
	case []any:
		items := make([]string, len(n))
		for i, item := range n {
			switch item.(type) {
			case map[string]any, []any:
				return fmt.Errorf("%s: a list may hold plain values only", prefix)
			}
			items[i] = fmt.Sprint(item)
		}
		set[prefix] = strings.Join(items, ",")
	case nil:
		set[prefix] = ""
	default:
		set[prefix] = fmt.Sprint(n)
	}
	return nil
}
