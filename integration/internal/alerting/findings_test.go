package alerting

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/tools/diagnose/finding"
)

// servedMetrics returns the names in the reference, which is generated from the brokers' table, those
// of the backup's writer, and those that Prometheus and its client library add.
func servedMetrics(t *testing.T) map[string]bool {
	served := map[string]bool{"up": true, "process_start_time_seconds": true, "process_open_fds": true, "process_max_fds": true}
	for _, source := range []struct{ path, pattern, prefix string }{
		{"docs/reference/metrics.md", "(?m)^\\| `(\\w+)` \\|", ""},
		{"app/backupwriter/writer.go", `"(?:gauge|counter)", "(\w+)"`, "barnabas_backup_"},
	} {
		text, err := os.ReadFile(repositoryFile(t, source.path))
		require.NoError(t, err)
		for _, m := range regexp.MustCompile(source.pattern).FindAllSubmatch(text, -1) {
			served[source.prefix+string(m[1])] = true
		}
	}
	return served
}

// gapsOf says what keeps an operator from being alerted of a rule's findings.
func gapsOf(r finding.Rule, alerts map[string]Alert) (gaps []string) {
	switch {
	case r.Severity == finding.Critical && len(r.Alerts) == 0 && r.NoAlert == "":
		gaps = append(gaps, fmt.Sprintf("the critical finding %s has no alert: add a metric and an alert to %s, and name it "+
			"with .alerts(...) in the rule's row, or say with .noAlert(...) why no broker can know of the fault", r.Name, rulesFile))
	case len(r.Alerts) > 0 && r.NoAlert != "":
		gaps = append(gaps, fmt.Sprintf("the finding %s has alerts, and a reason for having none", r.Name))
	}
	for _, name := range r.Alerts {
		if _, shipped := alerts[name]; !shipped {
			gaps = append(gaps, fmt.Sprintf("the finding %s names the alert %s, which is not in %s", r.Name, name, rulesFile))
		}
	}
	return gaps
}

// unservedMetrics says why an alert can never fire.
func unservedMetrics(a Alert, served map[string]bool) (gaps []string) {
	if len(a.Metrics()) == 0 {
		return []string{fmt.Sprintf("the alert %s reads no metric", a.Name)}
	}
	for _, metric := range a.Metrics() {
		if !served[metric] {
			gaps = append(gaps, fmt.Sprintf("the alert %s reads %s, which is not in docs/reference/metrics.md", a.Name, metric))
		}
	}
	return gaps
}

func TestEveryCriticalFindingHasAnAlert(t *testing.T) {
	alerts := Shipped(t)
	for _, section := range finding.Table {
		for _, r := range section.Rules {
			assert.Empty(t, gapsOf(r, alerts))
		}
	}
}

func TestEveryAlertReadsMetricsThatAreServed(t *testing.T) {
	alerts, served := Shipped(t), servedMetrics(t)
	require.NotEmpty(t, alerts)
	for _, name := range slices.Sorted(maps.Keys(alerts)) {
		assert.Empty(t, unservedMetrics(alerts[name], served))
	}
}

func TestAMadeUpFindingIsToldWhatItLacks(t *testing.T) {
	alerts, served := Shipped(t), servedMetrics(t)
	only := func(gaps []string) string {
		require.Len(t, gaps, 1)
		return gaps[0]
	}
	r := finding.Rule{Name: "disk_on_fire", Severity: finding.Critical}
	assert.Contains(t, only(gapsOf(r, alerts)), "the critical finding disk_on_fire has no alert")

	r.Alerts = []string{"BarnabasDiskOnFire"}
	assert.Contains(t, only(gapsOf(r, alerts)), "names the alert BarnabasDiskOnFire, which is not in")

	added := Alert{"BarnabasDiskOnFire", "barnabas_disk_celsius > 200"}
	alerts[added.Name] = added
	assert.Empty(t, gapsOf(r, alerts))
	assert.Contains(t, only(unservedMetrics(added, served)), "reads barnabas_disk_celsius, which is not in")

	served["barnabas_disk_celsius"] = true
	assert.Empty(t, unservedMetrics(added, served))
}
