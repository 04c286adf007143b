package environment

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"barnabas/config"
)

const (
	bitnamiConfigs     = "/bitnami/kafka/config" // the original copies it to bitnamiHomeConfigs
	bitnamiHomeConfigs = "/opt/bitnami/kafka/config"
	bitnamiJAAS        = bitnamiHomeConfigs + "/kafka_jaas.conf"
)

// bitnamiAliases are the configs that Bitnami's image also takes from KAFKA_X, which then wins.
var bitnamiAliases = strings.Fields(`advertised.listeners auto.create.topics.enable broker.id node.id process.roles
	controller.quorum.voters default.replication.factor
	delete.topic.enable inter.broker.listener.name listener.security.protocol.map listeners log.dirs
	log.flush.interval.messages log.flush.interval.ms log.message.format.version log.retention.bytes log.retention.hours
	log.segment.bytes message.max.bytes num.io.threads num.network.threads num.partitions
	num.recovery.threads.per.data.dir offsets.topic.replication.factor socket.receive.buffer.bytes
	socket.request.max.bytes socket.send.buffer.bytes ssl.endpoint.identification.algorithm
	transaction.state.log.min.isr transaction.state.log.replication.factor zookeeper.connect
	zookeeper.connection.timeout.ms`)

func (r *reader) readBitnami(b *Broker, certain bool) logDirs {
	own := r.takeBitnamiVariables()
	r.dropIgnoredVariables(certain)
	variables := r.variables()
	maps.DeleteFunc(variables, func(key, value string) bool { // an empty variable means the default
		k := config.LookupBroker(key)
		return value == "" && !strings.HasSuffix(key, "ssl.endpoint.identification.algorithm") && k != nil
	})
	b.SetupScripts = r.setupScripts()
	data := logDirs{file: cmp.Or(r.ConfigFile, r.bitnamiFile("server.properties"))}
	file, isEdited := r.file(data.file), strings.HasPrefix(data.file, bitnamiHomeConfigs+"/")
	if data.previous = cmp.Or(file["log.dirs"], variables["log.dirs"]); isEdited {
		data.previous = cmp.Or(variables["log.dirs"], file["log.dirs"])
	}
	// Only the older scripts, which need one of these variables, write to a file in that directory.
	mayBeOld := b.Style == oldBitnami || r.has("ALLOW_PLAINTEXT_LISTENER", "KAFKA_ENABLE_KRAFT")
	jaas := r.useMountedJAAS(b)
	if data.file != "" && (!isEdited || b.Style != oldBitnami) {
		b.Configs = r.takeFileAsItIs(data.file, file, variables, isEdited && mayBeOld)
		r.findMountedFiles(b.Configs)
		r.accountsBesideFile(b, own, jaas)
		return data
	}
	b.Configs = merged(file, variables)
	data.unused = r.takeLogDir(b.Configs, data.file != "")
	if data.file == "" {
		sampleDefaults(b.Configs)
		if _, given := variables[rebalanceDelay]; !given && !mayBeOld {
			delete(b.Configs, rebalanceDelay)
		}
	}
	if b.Configs["process.roles"] == "" {
		setDefault(b.Configs, "zookeeper.connect", "localhost:2181")
	}
	r.findMountedFiles(b.Configs)
	r.bitnamiSecurity(b, own, jaas)
	return data
}

// takeBitnamiVariables removes the variables that are not configs, and returns them without KAFKA_.
func (r *reader) takeBitnamiVariables() map[string]string {
	for old, name := range map[string]string{
		"LOGS_DIRS": "LOG_DIRS", "SEGMENT_BYTES": "LOG_SEGMENT_BYTES", "MAX_MESSAGE_BYTES": "MESSAGE_MAX_BYTES",
		"ZOOKEEPER_CONNECT_TIMEOUT_MS": "ZOOKEEPER_CONNECTION_TIMEOUT_MS", "CFG_TLS_TYPE": "TLS_TYPE", "CFG_TLS_CLIENT_AUTH": "TLS_CLIENT_AUTH",
	} {
		setDefault(r.Vars, "KAFKA_"+name, r.take("KAFKA_"+old))
	}
	for old, name := range map[string]string{"BROKER_USER": "CLIENT_USERS", "BROKER_PASSWORD": "CLIENT_PASSWORDS", "CLIENT_LISTENER": "CLIENT_LISTENER_NAME"} {
		if value := r.take("KAFKA_" + old); value != "" {
			r.Vars["KAFKA_"+name] = value
		}
	}
	if flags := r.take("KAFKA_EXTRA_FLAGS"); flags != "" {
		override, ok := strings.CutPrefix(flags, "--override=")
		if !ok || strings.Contains(override, " --") {
			r.fail("KAFKA_EXTRA_FLAGS is passed as one argument, so it must be --override=KEY=VALUE")
		}
		r.Overrides = append([]string{override}, r.Overrides...)
	}
	own := map[string]string{"CERTIFICATE_PASSWORD": r.pasted("KAFKA_CERTIFICATE_PASSWORD")}
	for _, name := range r.names("KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_CLIENT_LISTENER_NAME", "KAFKA_CLIENT_SASL_MECHANISM",
		"KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD", "KAFKA_INTER_BROKER_CLIENT_", "KAFKA_TLS_", "KAFKA_ZOOKEEPER_PROTOCOL",
		"KAFKA_ZOOKEEPER_USER", "KAFKA_ZOOKEEPER_PASSWORD", "KAFKA_ZOOKEEPER_TLS_", "KAFKA_ZOOKEEPER_BOOTSTRAP_SCRAM_USERS",
		"KAFKA_CFG_MAX_REQUEST_SIZE", "KAFKA_CFG_MAX_PARTITION_FETCH_BYTES") {
		own[strings.TrimPrefix(name, "KAFKA_")] = r.take(name)
	}
	r.take("KAFKA_VOLUME_DIR")
	r.take("KAFKA_LOG_DIR") // of the broker's own log
	return own
}

// dropIgnoredVariables leaves of KAFKA_X and KAFKA_CFG_X the one that Bitnami's image reads.
func (r *reader) dropIgnoredVariables(certain bool) {
	var ignored []string
	for _, name := range r.plainVariables() {
		key, twin := keyOf(name), "KAFKA_CFG_"+strings.TrimPrefix(name, "KAFKA_")
		other, both := r.Vars[twin]
		switch {
		case isOwn(key):
		case slices.Contains(bitnamiAliases, key):
			if both && r.take(twin) != strings.TrimSpace(r.Vars[name]) {
				r.warn("%s is ignored: the variable without CFG_ takes precedence", twin)
			}
		case protects(key, strings.TrimSpace(r.Vars[name])) && !both:
			r.fail("Bitnami's image ignores %s; rename it to %s or remove it. For another image's rules, set BARNABAS_IMAGE_STYLE", name, twin)
		case certain || both:
			if r.take(name) != other {
				ignored = append(ignored, name)
			}
		}
	}
	if len(ignored) > 0 {
		r.warn("%s: ignored, as in Bitnami's image; configs are set by KAFKA_CFG_ variables", strings.Join(ignored, ", "))
	}
}

// takeFileAsItIs returns the file's configs, and reports the variables that therefore have no
// effect.
func (r *reader) takeFileAsItIs(path string, file, variables map[string]string, mayBeEdited bool) map[string]string {
	var ignored []string
	hasRetention := file["log.retention.ms"]+file["log.retention.minutes"]+file["log.retention.hours"] != ""
	for _, key := range slices.Sorted(maps.Keys(variables)) {
		value, name := variables[key], r.origins[key]
		given, inFile := file[key]
		// Chart 22 sets the other protecting configs whether or not there is a file.
		needed := protects(key, value) && (slices.Contains([]string{"authorizer.class.name", "zookeeper.set.acl", "log.cleanup.policy"}, key) ||
			!hasRetention && hasPrefix(key, "log.retention.m", "log.retention.hours") ||
			strings.HasSuffix(key, "ssl.client.auth")) || key == "listeners" && isSecured(listenersOf(variables))
		switch {
		case inFile && given == value:
		case isOwn(key) && !inFile:
			file[key] = value
			continue
		case mayBeEdited:
			r.fail("%s differs from %s. Bitnami 2.8 applies the variable and 3.6 the file; "+
				"make them agree, or set BARNABAS_IMAGE_STYLE=%s", name, path, oldBitnami)
		case needed && !inFile:
			r.fail("%s has no effect beside %s; set %s in that file, or remove the variable", name, path, key)
		default:
			ignored = append(ignored, name)
		}
		delete(r.origins, key)
	}
	if len(ignored) > 0 {
		r.warn("%s is used as it is, so these have no effect: %s", path, strings.Join(ignored, ", "))
	}
	return file
}

func isSecured(listeners []config.Listener) bool {
	return slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Encrypted() || l.Authenticated() })
}

// bitnamiFile finds a file of the config directory where it is mounted.
func (r *reader) bitnamiFile(name string) string {
	return r.firstFile(cmp.Or(r.Vars["KAFKA_MOUNTED_CONF_DIR"], bitnamiConfigs)+"/"+name, "/opt/bitnami/kafka/conf/"+name, bitnamiHomeConfigs+"/"+name)
}

// mounted turns the path of the original's copy of a mounted file into that file's.
func (r *reader) mounted(path string) string {
	if name, ok := strings.CutPrefix(path, bitnamiHomeConfigs+"/"); ok {
		return cmp.Or(r.bitnamiFile(name), path)
	}
	return path
}

func (r *reader) findMountedFiles(set map[string]string) {
	for key, value := range set {
		set[key] = r.mounted(value)
	}
}

// GeneratedFile is in the first line of the ToolFiles, which tells them from mounted files.
const GeneratedFile = "Written by Barnabas at each start of the container"

func (r *reader) mountedJAAS() string {
	path := r.bitnamiFile("kafka_jaas.conf")
	if path == bitnamiJAAS {
		if text, _ := r.Text(path); strings.Contains(string(text), GeneratedFile) { // the broker reports an unreadable one
			return ""
		}
	}
	return path
}

// useMountedJAAS names the user's JAAS file in the Java options, and returns its path, if there is
// one.
func (r *reader) useMountedJAAS(b *Broker) string {
	named := config.LoginFile(b.JavaOptions)
	path := r.mounted(named)
	if named == "" || named == bitnamiJAAS {
		path = r.mountedJAAS()
	}
	if path != "" && path != named {
		b.JavaOptions += " -Djava.security.auth.login.config=" + path
	}
	return path
}
