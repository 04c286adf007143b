package jmx

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"barnabas/broker/metrics/mbean"
	"barnabas/integration/lane"
)

// readings are the metric values that a JMX client reads, keyed by that client's names for them.
type readings map[string]float64

func (r readings) add(name, value string) {
	if v, err := strconv.ParseFloat(value, 64); err == nil {
		r[name] = v
	}
}

// clients are the JMX clients under test. Each reads both brokers concurrently, so it must use
// assert and not require.
var clients = map[string]func(*testing.T, jmxBroker) readings{
	"JmxTool": jmxTool, "exporter": readWithJMXExporter, "jmxfetch": jmxfetch, "Jolokia": jolokia,
}

func serviceURL(w jmxBroker) string { return "service:jmx:rmi:///jndi/rmi://" + w.jmx + "/jmxrmi" }

func jmxTool(t *testing.T, w jmxBroker) readings {
	found := readings{}
	for line := range strings.Lines(java(t, "-cp", lane.KafkaJars(t, "3.9.1")+"/*", "org.apache.kafka.tools.JmxTool", "--jmx-url", serviceURL(w),
		"--one-time", "true", "--report-format", "properties", "--object-name", "kafka.*:name=*,*", "--object-name", "kafka.server:type=socket-server-metrics,listener=SASL,*")) {
		if i := strings.LastIndex(line, "="); i > 0 {
			found.add(line[:i], strings.TrimSpace(line[i+1:]))
		}
	}
	return found
}

func tempFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	assert.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

var web = http.Client{Timeout: patience}

func bodyOf(resp *http.Response, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	return io.ReadAll(resp.Body)
}

// readWithJMXExporter uses the rules file in $BARNABAS_EXPORTER_RULES, or else exports every
// attribute.
func readWithJMXExporter(t *testing.T, w jmxBroker) readings {
	var rules []byte
	if file := os.Getenv("BARNABAS_EXPORTER_RULES"); file != "" {
		var err error
		rules, err = os.ReadFile(file)
		assert.NoError(t, err)
	}
	address := fmt.Sprintf("127.0.0.1:%d", lane.Port(t))
	config := fmt.Sprintf("hostPort: %s\nwhitelistObjectNames: ['kafka.*:*']\n%s", w.jmx, rules)
	cmd := javaCommand(t, "-jar", jar(t, "jmx_prometheus_httpserver-0.20.0.jar"), address, tempFile(t, "exporter.yml", config))
	if !assert.NoError(t, cmd.Start()) {
		return nil
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	scrapes := make(chan string, 1)
	if !assert.Eventually(t, func() bool {
		body, err := bodyOf(web.Get("http://" + address + "/metrics"))
		if err == nil {
			scrapes <- string(body)
		}
		return err == nil
	}, 3*patience, 200*time.Millisecond) {
		return nil
	}
	found := readings{}
	for line := range strings.Lines(<-scrapes) {
		if i := strings.LastIndex(line, " "); strings.HasPrefix(line, "kafka_") {
			found.add(line[:i], strings.TrimSpace(line[i+1:]))
		}
	}
	return found
}

var fetched = regexp.MustCompile(`(?m)\b((?:jmx|jvm)\.[\w.]+)\[(.*)\] - \d+ = (\S+)$`)

func jmxfetch(t *testing.T, w jmxBroker) readings {
	beans, err := os.ReadFile("testdata/datadog.txt")
	assert.NoError(t, err)
	config := fmt.Sprintf("init_config:\ninstances:\n- jmx_url: %s\n  name: kafka\n  conf:\n", serviceURL(w))
	for line := range strings.Lines(string(beans)) {
		if fields := strings.Fields(line); line[0] != '#' {
			config += fmt.Sprintf("  - include: {domain: %s, bean_regex: '%s', attribute: [%s]}\n", mbean.Domain(line), fields[0], strings.Join(fields[1:], ", "))
		}
	}
	cmd := javaCommand(t, "-cp", jar(t, "jmxfetch-0.32.0-jar-with-dependencies.jar"), "org.datadog.jmxfetch.App", "--check", "kafka.yaml",
		"--conf_directory", filepath.Dir(tempFile(t, "kafka.yaml", config)), "--reporter", "console", "--log_level", "INFO",
		"--collection_timeout", "300", "--reconnection_timeout", "300", "collect")
	out, err := cmd.StdoutPipe()
	if !assert.NoError(t, cmp.Or(err, cmd.Start())) {
		return nil
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	found := readings{}
	// Read up to the line with the check's status, which jmxfetch prints after all metrics.
	for lines := bufio.NewScanner(out); lines.Scan() && !strings.Contains(lines.Text(), "| kafka["); {
		if m := fetched.FindStringSubmatch(lines.Text()); m != nil {
			found.add(m[1]+fmt.Sprint(slices.Sorted(strings.SplitSeq(m[2], ","))), m[3])
		}
	}
	assert.Positive(t, found["jvm.heap_memory[instance:kafka jmx_domain:java.lang type:Memory]"])
	return found
}

// jolokia sends a bulk request with patterns, as Telegraf does.
func jolokia(t *testing.T, w jmxBroker) readings {
	body, err := bodyOf(web.Post("http://"+w.jolokia+"/jolokia/read?ignoreErrors=true", "application/json", strings.NewReader(
		`[{"type":"read","mbean":"kafka.*:name=*,*"},{"type":"read","mbean":"kafka.server:type=socket-server-metrics,listener=SASL,*"}]`)))
	var responses []struct{ Value map[string]map[string]any }
	assert.NoError(t, cmp.Or(err, json.Unmarshal(body, &responses)))
	found := readings{}
	for _, r := range responses {
		for name, attributes := range r.Value {
			for attribute, value := range attributes {
				found.add(name+":"+attribute, fmt.Sprint(value))
			}
		}
	}
	return found
}

// queryWithJDKConnector runs the JDK's connector, and returns the columns of its lines by target.
func queryWithJDKConnector(t *testing.T, options []string, pattern string, targets ...string) map[string][][]string {
	lines := map[string][][]string{}
	for line := range strings.Lines(java(t, slices.Concat(options, []string{"testdata/Beans.java", pattern}, targets)...)) {
		columns := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		lines[columns[0]] = append(lines[columns[0]], columns[1:])
	}
	return lines
}
