package console

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// prometheus is the address of a Prometheus that evaluates the shipped alert rules.
type prometheus string

func startPrometheus(t *testing.T, targets []string) prometheus {
	dir, address := t.TempDir(), cluster.FreeAddr(t)
	rules, err := filepath.Abs("../../../packaging/monitoring/alerts.yml")
	require.NoError(t, err)
	config := fmt.Sprintf("global: {scrape_interval: 5s, evaluation_interval: 2s}\nrule_files: [%q]\n"+
		"scrape_configs: [{job_name: kafka, static_configs: [{targets: ['%s']}]}]\n", rules, strings.Join(targets, "', '"))
	file := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	var output strings.Builder
	cmd := exec.Command(lane.Program(t, "prometheus"), "--config.file="+file, "--storage.tsdb.path="+dir, "--web.listen-address="+address)
	cmd.Stdout, cmd.Stderr = &output, &output
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if text := output.String(); t.Failed() {
			t.Logf("end of the output of Prometheus:\n%s", text[max(0, len(text)-500):])
		}
	})
	return prometheus(address)
}

// query returns one label of each series in the result.
func (p prometheus) query(expression, label string) (values []string, _ error) {
	body := responseBody("http://" + string(p) + "/api/v1/query?query=" + url.QueryEscape(expression))
	var response struct {
		Status string
		Data   struct {
			Result []struct{ Metric map[string]string }
		}
	}
	if json.Unmarshal([]byte(body), &response) != nil || response.Status != "success" {
		return nil, fmt.Errorf("the query %s failed: %s", expression, body)
	}
	for _, series := range response.Data.Result {
		values = append(values, series.Metric[label])
	}
	return values, nil
}

// awaitScrapes waits until each broker has a sample, which rules compare later ones with.
func (p prometheus) awaitScrapes(t *testing.T, brokers int) {
	cluster.Eventually(t, patience, func() bool {
		scraped, _ := p.query("kafka_server_kafkaserver_brokerstate", "instance")
		return len(scraped) == brokers
	}, "Prometheus has scraped every broker")
}
