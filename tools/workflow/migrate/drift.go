package migrate

import (
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"barnabas/config"
	"barnabas/internal/protocol/apis"
	"barnabas/tools/diagnose/finding"
)

// harmless matches the configs that may differ between the file and the running broker: sizes of
// Kafka's thread pools and queues that Barnabas does not have, and metrics reporters.
var harmless = regexp.MustCompile(`^(num\.network\.threads|background\.threads|queued\.max\.requests|` +
	`.*\.purgatory\.purge\.interval\.requests|metric\.reporters|(kafka\.|confluent\.|cruise\.control\.)?metrics\..*)$`)

// comparedElsewhere matches the broker id, which selects the running broker, the providers, whose
// values are compared, and Barnabas's own configs, which Kafka ignores.
var comparedElsewhere = regexp.MustCompile(`^((broker|node)\.id|config\.providers.*|barnabas\..*)$`)

// securityProperty matches the system properties that say who may connect or how the broker logs in.
var securityProperty = regexp.MustCompile(`^(java\.security\.(auth|krb5|properties)|javax\.net\.ssl\.|jdk\.(tls|certpath)\.|` +
	`com\.sun\.net\.ssl\.|zookeeper\.|org\.apache\.kafka\.)`)

// jmxAccessProperty matches those that say who may connect to the JMX port.
var jmxAccessProperty = regexp.MustCompile(`^com\.sun\.management\.(config\.file|jmxremote\.(host|authenticate|password|access|login|ssl|registry))`)

const useKafkasEnvironment = "export Kafka's KAFKA_OPTS and JMX variables for the check and the start; if a service starts the broker, " +
	"pass its environment with --env-file"

// drift finds what the swap would change besides the software: edits since Kafka's start, its
// overrides and its Java options.
func (j *judge) drift(id int32) {
	running, read := j.Configs[id]
	if !read {
		return
	}
	var started map[string]string
	if j.Host.Kafka != nil {
		started = j.Host.Kafka.Configs
	}
	var hidden []string
	for _, name := range union(slices.Sorted(maps.Keys(running.Static)), slices.Sorted(maps.Keys(j.Host.File))) {
		was, wasSet := running.Static[name]
		is, isSet := j.Host.File[name]
		known := !running.Hidden[name]
		if !known {
			was, known = started[name]
		}
		var same bool
		switch version := j.Snapshot.Protocols[id].Version; {
		case comparedElsewhere.MatchString(name):
			continue
		case name == apis.IBPKey && version != nil && isSet: // the steps add it if Kafka runs without it
			parsed, err := config.ParseProtocolVersion(is)
			same = err == nil && parsed == *version
		case !wasSet:
			was, known = running.Defaults[name]
			same = known && sameValue(name, was, is)
		case !isSet:
			k := config.LookupBroker(name)
			same = known && k != nil && k.Name == name && k.Default != nil && sameValue(name, was, *k.Default)
		case known:
			same = sameValue(name, was, is)
		default:
			if !harmless.MatchString(name) {
				hidden = append(hidden, name)
			}
			continue
		}
		if !same {
			j.differs(id, name)
		}
	}
	j.notCompared(id, hidden)
	j.processDrift(id)
}

// sameValue compares two values of a config as a broker reads them.
func sameValue(name, a, b string) bool {
	a, b = config.Trim(a), config.Trim(b)
	switch k := config.LookupBroker(name); {
	case k != nil && k.Type == config.Boolean:
		return strings.EqualFold(a, b)
	case k != nil && k.Type == config.List:
		return slices.Equal(config.SplitList(a), config.SplitList(b))
	}
	return a == b
}

func (j *judge) differs(id int32, name string) {
	f := finding.Finding{Rule: "config_file_differs", Severity: finding.Blocker, About: finding.Brokers(id), Subjects: []string{name},
		Summary: "these configs differ between the file and the running broker, so the swap would also change them",
		Advice:  "if Kafka was started with --override, pass the same to the check and to the start; if the edits are meant, restart Kafka with them first"}
	if harmless.MatchString(name) {
		f.Severity, f.Advice = finding.Warning, "make sure that the edits are meant; they concern only Kafka's thread pools or its metrics reporters"
	}
	j.add(f)
}

// notCompared reports the values and files of which nothing shows that Kafka runs with them.
func (j *judge) notCompared(id int32, hidden []string) {
	add := func(subjects []string, cause string) {
		f := finding.Finding{Rule: "config_not_compared", Severity: finding.Unknown, About: finding.Brokers(id), Subjects: subjects, Summary: cause,
			Advice: "run the check on the broker's host as Kafka's user; after an edit, restart Kafka first. " +
				"If you know that these are what Kafka runs with, pass --assume-unchanged"}
		if j.AssumeUnchanged {
			f.Severity, f.Advice = finding.Warning, "nothing, if --assume-unchanged is right"
		}
		if len(subjects) > 0 {
			j.add(f)
		}
	}
	const hides = "Kafka does not report the values of these, and "
	switch h := j.Host; {
	case h.Kafka == nil:
		add(slices.Concat(hidden, h.AccessFiles), fmt.Sprint(hides+"its process could not be read: ", h.KafkaErr))
		j.notChecked("whether Kafka has the same Java options: its process could not be read")
		return
	case h.Kafka.ConfigsErr != nil:
		add(hidden, hides+h.Kafka.ConfigsErr.Error())
	default:
		add(hidden, hides+"the file on its command line does not have them")
	}
	add(j.Host.ChangedFiles, "these files have changed since Kafka started, or are other files for Kafka, so the swap may change who can connect")
}

// processDrift compares this process, as which the steps start Barnabas, with Kafka's.
func (j *judge) processDrift(id int32) {
	kafka := j.Host.Kafka
	if kafka == nil {
		return
	}
	for _, name := range union(slices.Sorted(maps.Keys(kafka.Java)), slices.Sorted(maps.Keys(j.Host.Java))) {
		was, is := kafka.Java[name], j.Host.Java[name]
		// Kafka's script sets authenticate and ssl to false if the environment has no JMX options.
		guardsJMX := j.Host.Report.JMX && jmxAccessProperty.MatchString(name) && (was != "false" || is != "")
		if was != is && (securityProperty.MatchString(name) || guardsJMX) {
			j.add(finding.Finding{Rule: "java_options_differ", Severity: finding.Blocker, About: finding.Brokers(id), Subjects: []string{"-D" + name},
				Summary: "these Java options differ between Kafka and the environment that was checked, so the swap would also change them",
				Advice:  useKafkasEnvironment})
		}
	}
	for _, jar := range kafka.Agents {
		if !slices.Contains(j.Host.Agents, jar) {
			j.add(finding.Finding{Rule: "monitoring", Severity: finding.Warning, About: finding.Brokers(id), Subjects: []string{jar}, Advice: useKafkasEnvironment,
				Summary: "Kafka has these Java agents and the environment that was checked does not, so nothing would serve their ports"})
		}
	}
	if kafka.UID != os.Geteuid() {
		j.add(finding.Finding{Rule: "other_user", Severity: finding.Unknown, About: finding.Brokers(id),
			Summary: fmt.Sprintf("Kafka runs as user %d, but file permissions were checked for user %d", kafka.UID, os.Geteuid()),
			Advice:  "check and start Barnabas as Kafka's user; Kafka may be unable to open the files that another user creates"})
	}
}
