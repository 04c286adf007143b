package node

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sirupsen/logrus"
	"gopkg.in/yaml.v3"

	"barnabas/broker/metrics"
	"barnabas/config"
	"barnabas/config/textfile"
)

const metricsListenerKey = "barnabas.metrics.listener"

// metricsEndpoint is where and in which spelling metrics are served.
type metricsEndpoint struct {
	address  string // empty: nowhere
	origin   string // of the address, for messages
	spelling metrics.Spelling
}

var (
	exporterJar     = regexp.MustCompile(`(?i)prometheus|jmx.*exporter`)
	exporterVersion = regexp.MustCompile(`-(\d+)\.\d+`)
	exporterArgs    = regexp.MustCompile(`^(?:([\w.-]+|\[.+\]):)??(\d{1,5}):(.+)$`) // [host:]port:file
)

// findMetricsEndpoint takes barnabas.metrics.listener, or else the address of the JMX exporter's
// -javaagent option, so that the scrape target of a Kafka broker stays.
func findMetricsEndpoint(v *config.Values, javaOptions string, log *logrus.Entry) metricsEndpoint {
	e := metricsEndpoint{address: v.String(metricsListenerKey), origin: metricsListenerKey, spelling: metrics.JMXExporter}
	names := v.String("barnabas.metrics.names")
	for _, agent := range config.JavaAgents(javaOptions) {
		jar, args, _ := strings.Cut(agent, "=")
		if e.address != "" || !IsExporter(jar) {
			continue
		}
		address, rules, err := readExporterOption(args)
		if err != nil {
			log.Errorf("Metrics are not served for -javaagent:%s: %v. Set barnabas.metrics.listener to serve them over plain HTTP", agent, err)
			continue
		}
		e.address, e.origin = address, "the JMX exporter's -javaagent address"
		if spelling, known := rules.spelling(); known {
			e.spelling = spelling
		} else if names == "auto" {
			log.Warnf("The rules file of -javaagent:%s is missing or not one of the common ones; "+
				"metrics have the names of kafka-2_0_0.yml. See barnabas.metrics.names", agent)
		}
		if e.spelling != metrics.Confluent && isExporter1(jar) { // Confluent's rules give counts no type, and so no suffix
			e.spelling += "-1.x"
		}
	}
	if names != "auto" {
		e.spelling = metrics.Spelling(names)
	}
	return e
}

// MetricsEndpoint returns where a node would serve metrics, or "", and in which spelling.
func MetricsEndpoint(v *config.Values, javaOptions string, log *logrus.Entry) (string, metrics.Spelling) {
	e := findMetricsEndpoint(v, javaOptions, log)
	return e.address, e.spelling
}

// IsExporter reports whether the name of a Java agent's jar is that of the JMX exporter.
func IsExporter(jar string) bool { return exporterJar.MatchString(filepath.Base(jar)) }

// isExporter1 reports whether a jar is the JMX exporter 1.0 or later: by the version in its name, or
// else by the client library in it.
func isExporter1(jar string) bool {
	if m := exporterVersion.FindStringSubmatch(filepath.Base(jar)); m != nil {
		return m[1] != "0"
	}
	archive, err := zip.OpenReader(jar)
	if err != nil {
		return false
	}
	defer archive.Close()
	return slices.ContainsFunc(archive.File, func(f *zip.File) bool { return strings.Contains(f.Name, "io/prometheus/metrics/") })
}

// exporterConfig is the part of the JMX exporter's file that matters here.
type exporterConfig struct {
	HTTPServer struct{ Authentication, SSL any } `yaml:"httpServer"`
	Rules      []struct{ Pattern, Name string }
}

// readExporterOption fails where the file asks for access control, or may do so. A missing file is
// no error: it was often part of the image that Barnabas replaces.
func readExporterOption(args string) (address string, rules exporterConfig, err error) {
	m := exporterArgs.FindStringSubmatch(args)
	if m == nil {
		return "", rules, errors.New("its argument is not [HOST:]PORT:FILE")
	}
	if _, err := strconv.ParseUint(m[2], 10, 16); err != nil {
		return "", rules, fmt.Errorf("%s is not a port", m[2])
	}
	text, err := textfile.YAML.Read(m[3])
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", rules, err
	}
	if err := yaml.Unmarshal(text, &rules); err != nil {
		return "", rules, fmt.Errorf("%s: %s", m[3], textfile.Screenful(err.Error()))
	}
	if rules.HTTPServer.Authentication != nil || rules.HTTPServer.SSL != nil {
		return "", rules, fmt.Errorf("%s asks for authentication or TLS, which the metrics listener does not have", m[3])
	}
	return net.JoinHostPort(strings.Trim(m[1], "[]"), m[2]), rules, nil
}

// spelling recognizes a rule file by the names that it gives two MBeans, so that an edited copy is
// recognized too.
func (c exporterConfig) spelling() (metrics.Spelling, bool) {
	switch c.nameOf("kafka.server<type=ReplicaManager, name=IsrShrinksPerSec><>Count: 1") {
	case "kafka_server_replicamanager_isrshrinkspersec":
		return metrics.Confluent, true
	case metrics.ISRShrinks.Name:
		if strings.HasSuffix(c.nameOf("kafka.network<type=SocketServer, name=NetworkProcessorAvgIdlePercent><>Value: 1"), "_percent") {
			return metrics.Strimzi, true
		}
		return metrics.JMXExporter, true
	}
	return "", false
}

var groupReference = regexp.MustCompile(`\$(\d+)`)

// nameOf applies the first rule that matches. Patterns in syntax that only Java has are skipped.
func (c exporterConfig) nameOf(attribute string) string {
	for _, rule := range c.Rules {
		pattern, err := regexp.Compile("^.*(?:" + rule.Pattern + ").*$")
		if err == nil && pattern.MatchString(attribute) {
			return strings.ToLower(pattern.ReplaceAllString(attribute, groupReference.ReplaceAllString(rule.Name, "$${$1}")))
		}
	}
	return ""
}
