package parity

import (
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/integration/pki"
	"barnabas/zkstate/zktest"
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

const (
	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	jaasFile    = `KafkaServer {
  ` + plainModule + ` required
    user_alice="${alice.pw}" user_bob="b\157b" user_carol=carol/ends-here
    user_dave="first" "user_eve@example.com"="eve" user_my_app="mine";
  ` + plainModule + ` optional user_dave="second";
  org.apache.kafka.common.security.scram.ScramLoginModule required;
};
own.KafkaServer { ` + plainModule + ` required user_alice="own"; };
`
)

// listener is one listener of the brokers, with its own configs.
type listener struct {
	name, protocol string
	configs        map[string]string
}

// setup is the files and Java options that both brokers start with.
type setup struct {
	*pki.Matrix
	options   string
	listeners []listener
}

// outcomes are the outcomes of the cases on one broker, by the names of the cases.
type outcomes map[string]string

// runningBroker is a started broker, either Kafka or Barnabas.
type runningBroker struct {
	*cluster.Broker
	*setup
	t        *testing.T
	addrs    map[string]string
	outcomes outcomes
}

func (s *setup) start(t *testing.T, program cluster.Program) *runningBroker {
	zk := zktest.Embedded(t).Addr()
	out, err := exec.Command(cluster.Binary(t), "kafka-configs", "--zookeeper", zk, "--alter", "--entity-type", "users", "--entity-name", "frank",
		"--add-config", "SCRAM-SHA-256=[password=frank]").CombinedOutput()
	require.NoError(t, err, string(out))
	configs := map[string]string{
		"ssl.keystore.type": "PEM", "ssl.keystore.location": s.Root.Issue(t, "broker", pki.Loopback, pki.RSA(t, 2048)).KeyStore(t),
		"ssl.client.auth": "required", "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "connection.failed.authentication.delay.ms": "0",
		"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer", "super.users": "User:ANONYMOUS",
		"delegation.token.secret.key": "secret", "zookeeper.session.timeout.ms": "40000",
	}
	r := &runningBroker{setup: s, t: t, addrs: map[string]string{}, outcomes: outcomes{}}
	listeners, protocols := "PLAINTEXT://${addr}", "PLAINTEXT:PLAINTEXT"
	for _, l := range s.listeners {
		r.addrs[l.name] = net.JoinHostPort("127.0.0.1", strconv.Itoa(lane.Port(t)))
		listeners += "," + strings.ToUpper(l.name) + "://" + r.addrs[l.name]
		protocols += "," + strings.ToUpper(l.name) + ":" + l.protocol
		for name, value := range l.configs {
			configs["listener.name."+l.name+"."+name] = value
		}
	}
	configs["listeners"], configs["listener.security.protocol.map"], configs["num.network.threads"] = listeners, protocols, "1"
	options := fmt.Sprintf("JAVA_TOOL_OPTIONS=%s -Djavax.net.ssl.trustStore=%s -Djavax.net.ssl.trustStorePassword=%s", s.options, pki.TrustStore(t, s.Trusted...), pki.Password)
	withOptions := func(t testing.TB, properties string) *exec.Cmd {
		cmd := program(t, properties)
		cmd.Env = append(os.Environ(), options)
		return cmd
	}
	r.Broker = cluster.StartProgram(t, withOptions, zk, 1, configs, func(int) map[string]string { return nil }).Brokers[0]
	r.createACLs()
	return r
}

// createACLs allows every principal except my_app to describe the cluster.
func (r *runningBroker) createACLs() {
	conn := dial(r.t, r.Addr)
	defer conn.Close()
	req := &kmsg.CreateACLsRequest{}
	for principal, permission := range map[string]kmsg.ACLPermissionType{"*": kmsg.ACLPermissionTypeAllow, "CN=my_app": kmsg.ACLPermissionTypeDeny, "my_app": kmsg.ACLPermissionTypeDeny} {
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			ResourceType: kmsg.ACLResourceTypeCluster, ResourceName: "kafka-cluster", Principal: "User:" + principal, Host: "*",
			Operation: kmsg.ACLOperationDescribe, PermissionType: permission,
		})
	}
	resp, err := request(conn, req, 0)
	require.NoError(r.t, err)
	for _, result := range resp.(*kmsg.CreateACLsResponse).Results {
		require.Zero(r.t, result.ErrorCode)
	}
}

func tlsConfigPresenting(id pki.Identity, version uint16) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, MinVersion: version, MaxVersion: version, GetClientCertificate: id.Present}
}

var (
	everyCertificate = regexp.MustCompile("")
	// sample selects the certificates to try on the additional listeners and protocols, where the
	// rest would add little coverage. With lane.All the test tries all of them everywhere.
	sample = regexp.MustCompile(`^(no cert|ordinary|self-signed|subject: (T61|BMP|UTF8)|keyUsage|RSA|by the root|by a root signed)`)
)

func (r *runningBroker) tryCertificates(listener string, version uint16, which *regexp.Regexp) {
	for _, c := range append([]pki.Client{{Name: "no certificate"}}, r.Clients...) {
		if !lane.Include(r.t, which.MatchString(c.Name)) {
			continue
		}
		r.outcomes[fmt.Sprintf("%s, %s: %s", listener, tls.VersionName(version), c.Name)] = connectOutcome(r.t, r.addrs[listener], tlsConfigPresenting(c.Identity, version), nil)
	}
}

func (r *runningBroker) trySuites(listener string) {
	try := func(version, suite uint16) {
		r.outcomes[fmt.Sprintf("%s, %s: %s", listener, tls.VersionName(version), suiteName(suite))] = negotiate(r.t, r.addrs[listener], version, suite)
	}
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		for _, version := range s.SupportedVersions {
			if !strings.Contains(s.Name, "ECDSA") { // the broker's key is RSA
				try(version, s.ID)
			}
		}
	}
	for suite := range javaOnly {
		try(tls.VersionTLS12, suite)
	}
}

// tryWholeHandshake records the result of a full TLS handshake by a client that offers every
// option.
func (r *runningBroker) tryWholeHandshake(listener string) {
	c := tlsConfigPresenting(r.Root.Issue(r.t, "app"), 0)
	var agreed string
	c.VerifyConnection = func(state tls.ConnectionState) error {
		agreed = fmt.Sprintf(" by %s, %s", tls.VersionName(state.Version), tls.CipherSuiteName(state.CipherSuite))
		return nil
	}
	verdict := connectOutcome(r.t, r.addrs[listener], c, nil)
	r.outcomes[listener+": any suite"] = verdict + agreed
}

func (r *runningBroker) tryCredentials(listener, how string, encryption *tls.Config) {
	mechanisms := map[string]sasl.Mechanism{
		"no SASL":                     nil,
		"PLAIN as another user":       plain.Auth{Zid: "bob", User: "dave", Pass: "first"}.AsMechanism(),
		"SCRAM":                       scram.Auth{User: "frank", Pass: "frank"}.AsSha256Mechanism(),
		"SCRAM, wrong password":       scram.Auth{User: "frank", Pass: "Frank"}.AsSha256Mechanism(),
		"SCRAM, user of PLAIN":        scram.Auth{User: "bob", Pass: "bob"}.AsSha256Mechanism(),
		"SCRAM, mechanism that's off": scram.Auth{User: "frank", Pass: "frank"}.AsSha512Mechanism(),
	}
	for user, passwords := range map[string][]string{
		"alice": {"right one", "${alice.pw}", "own"}, "bob": {"bob", "b157b"}, "carol": {"carol", "carol/ends-here"}, "dave": {"first", "second"},
		"Dave": {"first"}, "eve@example.com": {"eve"}, "my_app": {"mine"}, "frank": {"frank"},
	} {
		for _, password := range passwords {
			mechanisms["PLAIN "+user+"/"+password] = plain.Auth{User: user, Pass: password}.AsMechanism()
		}
	}
	for name, mechanism := range mechanisms {
		r.outcomes[listener+how+": "+name] = connectOutcome(r.t, r.addrs[listener], encryption, mechanism)
	}
}

// isKnownStricterCase reports whether a case is one of the documented differences in which Kafka
// admits a client and Barnabas refuses it.
func (s *setup) isKnownStricterCase(name string) bool {
	where, what, _ := strings.Cut(name, ": ")
	if slices.ContainsFunc(s.Clients, func(c pki.Client) bool { return c.Stricter && c.Name == what }) {
		return true
	}
	if slices.Contains(slices.Collect(maps.Values(javaOnly)), what) {
		return true
	}
	listsSuites := slices.ContainsFunc(s.listeners, func(l listener) bool {
		return strings.HasPrefix(where, l.name+",") && l.configs["ssl.cipher.suites"] != ""
	})
	// Barnabas disables these suites unless ssl.cipher.suites lists them.
	return !listsSuites && (strings.HasPrefix(what, "TLS_RSA_") || strings.HasSuffix(what, "_CBC_SHA256"))
}

// compare runs the cases on both brokers and returns Kafka's verdicts, and the Barnabas broker.
func (s *setup) compare(t *testing.T, cases func(*runningBroker)) (outcomes, *runningBroker) {
	lane.KafkaJars(t, "3.9.1")
	kafka := s.start(t, cluster.Kafka("3.9.1"))
	cases(kafka)
	kafka.Kill(t)
	ours := s.start(t, cluster.Barnabas)
	cases(ours)
	admitted, stricter := 0, 0
	for _, name := range slices.Sorted(maps.Keys(kafka.outcomes)) {
		want, got := kafka.outcomes[name], ours.outcomes[name]
		if want != refused {
			admitted++
		}
		if want != got && got == refused && s.isKnownStricterCase(name) {
			stricter++
		} else if want != got {
			t.Errorf("%s: Kafka %q, Barnabas %q", name, want, got)
		}
	}
	t.Logf("%d cases; Kafka admits %d, of which Barnabas refuses %d", len(kafka.outcomes), admitted, stricter)
	return kafka.outcomes, ours
}

func TestBothBrokersAdmitTheSameClients(t *testing.T) {
	m := pki.NewMatrix(t)
	byProtocols := []listener{
		{"defaults", "SSL", nil},
		{"old", "SSL", map[string]string{"ssl.enabled.protocols": "TLSv1.2,TLSv1.1,TLSv1,SSLv2Hello", "ssl.provider": "SunJSSE"}},
		{"context", "SSL", map[string]string{"ssl.protocol": "TLSv1.2"}},
		{"aes256", "SSL", map[string]string{"ssl.enabled.protocols": "TLSv1.3", "ssl.cipher.suites": "TLS_AES_256_GCM_SHA384"}},
		{"chacha", "SSL", map[string]string{"ssl.cipher.suites": "TLS_CHACHA20_POLY1305_SHA256"}},
		{"list", "SSL", map[string]string{"ssl.cipher.suites": "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA384,TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"}},
		{"weak", "SSL", map[string]string{"ssl.cipher.suites": "TLS_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256,SSL_RSA_WITH_3DES_EDE_CBC_SHA,TLS_ECDHE_RSA_WITH_RC4_128_SHA"}},
	}
	s := &setup{Matrix: m, options: "'-Dalice.pw=right one' -Djava.security.auth.login.config==" + pki.Write(t, "jaas.conf", []byte(jaasFile))}
	s.listeners = append([]listener{
		{"requested", "SSL", map[string]string{"ssl.client.auth": "requested", "ssl.principal.mapping.rules": "RULE:^CN=(my_.*)$/$1/,RULE:^CN=(M.*|app)$/$1/U"}},
		{"bundle", "SSL", map[string]string{
			"ssl.truststore.location": pki.Identity{}.Issue(t, "bundle").Bundle(t, m.Root.Chain[0]), "ssl.truststore.type": "PKCS12", "ssl.truststore.password": pki.Password,
		}},
		{"sasl", "SASL_PLAINTEXT", nil},
		{"own", "SASL_SSL", nil},
		{"mutual", "SASL_SSL", map[string]string{"ssl.client.auth": "required", "plain.sasl.jaas.config": plainModule + ` required user_alice="${alice.pw}";`}},
	}, byProtocols...)
	kafka, ours := s.compare(t, func(r *runningBroker) {
		r.tryCertificates("defaults", tls.VersionTLS13, everyCertificate)
		r.tryCertificates("defaults", tls.VersionTLS12, sample)
		r.tryCertificates("requested", tls.VersionTLS13, sample)
		for _, l := range byProtocols {
			r.trySuites(l.name)
		}
		for _, name := range []string{"aes256", "chacha", "list"} {
			r.tryWholeHandshake(name)
		}
		app := tlsConfigPresenting(m.Root.Issue(t, "app"), 0)
		r.outcomes["bundle: ordinary"] = connectOutcome(t, r.addrs["bundle"], app, nil)
		r.tryCredentials("sasl", "", nil)
		r.tryCredentials("own", "", tlsConfigPresenting(pki.Identity{}, 0))
		r.tryCredentials("mutual", "", app)
		r.tryCredentials("mutual", ", no certificate", tlsConfigPresenting(pki.Identity{}, 0))
	})

	// Check the expected principals in package pki against the real Kafka, because the quick tests
	// of package ssl rely on them.
	for _, c := range m.Clients {
		want := c.Principal
		if want == "" {
			want = refused
		}
		assert.Equal(t, want, strings.TrimSuffix(kafka["defaults, TLS 1.3: "+c.Name], " denied"), c.Name)
	}
	assert.Subset(t, kafka, outcomes{
		"defaults, TLS 1.3: subject: T61String": "CN=my_app denied", "requested, TLS 1.3: no certificate": "ANONYMOUS", "bundle: ordinary": refused,
		"sasl: PLAIN alice/right one": "alice", "sasl: PLAIN alice/${alice.pw}": refused, "sasl: PLAIN my_app/mine": "my_app denied", "sasl: SCRAM": "frank",
		"old, TLS 1.0: TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA": refused, "aes256: any suite": "CN=app by TLS 1.3, TLS_AES_256_GCM_SHA384",
	})
	assert.Eventually(t, func() bool {
		return strings.Contains(ours.LogTail(1<<20), "Failed authentication with /127.0.0.1 (SSL handshake failed: ")
	}, time.Minute, 50*time.Millisecond)
}

func TestBothBrokersFollowTheJDKsProperties(t *testing.T) {
	security := pki.Write(t, "java.security", []byte(`
jdk.tls.disabledAlgorithms=SSLv3, TLSv1, RC4, DES, 3DES_EDE_CBC, anon, NULL, \
    AES_256_CBC, TLS_CHACHA20_POLY1305_SHA256, ECDH, include jdk.disabled.namedCurves
jdk.disabled.namedCurves=secp521r1
jdk.certpath.disabledAlgorithms=MD2, MD5, SHA1, RSA keySize < 2048
`))
	s := &setup{Matrix: pki.NewMatrix(t), listeners: []listener{
		{"defaults", "SSL", nil},
		{"old", "SSL", map[string]string{"ssl.enabled.protocols": "TLSv1.2,TLSv1.1,TLSv1"}},
		{"context", "SSL", map[string]string{"ssl.protocol": "TLS"}},
		{"aes256", "SSL", map[string]string{"ssl.cipher.suites": "TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256"}},
	}}
	s.options = "-Djava.security.properties=" + security + " -Djdk.tls.namedGroups=secp384r1,secp256r1 -Djdk.tls.server.protocols=TLSv1.2"
	kafka, _ := s.compare(t, func(r *runningBroker) {
		r.tryCertificates("defaults", tls.VersionTLS13, sample)
		for _, l := range s.listeners {
			r.trySuites(l.name)
		}
		// This handshake needs a HelloRetryRequest, because the client's key share is x25519.
		r.tryWholeHandshake("aes256")
		onlyX25519 := tlsConfigPresenting(s.Root.Issue(t, "app"), 0)
		onlyX25519.CurvePreferences = []tls.CurveID{tls.X25519}
		r.outcomes["defaults: x25519"] = connectOutcome(t, r.addrs["defaults"], onlyX25519, nil)
	})
	assert.Subset(t, kafka, outcomes{
		"defaults, TLS 1.3: ordinary": "CN=app", "defaults, TLS 1.3: RSA 1024": refused, "defaults, TLS 1.3: by the root, SHA-1": refused, "defaults: x25519": refused,
		"old, TLS 1.1: TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA": "TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", "aes256: any suite": "CN=app by TLS 1.3, TLS_AES_256_GCM_SHA384",
	})
}
