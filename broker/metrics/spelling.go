package metrics

import "strings"

// Spelling is a naming scheme for Prometheus metrics: the names that one of the JMX exporter's
// common rule files gives Kafka's MBeans. A scrape uses one scheme. With the suffix "-1.x",
// jmx-exporter and strimzi also have the names that differ in the exporter's versions from 1.0 on.
type Spelling string

// The supported naming schemes, each with the JMX exporter rule file that it follows.
const (
	JMXExporter Spelling = "jmx-exporter" // kafka-2_0_0.yml, and the names in names.go
	Strimzi     Spelling = "strimzi"      // kafka-metrics.yaml
	Confluent   Spelling = "confluent"    // kafka_broker.yml of jmx-monitoring-stacks
)

// rules returns the scheme without its suffix, and whether it had one.
func (s Spelling) rules() (rules Spelling, exporter1 bool) {
	name, found := strings.CutSuffix(string(s), "-1.x")
	return Spelling(name), found
}

func (s Spelling) known() bool {
	rules, _ := s.rules()
	return rules == JMXExporter || rules == Strimzi || s == Confluent
}

// alias returns what turns the text of a family into that of its second name, or nil if it has
// none. The first name is the one that Barnabas 1.0.0 served, so it stays.
func (s Spelling) alias(f *Family, name string) *strings.Replacer {
	rename := func(to string, more ...string) *strings.Replacer {
		return strings.NewReplacer(append(more, "# HELP "+name, "# HELP "+to, "\n# TYPE "+name, "\n# TYPE "+to, "\n"+name, "\n"+to)...)
	}
	switch _, exporter1 := s.rules(); {
	case exporter1 && f.Kind == Counter && strings.HasPrefix(name, "kafka_") && strings.HasSuffix(name, "_count"):
		return rename(name + "_total")
	case s == Confluent && f == &SoftwareConnections:
		return rename(strings.TrimSuffix(name, "_software"),
			"{clientsoftwarename=", "{client_software_name=", `",clientsoftwareversion=`, `",client_software_version=`)
	}
	return nil
}

// name returns a family's metric name in this naming scheme. resource is the quota type for a
// family of client quotas, and otherwise empty.
func (s Spelling) name(f *Family, resource string) string {
	switch {
	case s == Strimzi && f == &NetworkIdle:
		return strings.TrimSuffix(f.Name, "percent") + "_percent"
	case s != Confluent || !strings.HasPrefix(f.Name, "kafka_"):
		return f.Name
	case strings.Contains(f.Name, "socket_server_metrics"):
		return strings.Replace(f.Name, "socket_server_metrics", "socketservermetrics", 1)
	case f == &HandlerIdle:
		return strings.TrimSuffix(f.Name, "_percent") + "percent_oneminuterate"
	case resource != "":
		return strings.Replace(f.Name, "quota", strings.ToLower(resource), 1)
	case f.Kind == Counter && strings.HasSuffix(f.Name, "_total"):
		return strings.TrimSuffix(f.Name, "_total") + "persec"
	// In this scheme, a histogram's count has the histogram's own name and no quantile label.
	case f.Kind == Counter:
		return strings.TrimSuffix(f.Name, "_count")
	}
	return f.Name
}

// label returns a label's name in this naming scheme. ofQuota says whether the series belongs to a
// client quota.
func (s Spelling) label(name string, ofQuota bool) string {
	switch {
	case s != Confluent:
		return name
	case ofQuota && name == "clientId":
		return "client_id"
	}
	return strings.ToLower(name)
}
