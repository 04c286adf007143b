package alerting

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"gopkg.in/yaml.v3"

	"barnabas/integration/lane"
	"barnabas/tools/diagnose/finding"
)

// Samples has the values of one scrape of a cluster, by series.
type Samples map[string]string

var client = http.Client{Timeout: time.Minute}

// Scrape reads the metrics listeners at these addresses as one job.
func Scrape(addresses ...string) (Samples, error) {
	samples := Samples{}
	for _, address := range addresses {
		text, err := get("http://" + address + "/metrics")
		if err != nil {
			return nil, err
		}
		target := fmt.Sprintf(`job="kafka",instance=%q`, address)
		samples["up{"+target+"}"] = "1"
		for line := range strings.Lines(text) {
			at := strings.LastIndexByte(line, ' ')
			if at < 0 || line[0] == '#' {
				continue
			}
			name, labels, _ := strings.Cut(line[:at], "{")
			samples[name+"{"+target+","+cmp.Or(labels, "}")] = strings.TrimSpace(line[at:])
		}
	}
	return samples, nil
}

func get(url string) (string, error) {
	resp, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", url, resp.Status)
	}
	text, err := io.ReadAll(resp.Body)
	return string(text), err
}

// heldMinutes is longer than any rule of a finding waits.
const heldMinutes = 25

// Check runs `promtool test rules` on a cluster that went from one scrape to another, and then stayed
// as it was. It returns an error unless, of the watched alerts, exactly those in want fire. before
// may be nil.
func Check(t testing.TB, before, after Samples, watched []string, want ...string) error {
	alerts, read := Shipped(t), map[string]bool{}
	for _, name := range watched {
		require.Contains(t, alerts, name)
		for _, metric := range alerts[name].Metrics() {
			read[metric] = true
		}
	}
	type object = map[string]any
	var series, firing []object
	var shown []string
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if metric, _, _ := strings.Cut(name, "{"); read[metric] {
			values := fmt.Sprintf("%s %s+0x%d", cmp.Or(before[name], "_"), after[name], heldMinutes)
			series = append(series, object{"series": name, "values": values})
			if after[name] != "0" {
				shown = append(shown, name+" "+after[name])
			}
		}
	}
	for _, name := range want {
		firing = append(firing, object{"labels": fmt.Sprintf("{alertname=%q}", name), "value": 1})
	}
	fired := fmt.Sprintf(`max by (alertname) (max_over_time(ALERTS{alertstate="firing",alertname=~%q}[1h]))`, strings.Join(watched, "|"))
	text, err := yaml.Marshal(object{
		"rule_files": []string{repositoryFile(t, rulesFile)},
		"tests": []object{{
			"interval":         "1m",
			"input_series":     series,
			"promql_expr_test": []object{{"expr": fired, "eval_time": fmt.Sprint(heldMinutes, "m"), "exp_samples": firing}},
		}},
	})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "scraped_test.yml")
	require.NoError(t, os.WriteFile(file, text, 0o600))
	out, err := exec.Command(lane.Program(t, "promtool"), "test", "rules", file).CombinedOutput()
	if err != nil {
		return fmt.Errorf("promtool: %w\n%sThe series that are not 0:\n%s", err, out, strings.Join(shown, "\n"))
	}
	return nil
}

// OfFindings returns the names of the alerts that the rules of health and doctor refer to.
func OfFindings() (names []string) {
	for _, section := range finding.Table {
		for _, r := range section.Rules {
			names = append(names, r.Alerts...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
