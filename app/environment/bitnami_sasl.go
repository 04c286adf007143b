package environment

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"barnabas/config"
	"barnabas/internal/base/phrase"
)

const digestLoginModule = "org.apache.zookeeper.server.auth.DigestLoginModule"

// bitnamiSecurity configures TLS and SASL from Bitnami's variables. jaas is the user's JAAS file,
// or "".
func (r *reader) bitnamiSecurity(b *Broker, own map[string]string, jaas string) {
	set := b.Configs
	listeners := listenersOf(set)
	if allow := r.take("ALLOW_PLAINTEXT_LISTENER"); allow != "" && !isYes(allow) && !isSecured(listeners) {
		r.fail("ALLOW_PLAINTEXT_LISTENER is %.20q, but no listener has TLS or SASL; configure one, or set it to yes", allow)
	}
	if slices.ContainsFunc(listeners, config.Listener.Encrypted) {
		r.bitnamiStores(set, own)
		r.bitnamiClientAuth(b, own, listeners)
	}
	var clients []User
	if slices.ContainsFunc(listeners, config.Listener.Authenticated) {
		setDefault(set, "sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
		clients = r.bitnamiAccounts(b, own, listeners, jaas)
		r.refusePublishedPassword(b, own)
	}
	protocol := cmp.Or(own["ZOOKEEPER_PROTOCOL"], "PLAINTEXT")
	if !slices.Contains([]string{"PLAINTEXT", "SASL", "SSL", "SASL_SSL"}, protocol) {
		r.fail("KAFKA_ZOOKEEPER_PROTOCOL is %.20q; expected PLAINTEXT, SASL, SSL or SASL_SSL", protocol)
	}
	if strings.Contains(protocol, "SSL") {
		r.bitnamiZooKeeperTLS(set, own)
	}
	r.zooKeeperLogin(b, own, jaas)
	b.ToolFiles = toolFiles(b, own, listeners, clients)
}

// accountsBesideFile does what is left to the variables when a server.properties is mounted.
func (r *reader) accountsBesideFile(b *Broker, own map[string]string, jaas string) {
	if isYes(own["ZOOKEEPER_BOOTSTRAP_SCRAM_USERS"]) {
		var clients []User
		if own["CLIENT_USERS"]+own["CLIENT_PASSWORDS"] != "" {
			clients = r.clients(own)
		}
		b.ScramUsers = r.scramUsers(b.Configs, own, clients)
		r.refusePublishedPassword(b, own)
	}
	r.zooKeeperLogin(b, own, jaas)
	if jaas == "" && b.JAAS == "" && config.LoginFile(b.JavaOptions) == bitnamiJAAS {
		r.fail("KAFKA_OPTS names %s, which is not written beside a mounted server.properties; mount it too", bitnamiJAAS)
	}
}

func (r *reader) zooKeeperLogin(b *Broker, own map[string]string, jaas string) {
	if protocol := own["ZOOKEEPER_PROTOCOL"]; strings.Contains(protocol, "SASL") && jaas == "" {
		if own["ZOOKEEPER_USER"] == "" || own["ZOOKEEPER_PASSWORD"] == "" {
			r.fail("KAFKA_ZOOKEEPER_PROTOCOL=%s needs KAFKA_ZOOKEEPER_USER and KAFKA_ZOOKEEPER_PASSWORD", protocol)
		}
		b.JAAS += section("Client", module(digestLoginModule, login(User{own["ZOOKEEPER_USER"], own["ZOOKEEPER_PASSWORD"]})))
	}
}

func section(name, modules string) string { return name + " { " + modules + " };\n" }

func module(class, options string) string { return class + " required" + options + ";" }

func login(u User) string {
	return " username=" + jaasString(u.Name) + " password=" + jaasString(u.Password)
}

func accounts(users ...User) string {
	var text strings.Builder
	for _, u := range users {
		text.WriteString(" " + jaasString("user_"+u.Name) + "=" + jaasString(u.Password))
	}
	return text.String()
}

func (r *reader) users(namesVariable, names, passwords string) (users []User) {
	n, p := splitAccounts(names), splitAccounts(passwords)
	if len(n) != len(p) {
		r.fail("%s has %s, but %s", namesVariable, phrase.Count(len(n), "user"), phrase.CountAs(len(p), "password is given", "passwords are given"))
		return nil
	}
	for i := range n {
		users = append(users, User{n[i], p[i]})
	}
	return users
}

func (r *reader) password(own map[string]string, name string) string {
	if own[name] == "" {
		r.warn("KAFKA_%s is not set, so Bitnami's publicly known default password is accepted", name)
		own[name] = publishedPassword
		r.defaultedPasswords = append(r.defaultedPasswords, name)
	}
	return own[name]
}

// publishedPassword is the default of Bitnami's accounts.
const publishedPassword = "bitnami"

// refusePublishedPassword refuses a default account beside one whose password the operator has set,
// and which it would make useless.
func (r *reader) refusePublishedPassword(b *Broker, own map[string]string) {
	isSecret := func(password string) bool { return password != "" && password != publishedPassword }
	admits := func(jaas string) bool { return strings.Contains(jaas, "="+jaasString(publishedPassword)) }
	inUse := slices.ContainsFunc(b.ScramUsers, func(u User) bool { return u.Password == publishedPassword }) ||
		admits(b.JAAS) || slices.ContainsFunc(slices.Collect(maps.Values(b.Configs)), admits)
	if !inUse || !slices.ContainsFunc(append(splitAccounts(own["CLIENT_PASSWORDS"]), own["INTER_BROKER_PASSWORD"]), isSecret) {
		return
	}
	for _, name := range r.defaultedPasswords {
		r.fail("KAFKA_%s is not set, so anyone could log in with Bitnami's published password; set it. "+
			"A cluster that already runs with that password needs KAFKA_%[1]s=%s until it has moved to another user", name, publishedPassword)
	}
}

func (r *reader) clients(own map[string]string) []User {
	return r.users("KAFKA_CLIENT_USERS", cmp.Or(own["CLIENT_USERS"], "user"), r.password(own, "CLIENT_PASSWORDS"))
}

func (r *reader) brokerAccount(own map[string]string) User {
	return User{cmp.Or(own["INTER_BROKER_USER"], "user"), r.password(own, "INTER_BROKER_PASSWORD")}
}

func interBrokerListener(set map[string]string) string {
	return strings.ToUpper(cmp.Or(set["inter.broker.listener.name"], set["security.inter.broker.protocol"], "PLAINTEXT"))
}

// scramUsers adds the brokers' account to the clients' if the brokers log in by SCRAM. A SCRAM
// credential is valid on every listener.
func (r *reader) scramUsers(set, own map[string]string, clients []User) []User {
	usesSASL := slices.ContainsFunc(listenersOf(set), func(l config.Listener) bool { return l.Name == interBrokerListener(set) && l.Authenticated() })
	if !usesSASL || !strings.HasPrefix(set["sasl.mechanism.inter.broker.protocol"], "SCRAM") {
		return clients
	}
	broker := r.brokerAccount(own)
	if slices.Contains(clients, broker) {
		return clients
	}
	if slices.ContainsFunc(clients, func(u User) bool { return u.Name == broker.Name }) {
		r.fail("user %.100q has different passwords in KAFKA_CLIENT_PASSWORDS and KAFKA_INTER_BROKER_PASSWORD; "+
			"set KAFKA_INTER_BROKER_USER to another name", broker.Name)
	}
	return append(slices.Clone(clients), broker)
}

// servesLogins tells whether a JAAS file has a section for the listeners, and not only for
// ZooKeeper.
func (r *reader) servesLogins(jaas string) bool {
	if jaas == "" {
		return false
	}
	text, err := r.Text(jaas)
	return err != nil || strings.Contains(string(text), "KafkaServer") // the broker reports the error
}

// bitnamiAccounts gives each SASL listener its accounts, unless a JAAS file or config does. It
// returns those of the clients.
func (r *reader) bitnamiAccounts(b *Broker, own map[string]string, listeners []config.Listener, jaas string) (clients []User) {
	set, between, inFile := b.Configs, interBrokerListener(b.Configs), r.servesLogins(jaas)
	ownLogins := inFile || slices.ContainsFunc(slices.Collect(maps.Keys(set)), func(key string) bool { return strings.HasSuffix(key, ".sasl.jaas.config") })
	if !ownLogins || own["CLIENT_PASSWORDS"] != "" { // no default account beside the operator's own
		clients = r.clients(own)
	}
	var broker []User
	mechanism := set["sasl.mechanism.inter.broker.protocol"]
	if slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Name == between && l.Authenticated() }) {
		if mechanism == "" && !ownLogins {
			r.fail("the inter-broker listener %s uses SASL; set KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL", between)
		}
		if !ownLogins || own["INTER_BROKER_PASSWORD"] != "" {
			broker = []User{r.brokerAccount(own)}
		}
	}
	if strings.Contains(set["sasl.enabled.mechanisms"], "SCRAM") {
		if b.ScramUsers = clients; broker != nil {
			b.ScramUsers = r.scramUsers(set, own, clients)
		}
	}
	switch {
	case inFile:
	case b.Style == oldBitnami && jaas == "":
		forClients := slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Name != between && l.Authenticated() })
		b.JAAS = sharedSection(broker, clients, mechanism, forClients)
	default:
		for _, l := range listeners {
			if l.Name == between {
				listenerAccounts(set, l, broker, clients)
			} else {
				listenerAccounts(set, l, nil, clients)
			}
		}
	}
	return clients
}

// listenerAccounts sets a listener's JAAS configs. broker is empty except on the inter-broker
// listener.
func listenerAccounts(set map[string]string, l config.Listener, broker, clients []User) {
	if !l.Authenticated() {
		return
	}
	self := ""
	for _, u := range broker {
		self = login(u)
	}
	for _, mechanism := range config.SplitList(cmp.Or(set[config.OnListener(l.Name, "sasl.enabled.mechanisms")], set["sasl.enabled.mechanisms"])) {
		key := config.OnListener(l.Name, strings.ToLower(mechanism)+".sasl.jaas.config")
		if mechanism == config.Plain { // of two accounts with one name, the last counts
			setDefault(set, key, module(config.PlainLoginModule, self+accounts(slices.Concat(clients, broker)...)))
		} else if strings.HasPrefix(mechanism, "SCRAM") {
			setDefault(set, key, module(config.ScramLoginModule, self))
		}
	}
}

// sharedSection is the one JAAS section that Bitnami 2.8 has for all listeners. It has no PLAIN
// accounts if the brokers log in by SCRAM.
func sharedSection(broker, clients []User, mechanism string, forClients bool) string {
	if !forClients {
		clients = nil
	}
	plain, scram := accounts(clients...), ""
	if len(broker) > 0 && mechanism == config.Plain {
		plain = login(broker[0]) + accounts(slices.Concat(broker, clients)...)
	} else if len(broker) > 0 {
		plain, scram = "", login(broker[0])
	}
	return section("KafkaServer", module(config.PlainLoginModule, plain)+" "+module(config.ScramLoginModule, scram))
}

var propertyEscapes = strings.NewReplacer(`\`, `\\`, "\n", `\n`)

// toolFiles returns the files that Bitnami's image writes for the tools. They log in as the first
// client.
func toolFiles(b *Broker, own map[string]string, listeners []config.Listener, clients []User) map[string]string {
	client, jaas := map[string]string{"bootstrap.servers": "localhost:9092"}, b.JAAS
	for key, value := range b.Configs {
		if hasPrefix(key, "ssl.key", "ssl.truststore.") {
			client[key] = value
		}
	}
	if len(clients) > 0 {
		enabled := config.SplitList(b.Configs["sasl.enabled.mechanisms"])
		mechanism := cmp.Or(own["CLIENT_SASL_MECHANISM"], slices.Max(append(enabled, ""))) // SCRAM-SHA-512 sorts last
		plain, scram := module(config.PlainLoginModule, login(clients[0])), module(config.ScramLoginModule, login(clients[0]))
		jaas += section("KafkaClient", plain+" "+scram)
		for _, l := range listeners {
			if l.Name != cmp.Or(own["CLIENT_LISTENER_NAME"], "CLIENT") || !l.Authenticated() {
				continue
			}
			client["security.protocol"], client["sasl.mechanism"], client["sasl.jaas.config"] = l.Protocol, mechanism, scram
			if mechanism == config.Plain {
				client["sasl.jaas.config"] = plain
			}
		}
	}
	properties := func(more map[string]string) string {
		text, set := "# "+GeneratedFile+"\n", merged(client, more)
		for _, key := range slices.Sorted(maps.Keys(set)) {
			if set[key] != "" {
				text += key + "=" + propertyEscapes.Replace(set[key]) + "\n"
			}
		}
		return text
	}
	files := map[string]string{
		bitnamiHomeConfigs + "/producer.properties": properties(map[string]string{"max.request.size": own["CFG_MAX_REQUEST_SIZE"]}),
		bitnamiHomeConfigs + "/consumer.properties": properties(map[string]string{
			"max.partition.fetch.bytes": own["CFG_MAX_PARTITION_FETCH_BYTES"], "group.id": "test-consumer-group",
		}),
	}
	if jaas != "" {
		files[bitnamiJAAS] = "// " + GeneratedFile + "\n" + jaas
	}
	return files
}
