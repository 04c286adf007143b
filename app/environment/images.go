package environment

import (
	"cmp"
	"path"
	"regexp"
	"strconv"
	"strings"
)

// The rules of the images other than Bitnami's.

const (
	confluentConfig    = "/etc/kafka/kafka.properties" // commands append to it between configure and launch
	wurstmeisterConfig = "/opt/kafka/config/server.properties"
	debeziumConfig     = "/kafka/config/server.properties"
	ubuntuConfig       = "/etc/kafka/server.properties"
)

var listenerHost = regexp.MustCompile(`://[^,]*:`)

func (r *reader) readConfluentOrWurstmeister(b *Broker) logDirs {
	variables := r.variables()
	name := cmp.Or(r.ConfigFile, r.firstFile(wurstmeisterConfig, confluentConfig))
	file := r.file(name)
	set := merged(file, variables)
	if name == confluentConfig {
		r.warn("The configs in %s take precedence over the variables", name)
		set = merged(variables, file)
		r.fileWins(file)
	}
	b.Configs = set
	data := logDirs{previous: set["log.dirs"]}
	isBase := name != "" && name != confluentConfig
	if isBase {
		data.file = name
	}
	data.unused = r.takeLogDir(set, isBase)
	hasAddress := b.Style == wurstmeister && set["advertised.host.name"] != "" // the listener follows from port
	if advertised := variables["advertised.listeners"]; advertised != "" && !hasAddress {
		setDefault(set, "listeners", listenerHost.ReplaceAllString(advertised, "://0.0.0.0:"))
	}
	if set["listeners"]+set["advertised.listeners"]+set["advertised.port"] == "" && r.firstFile("/var/run/docker.sock") != "" {
		r.warn("The published port is not looked up through docker.sock; unless it is the container's own, set KAFKA_ADVERTISED_PORT")
	}
	if b.Style == confluent && strings.Contains(set["advertised.listeners"], "SSL://") &&
		strings.HasPrefix(set["ssl.client.auth"], "requ") && !hasTrustStore(set) {
		r.fail("KAFKA_SSL_CLIENT_AUTH needs KAFKA_SSL_TRUSTSTORE_FILENAME; without it, a certificate of any public CA would be accepted")
	}
	switch {
	case isBase || b.Style == confluent:
	case b.Style == wurstmeister:
		sampleDefaults(set)
	default:
		undecidedDefaults(set)
	}
	return data
}

func hasTrustStore(set map[string]string) bool {
	for key, value := range set {
		if value != "" && !strings.HasPrefix(key, "zookeeper.") &&
			(strings.HasSuffix(key, "ssl.truststore.location") || strings.HasSuffix(key, "ssl.truststore.certificates")) {
			return true
		}
	}
	return false
}

// undecidedDefaults is for variables that fit both wurstmeister's image and cp-kafka. If they ask for three
// replicas of the offsets, or else of all topics, the coordinators' topics wait for three brokers.
func undecidedDefaults(set map[string]string) {
	const offsets, transactions = "offsets.topic.replication.factor", "transaction.state.log.replication.factor"
	if given, _ := strconv.Atoi(cmp.Or(set[offsets], set["default.replication.factor"])); given >= 3 {
		setDefault(set, offsets, "3")
		setDefault(set, transactions, "3")
	}
	autoReplication(set)
}

// confluentSecrets reads the variables that name files in cp-kafka's secrets directory. They
// replace KAFKA_SSL_*_LOCATION and _PASSWORD only where cp-kafka reads them.
func (r *reader) confluentSecrets() {
	const dir = "/etc/kafka/secrets/"
	for _, store := range []string{"KAFKA_SSL_KEYSTORE", "KAFKA_SSL_TRUSTSTORE", "KAFKA_SSL_KEY"} {
		wins := strings.Contains(r.Vars["KAFKA_ADVERTISED_LISTENERS"], "SSL://") &&
			(store != "KAFKA_SSL_TRUSTSTORE" || strings.Contains(r.Vars["KAFKA_SSL_CLIENT_AUTH"], "requ"))
		if file := r.take(store + "_FILENAME"); file != "" && (wins || r.Vars[store+"_LOCATION"] == "") {
			r.Vars[store+"_LOCATION"] = dir + file
		}
		if file := r.take(store + "_CREDENTIALS"); file != "" && (wins || r.Vars[store+"_PASSWORD"] == "") {
			r.Vars[store+"_PASSWORD"] = r.content(store+"_CREDENTIALS", dir+file)
		}
	}
}

func (r *reader) debeziumID() string { return cmp.Or(r.Vars["NODE_ID"], r.Vars["BROKER_ID"], "1") }

func (r *reader) debeziumDir() string {
	return path.Join("/", cmp.Or(r.Vars["KAFKA_DATA"], "/kafka/data"), r.debeziumID())
}

func (r *reader) readDebezium(b *Broker) logDirs {
	if r.Vars["CLUSTER_ID"] != "" {
		r.fail("CLUSTER_ID starts Debezium's image in KRaft mode, but Barnabas runs in ZooKeeper mode only; remove it and set ZOOKEEPER_CONNECT")
	}
	either := func(name, otherwise string) string { return cmp.Or(r.take("KAFKA_"+name), r.take(name), otherwise) }
	ownHost := cmp.Or(r.Vars["HOST_NAME"], r.Address)
	listener := "PLAINTEXT://" + either("HOST_NAME", ownHost) + ":" + either("PORT", "9092")
	advertised := "PLAINTEXT://" + either("ADVERTISED_HOST_NAME", ownHost) + ":" + either("ADVERTISED_PORT", "9092")
	r.take("KAFKA_BROKER") // for the image's tools
	variables := r.variables()
	setDefault(variables, "listeners", listener)
	setDefault(variables, "advertised.listeners", advertised)
	data := logDirs{usual: r.debeziumDir(), previous: variables["log.dirs"], unused: cmp.Or(variables["log.dirs"], variables["log.dir"])}
	connect := cmp.Or(r.take("ZOOKEEPER_CONNECT"), r.link, variables["zookeeper.connect"], "localhost:2181")
	for _, c := range [][3]string{{"broker.id", r.debeziumID(), "NODE_ID"},
		{"node.id", r.debeziumID(), "NODE_ID"}, {"zookeeper.connect", connect, "ZOOKEEPER_CONNECT"}} {
		key, value, variable := c[0], c[1], c[2]
		if given := variables[key]; given != "" && given != value {
			r.warn("%s is ignored, as in Debezium's image; set %s", r.origins[key], variable)
		}
		variables[key], r.origins[key] = value, variable
	}
	name := cmp.Or(r.ConfigFile, r.firstFile(debeziumConfig))
	b.Configs = merged(r.file(name), variables)
	delete(b.Configs, "log.dirs")
	delete(b.Configs, "log.dir")
	if name == "" {
		sampleDefaults(b.Configs)
	}
	b.Topics = append(b.Topics, r.topics("CREATE_TOPICS")...)
	if port, host := r.Vars["JMXPORT"], r.Vars["JMXHOST"]; port != "" && host != "" {
		const option = " -Dcom.sun.management.jmxremote."
		security := option + "authenticate=" + cmp.Or(r.Vars["JMXAUTH"], "false") + option + "ssl=" + cmp.Or(r.Vars["JMXSSL"], "false")
		b.JavaOptions = withJMX(security[1:]+" "+b.JavaOptions, port, host)
	}
	return data
}

func (r *reader) readUbuntu(b *Broker) logDirs {
	variables := r.variables()
	if host := r.take("ZOOKEEPER_HOST"); host != "" {
		variables["zookeeper.connect"], r.origins["zookeeper.connect"] = host+":"+cmp.Or(r.take("ZOOKEEPER_PORT"), "2181"), "ZOOKEEPER_HOST"
	}
	data := logDirs{file: cmp.Or(r.ConfigFile, r.firstFile(ubuntuConfig)), previous: variables["log.dirs"]}
	b.Configs = merged(r.file(data.file), variables)
	if data.file == "" {
		sampleDefaults(b.Configs)
		setDefault(b.Configs, "broker.id", cmp.Or(b.Configs["node.id"], "0"))
	}
	return data
}
