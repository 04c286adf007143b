package node

import (
	"archive/zip"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sirupsen/logrus"
	"github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/metrics"
	"barnabas/config"
)

func TestTheJMXExportersOptionGivesAddressAndSpelling(t *testing.T) {
	const (
		agent   = "-javaagent:/opt/jmx_prometheus_javaagent-0.20.0.jar="
		agent1  = "-javaagent:/opt/jmx_prometheus_javaagent-1.0.1.jar="
		totals  = "rules:\n- {pattern: 'kafka.([a-z]+)<type=(\\w+), name=(\\w+)PerSec><>Count', name: kafka_$1_$2_$3_total}\n"
		percent = "- {pattern: 'name=(\\w+)Percent><>Value', name: $1_percent}\n"
		perSec  = "rules:\n- {pattern: '(?!java)'}\n- {pattern: 'kafka.([a-z]+)<type=(\\w+), name=(\\w+)><>', name: kafka_$1_$2_$3}\n"
	)
	for _, c := range []struct {
		options, rules, key, value string
		address                    string
		spelling                   metrics.Spelling
		logged                     string
	}{
		{options: "-Xmx1g " + agent + "7071:FILE", rules: totals, address: ":7071"},
		{options: agent + "127.0.0.1:7071:FILE", rules: totals + percent, address: "127.0.0.1:7071", spelling: metrics.Strimzi},
		{options: agent + "[::1]:7071:FILE", rules: "\ufeff" + strings.ReplaceAll(perSec, "\n", "\r\n"), address: "[::1]:7071", spelling: metrics.Confluent},
		{options: "-javaagent:/a/jolokia.jar=port=8778 -javaagent:/a/jmx-exporter.jar=7071:FILE", rules: totals, address: ":7071"},
		{options: agent1 + "7071:FILE", rules: totals + percent, address: ":7071", spelling: "strimzi-1.x"},
		{options: agent1 + "7071:FILE", rules: perSec, address: ":7071", spelling: metrics.Confluent},
		{options: "-javaagent:/prometheus/other.jar=7071:FILE"},
		{options: agent + "7071:FILE.gone", address: ":7071", logged: "missing or not one of the common ones"},
		{options: agent + "7071:FILE", rules: perSec, key: "barnabas.metrics.names", value: "strimzi", address: ":7071", spelling: metrics.Strimzi},
		{options: agent + "7071:FILE", rules: perSec, key: "barnabas.metrics.listener", value: "127.0.0.1:9404", address: "127.0.0.1:9404"},
		{options: agent + "7071:FILE", rules: "httpServer: {authentication: {basic: {username: a}}}", logged: "asks for authentication or TLS"},
		{options: agent + "7071:FILE", rules: "httpServer: {ssl: {certificate: {alias: a}}}", logged: "asks for authentication or TLS"},
		{options: agent + "7071:FILE", rules: "rules: [", logged: "rules.yml: yaml: line 1"},
		{options: agent + "70710:FILE", logged: "70710 is not a port"},
		{options: agent + "FILE", logged: "not [HOST:]PORT:FILE"},
	} {
		file := filepath.Join(t.TempDir(), "rules.yml")
		require.NoError(t, os.WriteFile(file, []byte(c.rules), 0o600))
		properties := map[string]string{"zookeeper.connect": "127.0.0.1:2181"}
		if c.key != "" {
			properties[c.key] = c.value
		}
		v, err := config.New(properties)
		require.NoError(t, err)
		log, lines := test.NewNullLogger()
		got := findMetricsEndpoint(v, strings.ReplaceAll(c.options, "FILE", file), logrus.NewEntry(log))
		if c.spelling == "" {
			c.spelling = metrics.JMXExporter
		}
		assert.Equal(t, c.address, got.address, "%+v", c)
		assert.Equal(t, c.spelling, got.spelling, "%+v", c)
		if c.logged == "" {
			assert.Empty(t, lines.AllEntries(), "%+v", c)
		} else if assert.Len(t, lines.AllEntries(), 1, "%+v", c) {
			assert.Contains(t, lines.LastEntry().Message, c.logged)
		}
	}
}

func TestAnExporterWithoutAVersionInItsNameIsRecognizedByItsClasses(t *testing.T) {
	jar := filepath.Join(t.TempDir(), "jmx_prometheus_javaagent.jar")
	assert.False(t, isExporter1(jar))
	for class, want := range map[string]bool{"io/prometheus/metrics/model/registry/PrometheusRegistry.class": true, "io/prometheus/jmx/JavaAgent.class": false} {
		var content bytes.Buffer
		archive := zip.NewWriter(&content)
		_, err := archive.Create(class)
		require.NoError(t, errors.Join(err, archive.Close(), os.WriteFile(jar, content.Bytes(), 0o600)))
		assert.Equal(t, want, isExporter1(jar), class)
	}
}
