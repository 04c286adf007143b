// Package alerting reads the shipped alert rules, and evaluates them on scrapes of real brokers with
// Prometheus's promtool.
package alerting

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"
)

// Alert is a shipped rule.
type Alert struct {
	Name string `yaml:"alert"`
	Expr string
}

var metricName = regexp.MustCompile(`\b(?:(?:barnabas|kafka|process)_\w+|up\b)`)

// Metrics returns the names of the metrics that the alert reads.
func (a Alert) Metrics() []string {
	return slices.Compact(slices.Sorted(slices.Values(metricName.FindAllString(a.Expr, -1))))
}

// repositoryFile returns the absolute path of a file, given its path from the repository's root.
// It looks for the file itself, since the nearest go.mod may be that of a nested module.
func repositoryFile(t testing.TB, path string) string {
	dir, err := os.Getwd()
	require.NoError(t, err)
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, path)); err == nil {
			break
		}
	}
	return filepath.Join(dir, path)
}

const rulesFile = "packaging/monitoring/alerts.yml"

// Shipped returns the alerts by name.
func Shipped(t testing.TB) map[string]Alert {
	text, err := os.ReadFile(repositoryFile(t, rulesFile))
	require.NoError(t, err)
	var file struct{ Groups []struct{ Rules []Alert } }
	require.NoError(t, yaml.Unmarshal(text, &file))
	alerts := map[string]Alert{}
	for _, group := range file.Groups {
		for _, a := range group.Rules {
			alerts[a.Name] = a
		}
	}
	return alerts
}
