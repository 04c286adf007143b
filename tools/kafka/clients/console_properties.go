package clients

import (
	"slices"
	"strings"

	"barnabas/tools/kafka/connect"
	"barnabas/tools/kafka/options"
)

// consoleProperties configure the console tools' line reader and formatter.
type consoleProperties map[string]string

// readConsoleProperties reads the file that an option names, overridden by --property.
func readConsoleProperties(set *options.Set, option string) (consoleProperties, error) {
	file, err := set.Value(option)
	if err != nil {
		return nil, err
	}
	return connect.ReadOverrides(file, slices.Concat(set.Values("property"), set.Values("formatter-property")))
}

func (p consoleProperties) get(name, def string) string {
	if v, ok := p[name]; ok {
		return v
	}
	return def
}

func (p consoleProperties) boolean(name string, def bool) bool {
	if v, ok := p[name]; ok {
		return strings.EqualFold(strings.TrimSpace(v), "true")
	}
	return def
}
