package metrics

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

const monitoring = "../../../packaging/monitoring/"

func TestTheAlertRulesPassTheirUnitTests(t *testing.T) {
	out, err := exec.Command(lane.Program(t, "promtool"), "test", "rules", monitoring+"alerts_test.yml").CombinedOutput()
	require.NoError(t, err, "%s", out)
	alerts := regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(read(t, monitoring+"alerts.yml"), -1)
	require.NotEmpty(t, alerts)
	for _, alert := range alerts {
		assert.Contains(t, read(t, monitoring+"alerts_test.yml"), "alertname: "+alert[1]+"\n")
	}
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// prometheus is the address of a Prometheus server with one scrape job for each metric naming
// scheme. Each job is named after its scheme.
type prometheus string

func startPrometheus(t *testing.T, program string, targets []string) prometheus {
	dir, address := t.TempDir(), fmt.Sprintf("127.0.0.1:%d", lane.Port(t))
	config := "global: {scrape_interval: 2s}\nscrape_configs:\n"
	for job, params := range map[string]string{"confluent": "", "strimzi": "names: [strimzi]", "jmx-exporter": "names: [jmx-exporter]"} {
		config += fmt.Sprintf("- {job_name: %s, params: {%s}, static_configs: [{targets: ['%s']}]}\n", job, params, strings.Join(targets, "', '"))
	}
	file := filepath.Join(dir, "prometheus.yml")
	require.NoError(t, os.WriteFile(file, []byte(config), 0o600))
	cmd := exec.Command(program, "--config.file="+file, "--storage.tsdb.path="+dir, "--web.listen-address="+address)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return prometheus(address)
}

// query returns the value of each series of the result.
func (p prometheus) query(t require.TestingT, expr string) (values []string) {
	resp, err := client.PostForm("http://"+string(p)+"/api/v1/query", url.Values{"query": {expr}})
	require.NoError(t, err)
	defer resp.Body.Close()
	var body struct {
		Error string
		Data  struct{ Result []struct{ Value [2]any } }
	}
	require.NoError(t, json.NewDecoder(resp.Body).Decode(&body))
	require.Empty(t, body.Error, expr)
	for _, series := range body.Data.Result {
		values = append(values, fmt.Sprint(series.Value[1]))
	}
	return values
}

// startWithJMXExporterAgent starts brokers without a metrics config. They have only the JMX
// exporter's agent option, with rules that name metrics as Confluent's do.
func startWithJMXExporterAgent(t *testing.T, brokers int, settings map[string]string) (c *cluster.Cluster, targets []string) {
	rules := filepath.Join(t.TempDir(), "rules.yml")
	require.NoError(t, os.WriteFile(rules, []byte("rules:\n- {pattern: 'kafka.([a-z]+)<type=(\\w+), name=(\\w+)><>Count', name: kafka_$1_$2_$3}\n"), 0o600))
	program := func(t testing.TB, properties string) *exec.Cmd {
		targets = append(targets, fmt.Sprintf("127.0.0.1:%d", lane.Port(t)))
		cmd := cluster.Barnabas(t, properties)
		cmd.Env = append(cmd.Environ(), "KAFKA_OPTS=-javaagent:/opt/jmx_prometheus_javaagent.jar="+targets[len(targets)-1]+":"+rules)
		return cmd
	}
	c = cluster.StartProgram(t, program, zktest.Embedded(t).Addr(), brokers, settings, func(int) map[string]string { return nil })
	return c, targets
}

// queriesWithData lists the queries that must have data: the series of other projects' dashboards
// and alerts, those of ours, and the panels of our dashboard.
func queriesWithData(t *testing.T) (queries []string) {
	for file, job := range map[string]string{
		"testdata/strimzi-dashboard.txt": "strimzi", "testdata/confluent-alerts.txt": "confluent", "testdata/confluent-dashboard.txt": "confluent",
		monitoring + "alerts.yml": "jmx-exporter",
	} {
		names := regexp.MustCompile(`\b(kafka|process)_\w+`).FindAllString(read(t, file), -1)
		require.NotEmpty(t, names, file)
		for _, name := range names {
			if file == monitoring+"alerts.yml" && strings.Contains(name, "_remote") {
				continue // these brokers have no tiered storage; integration/tools/native checks the series
			}
			if file == monitoring+"alerts.yml" && strings.Contains(name, "_sharesessioncache_") {
				continue // the series exists only with share groups
			}
			queries = append(queries, fmt.Sprintf("%s{job=%q}", name, job))
		}
	}
	var dashboard struct {
		Panels []struct {
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(read(t, monitoring+"dashboard.json")), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	variables := strings.NewReplacer("$job", "jmx-exporter", "$instance", ".*", "$__rate_interval", "1m")
	for _, panel := range dashboard.Panels {
		require.Equal(t, panel.Type == "row", len(panel.Targets) == 0, panel.Title)
		for _, target := range panel.Targets {
			expr := variables.Replace(target.Expr)
			if strings.Contains(expr, "estimated_full_in") {
				// Only a disk that fills has a forecast; integration/faults/fulldisk checks the series.
				expr += " or vector(0)"
			}
			if strings.Contains(expr, "barnabas_share_group_") {
				// These brokers have no share groups; TestLossesOfAQueueAlert checks the series.
				expr += " or vector(0)"
			}
			queries = append(queries, expr)
		}
	}
	return queries
}

func TestPrometheusFindsTheSeriesOfDashboardsAndAlerts(t *testing.T) {
	program := lane.Program(t, "prometheus")
	c, targets := startWithJMXExporterAgent(t, 3, map[string]string{
		"offsets.topic.num.partitions": "3", "offsets.topic.replication.factor": "3", "log.flush.interval.messages": "50",
	})
	p := startPrometheus(t, program, targets)
	kc := dial(t, c, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	adm := kadm.NewClient(kc)
	_, err := adm.CreateTopic(requestContext(t), 3, 3, nil, "orders")
	require.NoError(t, err)
	_, err = adm.CreateTopic(requestContext(t), 3, 1, nil, "single")
	require.NoError(t, err)
	c.WaitWhole(t, "orders", 3, 3)
	c.WaitWhole(t, "single", 3, 1)
	var commits kadm.Offsets
	for _, topic := range []string{"orders", "single"} {
		for i := range int32(180) {
			require.NoError(t, kc.ProduceSync(requestContext(t), &kgo.Record{Topic: topic, Partition: i % 3, Value: []byte("v")}).FirstErr())
			commits.AddOffset(topic, i%3, 50, -1)
		}
	}
	require.NoError(t, dial(t, c, kgo.ConsumeTopics("orders")).PollFetches(requestContext(t)).Err())
	require.NoError(t, adm.CommitAllOffsets(requestContext(t), "billing", commits))

	has := func(t require.TestingT, expr string, want ...string) { require.Equal(t, want, p.query(t, expr), expr) }
	queries := queriesWithData(t)
	require.EventuallyWithT(t, func(try *assert.CollectT) {
		has(try, `sum(up)`, "9")
		has(try, `sum(kafka_server_brokertopicmetrics_messagesinpersec{job="confluent",topic="orders"})`, "180")
		has(try, `sum(kafka_server_brokertopicmetrics_messagesin_total{job="strimzi",topic="orders"})`, "180")
		has(try, `kafka_server_brokertopicmetrics_messagesin_total{job="confluent"}`)
		has(try, `count by (listener) (kafka_server_socket_server_metrics_connection_count{job="strimzi"})`, "3")
		has(try, `count(kafka_server_socket_server_metrics_connection_count{job="strimzi",listener="PLAINTEXT"} > 0)`, "3")
		has(try, `kafka_consumergroup_lag{job="strimzi",topic="orders"}`, "10", "10", "10")
		has(try, `kafka_consumergroup_lag_sum{job="strimzi"}`, "30", "30")
		has(try, `count(kafka_server_fetcherlagmetrics_consumerlag{job="strimzi",topic="orders"} == 0)`, "6")
		has(try, `count(kafka_log_logflushstats_logflushrateandtimems_count{job="strimzi"} > 0)`, "3")
		has(try, `count(kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms_count{job="strimzi"} > 0)`, "3")
		for _, expr := range queries {
			assert.NotEmpty(try, p.query(try, expr), expr)
		}
	}, 2*patience, 2*time.Second)
	t.Logf("%d queries have data", len(queries))

	// One partition of "single" loses its only replica, so its lag and the topic's sum are unknown.
	stopped := 0
	if (scrapedBroker{url: "http://" + targets[0] + "/metrics"}).scrape(t).value("kafka_controller_kafkacontroller_activecontrollercount", "") == 1 {
		stopped = 1 // keep the controller running, so that it records the time of the change
	}
	c.Brokers[stopped].Stop(t)
	require.EventuallyWithT(t, func(try *assert.CollectT) {
		has(try, `kafka_consumergroup_current_offset{job="strimzi",topic="single"}`, "50", "50", "50")
		has(try, `kafka_consumergroup_lag{job="strimzi",topic="single"}`, "10", "10")
		has(try, `kafka_consumergroup_lag_sum{job="strimzi"}`, "30")
		has(try, `count(kafka_controller_controllerstats_leaderelectionrateandtimems{job="strimzi",quantile="0.99"} > 0)`, "1")
	}, 2*patience, time.Second)
}

func TestBrokersThatShareTheExportersPortStart(t *testing.T) {
	option := fmt.Sprintf("KAFKA_OPTS=-javaagent:jmx_prometheus_javaagent.jar=127.0.0.1:%d:missing.yml", lane.Port(t))
	c := cluster.StartProgram(t, func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Barnabas(t, properties)
		cmd.Env = append(cmd.Environ(), option)
		return cmd
	}, zktest.Embedded(t).Addr(), 2, nil, func(int) map[string]string { return nil })
	require.Eventually(t, func() bool {
		return strings.Contains(c.Brokers[0].LogTail(1000)+c.Brokers[1].LogTail(1000), "Metrics are not served at")
	}, time.Minute, 50*time.Millisecond)
	require.True(t, c.Brokers[0].Running() && c.Brokers[1].Running())
}
