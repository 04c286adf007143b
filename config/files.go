package config

import (
	"path/filepath"
	"strings"

	"barnabas/config/textfile"
)

// readFile reads a broker's config file, as YAML or properties according to its extension. An empty
// path yields no configs.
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

// ReadProperties reads a .properties file. A file that is not valid UTF-8 is read as Latin-1, the
// encoding that Java expects.
func ReadProperties(path string) (map[string]string, error) { return textfile.ReadProperties(path) }
