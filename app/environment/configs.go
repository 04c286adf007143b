package environment

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"barnabas/config"
	"barnabas/config/textfile"
	"barnabas/internal/base/topicref"
)

// notConfigs are the prefixes of the variables that belong to Kafka's scripts or to an image.
var notConfigs = []string{
	"KAFKA_VERSION", "KAFKA_HOME", "KAFKA_OPTS", "KAFKA_HEAP_OPTS", "KAFKA_JMX_", "KAFKA_JVM_", "KAFKA_GC_LOG_OPTS",
	"KAFKA_LOG4J_", "KAFKA_TOOLS_LOG4J_", "KAFKA_DEBUG", "KAFKA_DATA_DIR", "KAFKA_CUB_", "KAFKA_KRAFT_", "KAFKA_ENABLE_KRAFT",
	"KAFKA_MOUNTED_CONF_DIR",
}

var (
	keySpelling = strings.NewReplacer("___", "-", "__", "_", "_", ".")
	// listenerSpelling restores the characters that Bitnami's variables cannot express.
	listenerSpelling = strings.NewReplacer("name.sasl.ssl.", "name.sasl_ssl.", "name.sasl.plaintext.", "name.sasl_plaintext.")
	scramSpelling    = strings.NewReplacer(".scram.sha.256.", ".scram-sha-256.", ".scram.sha.512.", ".scram-sha-512.")
)

// keyOf returns the config that a variable sets.
func keyOf(variable string) string {
	suffix, isBitnami := strings.CutPrefix(variable, "KAFKA_CFG_")
	key := keySpelling.Replace(strings.ToLower(strings.TrimPrefix(suffix, "KAFKA_")))
	switch {
	case key == "zookeeper.client.cnxn.socket" || key == "zookeeper.clientcnxnsocket":
		return "zookeeper.clientCnxnSocket"
	case isBitnami:
		return scramSpelling.Replace(listenerSpelling.Replace(key))
	}
	return key
}

// plainVariables returns the names of the KAFKA_X variables that are left for configs.
func (r *reader) plainVariables() []string {
	return slices.DeleteFunc(r.names("KAFKA_"), func(name string) bool {
		return name == "KAFKA_LOG" || name == "KAFKA_DATA" || hasPrefix(name, notConfigs...) || strings.HasPrefix(name, "KAFKA_CFG_")
	})
}

// variables returns the configs of the remaining variables. KAFKA_CFG_X wins over KAFKA_X.
func (r *reader) variables() map[string]string {
	set := map[string]string{}
	for _, name := range append(r.plainVariables(), r.names("KAFKA_CFG_")...) {
		key := keyOf(name)
		set[key], r.origins[key] = r.pasted(name), name
	}
	for _, key := range []string{"listeners", "advertised.listeners", "listener.security.protocol.map", "broker.id", "port", "log.dirs"} {
		if set[key] == "" {
			delete(set, key)
		}
	}
	return set
}

var (
	// lineEnd matches a line end that no backslash continues.
	lineEnd = regexp.MustCompile(`(?m)(^|[^\\])((?:\\\\)*)\n`)
	// multiLine matches the variables that are of no use if cut at the first line end.
	multiLine = regexp.MustCompile(`(JAAS_CONFIG|KEYSTORE_KEY|CERTIFICATE_CHAIN|TRUSTSTORE_CERTIFICATES)$`)
)

// pasted takes a variable as Kafka would read it: the images paste values into a properties file,
// where a backslash is an escape or continues the line.
func (r *reader) pasted(name string) string {
	value := strings.ReplaceAll(r.take(name), "\r\n", "\n")
	if r.literal[name] {
		return value
	}
	if lineEnd.MatchString(value) && !multiLine.MatchString(name) {
		r.fail(`%s has several lines, and Kafka would read only the first; join them, or end each but the last with \`, name)
	}
	set, err := textfile.ParseProperties("value=" + lineEnd.ReplaceAllString(value, `$1$2\n`))
	if err != nil {
		r.fail("%s, %w", name, err)
	}
	return strings.TrimSpace(set["value"])
}

// file returns the configs of a properties file; none for the path "".
func (r *reader) file(path string) map[string]string {
	set := map[string]string{}
	if path == "" {
		return set
	}
	r.read[path] = true
	file, err := r.Properties(path)
	if err != nil {
		r.fail("%w", err)
	}
	for key, value := range file {
		set[key] = strings.TrimSpace(value)
	}
	return set
}

// merged returns the configs of base, replaced by those of top.
func merged(base, top map[string]string) map[string]string {
	set := maps.Clone(base)
	maps.Copy(set, top)
	return set
}

// fileWins keeps errors about a file's configs from naming a variable.
func (r *reader) fileWins(file map[string]string) {
	for key := range file {
		delete(r.origins, key)
	}
}

// sampleDefaults adds what Kafka's sample server.properties sets, from which all images but
// cp-kafka start. In place of its one replica, the coordinators' topics get up to three.
func sampleDefaults(set map[string]string) {
	autoReplication(set)
	setDefault(set, rebalanceDelay, "0")
}

// autoReplication lets the coordinators' topics start on any number of brokers. A given replication
// factor of __transaction_state below three gets the minimum of Kafka's sample, which it can meet.
func autoReplication(set map[string]string) {
	setDefault(set, topicref.AutoReplicationConfig, "true")
	transactions := topicref.Lookup(topicref.Transactions)
	if replicas, err := strconv.Atoi(set[transactions.FactorConfig]); err == nil && replicas < 3 {
		setDefault(set, transactions.MinISRConfig, "1")
	}
}

const rebalanceDelay = "group.initial.rebalance.delay.ms"

// protects tells whether a value restricts access or decides when records are lost. Such a config
// is never dropped with only a warning.
func protects(key, value string) bool {
	if strings.HasPrefix(key, "rsm.config.") { // the store, its credentials and encryption
		return value != ""
	}
	k := config.LookupBroker(key)
	if k == nil || value == "" || k.Default != nil && strings.EqualFold(*k.Default, value) {
		return false
	}
	return hasPrefix(key, "authorizer.", "super.users", "allow.everyone.", "ssl.", "sasl.", "security.", "listener.name.", "principal.",
		"zookeeper.ssl.", "zookeeper.set.acl", "log.retention.", "log.cleanup.", "offsets.retention.", "min.insync.", "unclean.",
		"remote.log.storage.system.") &&
		!strings.HasSuffix(key, ".check.interval.ms")
}

// isOwn tells whether a config is set for Barnabas, so that no original image's rule concerns it.
func isOwn(key string) bool {
	return strings.HasPrefix(key, "barnabas.") || key == "inter.broker.protocol.version"
}
