package metrics

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"

	"barnabas/integration/lane"
)

// alertTests is the part of alerts_test.yml that says which alerts fire.
type alertTests struct {
	Tests []struct {
		Name, Interval string
		Series         []struct{ Series, Values string } `yaml:"input_series"`
		Checks         []struct {
			Time   string `yaml:"eval_time"`
			Alert  string `yaml:"alertname"`
			Firing []struct {
				Labels map[string]string `yaml:"exp_labels"`
			} `yaml:"exp_alerts"`
		} `yaml:"alert_rule_test"`
	}
}

// Every unit test of the rules runs again with the labels that Kubernetes' scrape configs add. The same
// alerts must fire, and each as often as without those labels.
func TestTheAlertRulesPassTheirUnitTestsWithTheLabelsOfPods(t *testing.T) {
	promtool := lane.Program(t, "promtool")
	var plain alertTests
	require.NoError(t, yaml.Unmarshal([]byte(read(t, monitoring+"alerts_test.yml")), &plain))
	require.NotEmpty(t, plain.Tests)

	const added = `instance="$1",namespace="kafka",container="broker",endpoint="metrics",pod="pod-$1",node="node-$1",rack="rack-$1"`
	const firing = `count without (alertname, alertstate, namespace, container, endpoint, pod, node, rack) (ALERTS{alertname=%q,alertstate="firing"})`
	instance := regexp.MustCompile(`instance="([^"]+)"`)
	type object = map[string]any
	var tests []object
	for _, test := range plain.Tests {
		var series, checks []object
		for _, s := range test.Series {
			require.Regexp(t, instance, s.Series)
			series = append(series, object{"series": instance.ReplaceAllString(s.Series, added), "values": s.Values})
		}
		for _, check := range test.Checks {
			var samples []object
			for _, alert := range check.Firing {
				var labels []string
				for name, value := range alert.Labels {
					labels = append(labels, fmt.Sprintf("%s=%q", name, value))
				}
				samples = append(samples, object{"labels": "{" + strings.Join(labels, ",") + "}", "value": 1})
			}
			checks = append(checks, object{"expr": fmt.Sprintf(firing, check.Alert), "eval_time": check.Time, "exp_samples": samples})
		}
		tests = append(tests, object{"name": test.Name, "interval": test.Interval, "input_series": series, "promql_expr_test": checks})
	}
	rules, err := filepath.Abs(monitoring + "alerts.yml")
	require.NoError(t, err)
	text, err := yaml.Marshal(object{"rule_files": []string{rules}, "tests": tests})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "pods_test.yml")
	require.NoError(t, os.WriteFile(file, text, 0o600))
	out, err := exec.Command(promtool, "test", "rules", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// A query that drops only instance keeps pod, and so has one result for each broker.
func TestNoShippedQueryTakesInstanceForTheOnlyLabelOfABroker(t *testing.T) {
	dropsInstance := regexp.MustCompile(`(without|ignoring) *\([^)]*\binstance\b[^)]*\)`)
	for _, file := range []string{"alerts.yml", "dashboard.json"} {
		for _, dropped := range dropsInstance.FindAllString(read(t, monitoring+file), -1) {
			assert.Contains(t, dropped, "instance, pod, node, rack, kubernetes_pod_name, statefulset_kubernetes_io_pod_name", file)
		}
	}
}
