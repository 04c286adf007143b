package environment

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/config"
)

const (
	bitnamiConfigs     = "/bitnami/kafka/config"
	bitnamiHomeConfigs = "/opt/bitnami/kafka/config"
)

// bitnamiAliases are the configs whose KAFKA_X takes precedence over KAFKA_CFG_X.
var bitnamiAliases = strings.Fields(`advertised.listeners auto.create.topics.enable broker.id default.replication.factor
	delete.topic.enable inter.broker.listener.name listener.security.protocol.map listeners log.dirs
	log.flush.interval.messages log.flush.interval.ms log.message.format.version log.retention.bytes log.retention.hours
	log.segment.bytes message.max.bytes num.io.threads num.network.threads num.partitions
	num.recovery.threads.per.data.dir offsets.topic.replication.factor socket.receive.buffer.bytes
	socket.request.max.bytes socket.send.buffer.bytes ssl.endpoint.identification.algorithm
	transaction.state.log.min.isr transaction.state.log.replication.factor zookeeper.connect
	zookeeper.connection.timeout.ms`)

// bitnamiListenerNames restores the characters that a variable's name cannot express.
var bitnamiListenerNames = strings.NewReplacer("name.sasl.ssl.", "name.sasl_ssl.", "name.sasl.plaintext.", "name.sasl_plaintext.",
	".scram.sha.256.", ".scram-sha-256.", ".scram.sha.512.", ".scram-sha-512.")

// takeBitnamiVariables removes the variables that are not configs, and returns them without KAFKA_.
func (r *reader) takeBitnamiVariables() map[string]string {
	for old, name := range map[string]string{
		"LOGS_DIRS": "LOG_DIRS", "SEGMENT_BYTES": "LOG_SEGMENT_BYTES", "MAX_MESSAGE_BYTES": "MESSAGE_MAX_BYTES",
		"ZOOKEEPER_CONNECT_TIMEOUT_MS": "ZOOKEEPER_CONNECTION_TIMEOUT_MS", "BROKER_USER": "CLIENT_USERS", "BROKER_PASSWORD": "CLIENT_PASSWORDS",
	} {
		setDefault(r.Vars, "KAFKA_"+name, r.take("KAFKA_"+old))
	}
	own := map[string]string{}
	for _, name := range r.names("KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS", "KAFKA_CLIENT_LISTENER_NAME", "KAFKA_INTER_BROKER_USER",
		"KAFKA_INTER_BROKER_PASSWORD", "KAFKA_CERTIFICATE_PASSWORD", "KAFKA_TLS_", "KAFKA_ZOOKEEPER_PROTOCOL", "KAFKA_ZOOKEEPER_USER",
		"KAFKA_ZOOKEEPER_PASSWORD", "KAFKA_ZOOKEEPER_TLS_") {
		own[strings.TrimPrefix(name, "KAFKA_")] = r.take(name)
	}
	return own
}

func (r *reader) bitnamiFile(name string) string {
	return r.firstFile(bitnamiConfigs+"/"+name, "/opt/bitnami/kafka/conf/"+name, bitnamiHomeConfigs+"/"+name)
}

func (r *reader) bitnamiSecurity(b *Broker, own map[string]string) {
	set := b.Configs
	listeners := listenersOf(set)
	between := strings.ToUpper(cmp.Or(set["inter.broker.listener.name"], set["security.inter.broker.protocol"], "PLAINTEXT"))
	if file := r.bitnamiFile("kafka_jaas.conf"); file != "" && config.LoginFile(b.JavaOptions) == "" {
		b.JavaOptions += " -Djava.security.auth.login.config=" + file
	}
	hasJAAS := config.LoginFile(b.JavaOptions) != ""
	encrypted, authenticated := slices.ContainsFunc(listeners, config.Listener.Encrypted), slices.ContainsFunc(listeners, config.Listener.Authenticated)
	if allow := r.take("ALLOW_PLAINTEXT_LISTENER"); allow != "" && !isYes(allow) && !encrypted && !authenticated {
		r.fail("ALLOW_PLAINTEXT_LISTENER is %.20q, but no listener has TLS or SASL; configure one, or set it to yes", allow)
	}
	if encrypted {
		r.bitnamiTLS(set, own, listeners, between)
	}
	if authenticated {
		setDefault(set, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
		r.bitnamiUsers(b, own, listeners, between, hasJAAS)
	}
	protocol := cmp.Or(own["ZOOKEEPER_PROTOCOL"], "PLAINTEXT")
	if !slices.Contains([]string{"PLAINTEXT", "SASL", "SSL", "SASL_SSL"}, protocol) {
		r.fail("KAFKA_ZOOKEEPER_PROTOCOL is %.20q; expected PLAINTEXT, SASL, SSL or SASL_SSL", protocol)
	}
	if strings.Contains(protocol, "SASL") && !hasJAAS {
		if own["ZOOKEEPER_USER"] == "" || own["ZOOKEEPER_PASSWORD"] == "" {
			r.fail("KAFKA_ZOOKEEPER_PROTOCOL=%s needs KAFKA_ZOOKEEPER_USER and KAFKA_ZOOKEEPER_PASSWORD", protocol)
		}
		b.JAAS = "Client { " + digestLoginModule + " required" + login(User{own["ZOOKEEPER_USER"], own["ZOOKEEPER_PASSWORD"]}) + "; };\n"
	}
	if strings.Contains(protocol, "SSL") {
		r.bitnamiZooKeeperTLS(set, own)
	}
}

const digestLoginModule = "org.apache.zookeeper.server.auth.DigestLoginModule"

func login(u User) string {
	return " username=" + jaasString(u.Name) + " password=" + jaasString(u.Password)
}

func accounts(users []User) string {
	var text strings.Builder
	for _, u := range users {
		text.WriteString(" " + jaasString("user_"+u.Name) + "=" + jaasString(u.Password))
	}
	return text.String()
}

func (r *reader) users(namesVariable, names, passwords string) (users []User) {
	n, p := splitAccounts(names), splitAccounts(passwords)
	if len(n) != len(p) {
		r.fail("%s has %d users, but there are %d passwords", namesVariable, len(n), len(p))
		return nil
	}
	for i := range n {
		users = append(users, User{n[i], p[i]})
	}
	return users
}

// bitnamiUsers gives each SASL listener its accounts, unless a JAAS file or config does.
func (r *reader) bitnamiUsers(b *Broker, own map[string]string, listeners []config.Listener, between string, hasJAAS bool) {
	password := func(name string) string {
		if own[name] == "" {
			r.warn("KAFKA_%s is not set, so Bitnami's publicly known default password is accepted", name)
		}
		return cmp.Or(own[name], "bitnami")
	}
	set := b.Configs
	ownLogins := hasJAAS
	for key := range set {
		ownLogins = ownLogins || strings.HasSuffix(key, ".sasl.jaas.config")
	}
	var users []User
	if !ownLogins || own["CLIENT_PASSWORDS"] != "" { // no default account beside the operator's own
		users = r.users("KAFKA_CLIENT_USERS", cmp.Or(own["CLIENT_USERS"], "user"), password("CLIENT_PASSWORDS"))
	}
	clients, self := users, ""
	brokersUseSASL := slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Name == between && l.Authenticated() })
	if brokersUseSASL && (!ownLogins || own["INTER_BROKER_PASSWORD"] != "") {
		broker := User{cmp.Or(own["INTER_BROKER_USER"], "user"), password("INTER_BROKER_PASSWORD")}
		if slices.ContainsFunc(users, func(u User) bool { return u.Name == broker.Name && u != broker }) {
			r.fail("user %.100q has different passwords in KAFKA_CLIENT_PASSWORDS and KAFKA_INTER_BROKER_PASSWORD; set KAFKA_INTER_BROKER_USER to another name", broker.Name)
		}
		if self = login(broker); !slices.Contains(users, broker) {
			users = append(slices.Clone(users), broker)
		}
	}
	if strings.Contains(set["sasl.enabled.mechanisms"], "SCRAM") {
		b.ScramUsers = clients
		if strings.HasPrefix(set["sasl.mechanism.inter.broker.protocol"], "SCRAM") {
			b.ScramUsers = users
		}
	}
	for _, l := range listeners {
		if hasJAAS || !l.Authenticated() {
			continue
		}
		for _, mechanism := range config.SplitList(cmp.Or(set[config.OnListener(l.Name, "sasl.enabled.mechanisms")], set["sasl.enabled.mechanisms"])) {
			key := config.OnListener(l.Name, strings.ToLower(mechanism)+".sasl.jaas.config")
			if mechanism == config.Plain {
				setDefault(set, key, config.PlainLoginModule+" required"+self+accounts(users)+";")
			} else if strings.HasPrefix(mechanism, "SCRAM") {
				setDefault(set, key, config.ScramLoginModule+" required"+self+";")
			}
		}
	}
}

func (r *reader) storeType(variable, value string) string {
	kind := strings.ToUpper(cmp.Or(value, "JKS"))
	if kind != "JKS" && kind != "PEM" {
		r.fail("%s is %.20q; expected JKS or PEM", variable, value)
	}
	return kind
}

func (r *reader) certificateFile(name string) string {
	path := r.bitnamiFile("certs/" + name)
	if path == "" {
		r.fail("TLS needs the file %s; mount it in %s/certs", name, bitnamiConfigs)
	}
	return path
}

func (r *reader) bitnamiTLS(set, own map[string]string, listeners []config.Listener, between string) {
	kind, password := r.storeType("KAFKA_TLS_TYPE", own["TLS_TYPE"]), own["CERTIFICATE_PASSWORD"]
	pem := func(name string) string {
		if path := r.certificateFile(name); path != "" {
			return r.content("KAFKA_TLS_TYPE=PEM", path)
		}
		return ""
	}
	setDefault(set, "ssl.key.password", password)
	if set["ssl.keystore.location"]+set["ssl.keystore.key"] == "" {
		set["ssl.keystore.type"] = kind
		if kind == "PEM" {
			set["ssl.keystore.key"], set["ssl.keystore.certificate.chain"] = pem("kafka.keystore.key"), pem("kafka.keystore.pem")
		} else {
			set["ssl.keystore.location"] = r.certificateFile("kafka.keystore.jks")
			setDefault(set, "ssl.keystore.password", password)
		}
	}
	if set["ssl.truststore.location"]+set["ssl.truststore.certificates"] == "" {
		set["ssl.truststore.type"] = kind
		if set["ssl.truststore.location"] = own["TLS_TRUSTSTORE_FILE"]; own["TLS_TRUSTSTORE_FILE"] == "" {
			set["ssl.truststore.location"] = r.certificateFile("kafka.truststore." + strings.ToLower(kind))
		}
		if kind != "PEM" {
			setDefault(set, "ssl.truststore.password", password)
		}
	}
	// Bitnami requires client certificates by default, on listeners with one of its three names.
	given := own["TLS_CLIENT_AUTH"]
	if given != "" || slices.ContainsFunc(listeners, func(l config.Listener) bool {
		return l.Encrypted() && slices.Contains([]string{"INTERNAL", "CLIENT", "EXTERNAL"}, l.Name)
	}) {
		if set["ssl.client.auth"] != "required" {
			set["ssl.client.auth"] = cmp.Or(given, "required")
		}
	}
	setDefault(set, config.OnListener(between, "ssl.client.auth"), own["TLS_INTER_BROKER_AUTH"])
	for _, l := range listeners {
		setDefault(set, config.OnListener(l.Name, "ssl.client.auth"), own["TLS_"+l.Name+"_CLIENT_AUTH"])
	}
}

func (r *reader) bitnamiZooKeeperTLS(set, own map[string]string) {
	kind := r.storeType("KAFKA_ZOOKEEPER_TLS_TYPE", own["ZOOKEEPER_TLS_TYPE"])
	trusted := own["ZOOKEEPER_TLS_TRUSTSTORE_FILE"]
	if trusted == "" {
		trusted = r.certificateFile("zookeeper.truststore." + strings.ToLower(kind))
	}
	if r.bitnamiFile("certs/zookeeper.keystore.key") != "" && kind == "PEM" && set["zookeeper.ssl.keystore.location"] == "" {
		r.fail("zookeeper.keystore.key is not read; put the key and its certificate in one file, and name it in KAFKA_CFG_ZOOKEEPER_SSL_KEYSTORE_LOCATION")
	}
	for key, value := range map[string]string{
		"client.enable": "true", "truststore.type": kind, "keystore.type": kind, "truststore.location": trusted,
		"keystore.location":   r.bitnamiFile("certs/zookeeper.keystore." + strings.ToLower(kind)),
		"truststore.password": own["ZOOKEEPER_TLS_TRUSTSTORE_PASSWORD"], "keystore.password": own["ZOOKEEPER_TLS_KEYSTORE_PASSWORD"],
	} {
		setDefault(set, "zookeeper.ssl."+key, value)
	}
	setDefault(set, "zookeeper.clientCnxnSocket", "org.apache.zookeeper.ClientCnxnSocketNetty")
	if strings.EqualFold(own["ZOOKEEPER_TLS_VERIFY_HOSTNAME"], "false") {
		set["zookeeper.ssl.endpoint.identification.algorithm"] = ""
	}
}
