package environment

import (
	"cmp"
	"errors"
	"strconv"
	"strings"
)

// ZooKeeper is what the variables say about the embedded ZooKeeper.
type ZooKeeper struct {
	Keys map[string]string // as in zoo.cfg
	ID   string            // for the file myid, or ""
	JAAS string            // the text of a JAAS file that the server needs, or ""
}

// zooKeeperKeys are set by the variables that are spelt like them, whatever the case and separators.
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
	z := ZooKeeper{Keys: map[string]string{}, ID: cmp.Or(r.take("ZOOKEEPER_SERVER_ID"), r.take("ZOO_MY_ID"), r.take("ZOO_SERVER_ID"))}
	r.ensemble(z.Keys)
	r.zooKeeperUsers(&z)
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
		case !isOff && (hasPrefix(plain, "TLS", "SSL", "ENFORCE", "CFG") || strings.Contains(plain, "AUTH") || strings.Contains(plain, "SASL")):
			r.fail("%s is not supported, and may restrict access; give ZooKeeper's own keys in ZOO_CFG_EXTRA, or use Apache ZooKeeper", name)
		default:
			r.warn("%s has no effect on the embedded ZooKeeper", name)
		}
	}
	if file := r.firstFile("/conf/zoo.cfg", "/opt/bitnami/zookeeper/conf/zoo.cfg"); file != "" {
		keys, err := r.Properties(file)
		r.errs = append(r.errs, err)
		r.warn("%s is used in place of the variables", file)
		return ZooKeeper{Keys: keys, ID: z.ID, JAAS: z.JAAS}, r.warnings, errors.Join(r.errs...)
	}
	if z.Keys["secureClientPort"] == "" && !strings.Contains(z.Keys["server."+z.ID], ";") {
		setDefault(z.Keys, "clientPort", "2181")
	}
	if z.Keys["dataDir"] == "" {
		z.Keys["dataDir"] = r.zooKeeperDir()
	}
	return z, r.warnings, errors.Join(r.errs...)
}

// ensemble reads the three images' spellings of the server.N lines.
func (r *reader) ensemble(keys map[string]string) {
	servers := strings.FieldsFunc(r.take("ZOOKEEPER_SERVERS"), func(c rune) bool { return c == ';' })
	if list := r.take("ZOO_SERVERS"); list != "" {
		servers = strings.FieldsFunc(list, func(c rune) bool { return strings.ContainsRune(", \t\n", c) })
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
	enabled, anonymous := isYes(r.take("ZOO_ENABLE_AUTH")), r.take("ALLOW_ANONYMOUS_LOGIN")
	users := r.users("ZOO_SERVER_USERS", r.take("ZOO_SERVER_USERS"), r.take("ZOO_SERVER_PASSWORDS"))
	switch {
	case enabled && len(users) == 0:
		r.fail("ZOO_ENABLE_AUTH needs ZOO_SERVER_USERS and ZOO_SERVER_PASSWORDS")
	case enabled:
		z.Keys["authProvider.1"] = "org.apache.zookeeper.server.auth.SASLAuthenticationProvider"
		z.JAAS = "Server { " + digestLoginModule + " required" + accounts(users) + "; };\n"
	case anonymous != "" && !isYes(anonymous):
		r.fail("ALLOW_ANONYMOUS_LOGIN is %.20q, but ZOO_ENABLE_AUTH is not yes", anonymous)
	}
}
