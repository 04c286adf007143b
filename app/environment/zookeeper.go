package environment

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// ZooKeeper is what the variables say about the embedded ZooKeeper.
type ZooKeeper struct {
	Keys map[string]string // as in zoo.cfg
	ID   string            // for the file myid, or ""
	JAAS string            // the text of a JAAS file that the server needs, or ""
	// Owners are the only users that may change the root of a new tree. Without them, it is open.
	Owners []User
}

var (
	zooKeeperConfigs = []string{"/conf/zoo.cfg", "/opt/bitnami/zookeeper/conf/zoo.cfg"}
	// Release 519b997 did not read these, so its data may be elsewhere than they say.
	newZooKeeperConfigs = []string{"/zookeeper/conf/zoo.cfg", "/etc/kafka/zookeeper.properties"}
)

// zooKeeperKeys are set by the variables that are spelt like them, whatever the case and
// separators.
var zooKeeperKeys = strings.Fields(`clientPort clientPortAddress secureClientPort tickTime initLimit syncLimit dataDir dataLogDir
	maxClientCnxns maxCnxns minSessionTimeout maxSessionTimeout globalOutstandingLimit preAllocSize snapCount traceFile
	fsync.warningthresholdms autopurge.snapRetainCount autopurge.purgeInterval syncEnabled electionAlg leaderServes
	cnxTimeout forceSync jute.maxbuffer skipACL quorumListenOnAllIPs standaloneEnabled reconfigEnabled peerType
	4lw.commands.whitelist serverCnxnFactory authProvider.x509 authProvider.sasl authProvider.1 client.portUnification
	sessionRequireClientSASLAuth requireClientAuthScheme X509AuthenticationProvider.superUser sslQuorum
	ssl.authProvider ssl.clientAuth ssl.keyStore.location ssl.keyStore.password ssl.keyStore.type ssl.trustStore.location
	ssl.trustStore.password ssl.trustStore.type ssl.enabledProtocols ssl.ciphersuites ssl.context.supplier.class
	ssl.hostnameVerification ssl.crl ssl.ocsp admin.enableServer admin.serverAddress admin.serverPort`)

var zooKeeperAliases = map[string]string{
	"PORTNUMBER": "clientPort", "PORT": "clientPort", "AUTOPURGEINTERVAL": "autopurge.purgeInterval", "AUTOPURGERETAINCOUNT": "autopurge.snapRetainCount",
	"ADMINSERVERENABLED": "admin.enableServer", "ENABLEADMINSERVER": "admin.enableServer", "ADMINSERVERPORTNUMBER": "admin.serverPort",
	"LISTENALLIPSENABLED": "quorumListenOnAllIPs", "SSLOCPS": "ssl.ocsp", "GROUPS": "group.1", "WEIGHTS": "weight.1",
}

var withoutSeparators = strings.NewReplacer("_", "", ".", "")

// ReadZooKeeper returns the embedded server's config, and warnings about ignored variables.
func ReadZooKeeper(h Host) (ZooKeeper, []string, error) {
	r := newReader(h)
	r.readFileVariables("ZOO_", "ZOOKEEPER_")
	file, isConfluent := r.zooKeeperFile(), r.has("ZOOKEEPER_")
	if !isConfluent && !r.has("ZOO_") {
		r.debeziumEnsemble()
	}
	z := ZooKeeper{Keys: map[string]string{}, ID: cmp.Or(r.take("ZOOKEEPER_SERVER_ID"), r.take("ZOO_MY_ID"), r.take("ZOO_SERVER_ID"))}
	r.ensemble(z.Keys)
	r.zooKeeperUsers(&z)
	r.zooKeeperTLS(z.Keys)
	for entry := range strings.FieldsSeq(r.take("ZOO_CFG_EXTRA")) {
		key, value, ok := strings.Cut(entry, "=")
		if !ok {
			r.fail("ZOO_CFG_EXTRA has an entry that is not of the form KEY=VALUE")
		}
		z.Keys[key] = value
	}
	known := map[string]string{}
	for _, key := range zooKeeperKeys {
		known[strings.ToUpper(withoutSeparators.Replace(key))] = key
	}
	for _, name := range r.names("ZOO_", "ZOOKEEPER_") {
		_, suffix, _ := strings.Cut(name, "_")
		plain, value := strings.ToUpper(withoutSeparators.Replace(strings.TrimPrefix(suffix, "CFG_"))), r.take(name)
		key := cmp.Or(known[plain], zooKeeperAliases[plain])
		isOff := value == "" || value == "no" || value == "false"
		switch {
		case strings.HasPrefix(name, "ZOOKEEPER_LOG4J_"): // read by package logging
		case key != "" && strings.HasSuffix(name, "ENABLED"):
			z.Keys[key] = strconv.FormatBool(isYes(value))
		case key != "":
			setDefault(z.Keys, key, value)
		case strings.HasPrefix(name, "ZOO_CFG_"): // Bitnami's, in the key's own case
			z.Keys[strings.ReplaceAll(strings.TrimPrefix(name, "ZOO_CFG_"), "_", ".")] = value
		case !isOff && (hasPrefix(plain, "TLS", "SSL", "ENFORCE") || strings.Contains(plain, "AUTH") || strings.Contains(plain, "SASL")):
			r.fail("%s is not supported, and may restrict access; give ZooKeeper's own keys in ZOO_CFG_EXTRA, or use Apache ZooKeeper", name)
		default:
			r.warn("%s has no effect on the embedded ZooKeeper", name)
		}
	}
	if file != "" {
		keys := r.file(file)
		r.warn("%s is used in place of the variables", file)
		return ZooKeeper{Keys: keys, ID: z.ID, JAAS: z.JAAS}, r.warnings, errors.Join(r.errs...)
	}
	if z.Keys["secureClientPort"] == "" && !strings.Contains(z.Keys["server."+z.ID], ";") {
		setDefault(z.Keys, "clientPort", "2181")
	}
	if z.Keys["dataDir"] == "" {
		z.Keys["dataDir"] = r.zooKeeperDir()
	}
	if z.Keys["dataLogDir"] == "" {
		setDefault(z.Keys, "dataLogDir", r.zooKeeperLogDir(z.Keys["dataDir"]))
	}
	if dir := z.Keys["dataDir"]; r.firstFile(dir+"/embedded-zookeeper.db", dir+"/version-2") != "" || r.hasTransactionLog(z.Keys["dataLogDir"]) {
		z.Owners = nil
	}
	if !isConfluent {
		setDefault(z.Keys, "tickTime", "2000")
	}
	if r.has("ALLOW_ANONYMOUS_LOGIN") || z.JAAS != "" {
		setDefault(z.Keys, "4lw.commands.whitelist", "srvr,mntr")
	}
	return z, r.warnings, errors.Join(r.errs...)
}

// zooKeeperFile returns the mounted config, or "".
func (r *reader) zooKeeperFile() string {
	if file := r.firstFile(zooKeeperConfigs...); file != "" || r.has("ZOOKEEPER_CLIENT_PORT", "ZOOKEEPER_SECURE_", "ZOO_DATA_DIR") {
		return file
	}
	file := r.firstFile(newZooKeeperConfigs...)
	for _, d := range zooKeeperLayouts {
		if file != "" && r.hasEmbeddedData(d) && !r.sameDir(d.data, r.file(file)["dataDir"]) {
			r.fail("%s has ZooKeeper's data, but %s names another dataDir; correct the file, or remove the outdated data", d.data, file)
		}
	}
	return file
}

// debeziumEnsemble turns SERVER_ID and SERVER_COUNT into the official image's variables.
func (r *reader) debeziumEnsemble() {
	id := cmp.Or(r.take("SERVER_ID"), "1")
	count, err := strconv.ParseUint(cmp.Or(r.take("SERVER_COUNT"), "1"), 10, 8)
	if err != nil {
		r.fail("SERVER_COUNT is not a number of servers")
	}
	for n := 1; n <= int(count) && count > 1; n++ {
		host := "zookeeper-" + strconv.Itoa(n)
		if strconv.Itoa(n) == id {
			host = "0.0.0.0"
		}
		r.Vars["ZOO_MY_ID"], r.Vars["ZOO_SERVERS"] = id, r.Vars["ZOO_SERVERS"]+" "+host+":2888:3888"
	}
}

// zooKeeperTLS reads Bitnami's variables for the clients' TLS port.
func (r *reader) zooKeeperTLS(keys map[string]string) {
	enabled := isYes(r.take("ZOO_TLS_CLIENT_ENABLE"))
	for name, key := range map[string]string{
		"PORT_NUMBER": "secureClientPort", "CLIENT_AUTH": "ssl.clientAuth",
		"CLIENT_KEYSTORE_FILE": "ssl.keyStore.location", "CLIENT_KEYSTORE_PASSWORD": "ssl.keyStore.password",
		"CLIENT_TRUSTSTORE_FILE": "ssl.trustStore.location", "CLIENT_TRUSTSTORE_PASSWORD": "ssl.trustStore.password",
	} {
		if value := r.take("ZOO_TLS_" + name); enabled {
			setDefault(keys, key, value)
		}
	}
	if enabled {
		setDefault(keys, "secureClientPort", "3181")
		keys["clientPort"] = cmp.Or(r.take("ZOO_PORT_NUMBER"), "2181") // Bitnami keeps the plaintext port open
	}
}

// serverSeparator matches a semicolon before a host, and not one before the client port.
var serverSeparator = regexp.MustCompile(`;([^;,:\s]+:\d+:\d+)`)

// ensemble reads the three images' spellings of the server.N lines.
func (r *reader) ensemble(keys map[string]string) {
	servers := strings.FieldsFunc(r.take("ZOOKEEPER_SERVERS"), func(c rune) bool { return c == ';' })
	if list := r.take("ZOO_SERVERS"); list != "" {
		servers = strings.FieldsFunc(serverSeparator.ReplaceAllString(list, " $1"), func(c rune) bool { return strings.ContainsRune(", \t\n", c) })
	}
	for i, server := range servers {
		key, address, named := strings.Cut(strings.TrimSpace(server), "=")
		if !named {
			key, address = "server."+strconv.Itoa(i+1), key
			if at := strings.LastIndex(address, "::"); at > strings.LastIndex(address, "]") { // Bitnami's HOST:PORT:PORT::ID
				key, address = "server."+address[at+2:], address[:at]
			}
		}
		keys[key] = address
	}
}

// zooKeeperUsers reads the SASL accounts of Bitnami's image.
func (r *reader) zooKeeperUsers(z *ZooKeeper) {
	enabled, anonymous := isYes(r.take("ZOO_ENABLE_AUTH")), r.Vars["ALLOW_ANONYMOUS_LOGIN"]
	users := r.users("ZOO_SERVER_USERS", r.take("ZOO_SERVER_USERS"), r.take("ZOO_SERVER_PASSWORDS"))
	switch {
	case enabled && len(users) == 0:
		r.fail("ZOO_ENABLE_AUTH needs ZOO_SERVER_USERS and ZOO_SERVER_PASSWORDS")
	case enabled:
		z.Keys["authProvider.1"] = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
		z.JAAS = section("Server", module(digestLoginModule, accounts(users...)))
		if slices.Contains([]string{"", "1"}, z.ID) {
			z.Owners = users
			z.JAAS += section("Client", module(digestLoginModule, login(users[0])))
		}
	case anonymous != "" && !isYes(anonymous):
		r.fail("ALLOW_ANONYMOUS_LOGIN is %.20q, but ZOO_ENABLE_AUTH is not yes", anonymous)
	}
}
