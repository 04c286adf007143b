package config

import (
	"path/filepath"
	"strings"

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
func ReadProperties(path string) (map[string]string, error) { return textfile.ReadProperties(path) }
