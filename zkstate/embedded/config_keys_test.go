package embedded

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

const minimalConfig = "dataDir=/x\nclientPort=2181\n"

func writeFile(t *testing.T, dir, name, text string) string {
	file := filepath.Join(dir, name)
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

func TestAnUnsupportedRestrictionFailsTheStartup(t *testing.T) {
	for keyValue := range strings.FieldsSeq(`
		sslQuorum=True portUnification=true quorum.auth.enableSasl=true quorum.auth.serverRequireSasl=true quorum.auth.learnerRequireSasl=true
		peerType=observer observerMasterPort=2191 oraclePath=/oracle client.portUnification=true enforceQuota=true audit.enable=true
		connection_throttle_tokens=10 db.autocreate=false datadir.autocreate=false DigestAuthenticationProvider.digestAlg=SHA3-256
		serverCnxnFactory=com.example.Factory authProvider.9=com.example.Ldap
		authProvider.1=org.apache.zookeeper.server.auth.EnsembleAuthenticationProvider
		sessionRequireClientSASLAuth=true sessionRequireClientSASLAuth=yes enforce.auth.enabled=true
		ssl.crl=true ssl.ocsp=true ssl.authProvider=ldap ssl.context.supplier.class=com.example.Context ssl.clientHostnameVerification=true
		ssl.clientAuth=required ssl.enabledProtocols=SSLv3 ssl.ciphersuites=TLS_NONE ssl.keyStore.passwordPath=/missing`) {
		key, _, _ := strings.Cut(keyValue, "=")
		_, err := parse(t, tlsLines+keyValue)
		assert.ErrorContains(t, err, key, keyValue)
		_, err = parse(t, tlsLines, JavaOptions("-Xmx1g -Dzookeeper."+keyValue))
		assert.ErrorContains(t, err, key, "-D"+keyValue)
	}
	for _, option := range []string{"-Dreadonlymode.enabled=true", "-Dcom.sun.net.ssl.checkRevocation=true", "-Djava.security.properties=/strict"} {
		_, err := parse(t, tlsLines, JavaOptions(option))
		assert.ErrorContains(t, err, option)
	}
	_, err := parse(t, minimalConfig+"enforce.auth.enabled=true\nenforce.auth.schemes=ip,x509")
	assert.ErrorContains(t, err, "x509 is not available; set secureClientPort")

	kerberos := writeFile(t, t.TempDir(), "jaas.conf", "Server { com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true; };")
	_, err = parse(t, minimalConfig, JavaOptions("-Djava.security.auth.login.config="+kerberos))
	assert.ErrorContains(t, err, "Krb5LoginModule is not supported")
	_, err = parse(t, minimalConfig, JavaOptions("-Djava.security.auth.login.config="+kerberos+".missing"))
	assert.ErrorContains(t, err, "java.security.auth.login.config")
}

func TestKeysWithoutEffectAreReported(t *testing.T) {
	var unused []string
	c, err := parse(t, minimalConfig+"snapCount=5\nssl.crl=true\nsslQuorum=false\nadmin.enableServer=false\nrequireClientAuthScheme=sasl\nzookeeper.maxcnxns=3\n",
		JavaOptions("-Dzookeeper.forceSync=no -Dzookeeper.secureClientPort=1 -Dlog4j.configuration=x -Dzookeeper.flowers"),
		WithoutEffect(func(keys []string) { unused = keys }))
	require.NoError(t, err)
	assert.Equal(t, []string{"-Dzookeeper.forceSync", "-Dzookeeper.secureClientPort", "snapCount", "ssl.crl"}, unused)
	assert.Equal(t, []string{
		"unknown key -Dzookeeper.flowers is ignored",
		"requireClientAuthScheme has no effect, as in Apache ZooKeeper; sessionRequireClientSASLAuth=true refuses clients without SASL",
		"unknown key zookeeper.maxcnxns is ignored (did you mean maxCnxns?)",
	}, c.Warnings)
}

func TestAPasswordMayComeFromASystemProperty(t *testing.T) {
	jaas := writeFile(t, t.TempDir(), "jaas.conf", `Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_kafka="${pw}"; };`)
	c, err := parse(t, minimalConfig, JavaOptions("-Dpw=secret -Djava.security.auth.login.config="+jaas))
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"kafka": "secret"}, c.SASLUsers)
	_, err = parse(t, minimalConfig, JavaOptions("-Djava.security.auth.login.config="+jaas))
	assert.ErrorContains(t, err, `"pw" is not set`)
}

func TestCommonConfigMistakesAreExplained(t *testing.T) {
	_, err := parse(t, "DATADIR=/x\nclientPort=1")
	assert.ErrorContains(t, err, "the file has DATADIR")
	c, err := parse(t, "dataDir=/x # the data\nclientPort=1")
	require.NoError(t, err)
	assert.Equal(t, []string{`dataDir is "/x # the data", with the #: as in Java, a comment needs a line of its own`}, c.Warnings)
}

func TestTheManualListsEveryRefusedKey(t *testing.T) {
	page, err := os.ReadFile("../../docs/zookeeper.md")
	require.NoError(t, err)
	for _, table := range [][]unsupportedKey{unsupportedKeys, unsupportedWithTLS} {
		for _, u := range table {
			assert.True(t, strings.Contains(string(page), u.key), u.key)
		}
	}
}

func TestFilesInTheStyleOfCommonImagesStart(t *testing.T) {
	for style, text := range map[string]string{
		"kafka": "clientPort=2181\nmaxClientCnxns=0\nadmin.enableServer=false",
		"official": "dataLogDir=/datalog\ntickTime=2000\ninitLimit=5\nsyncLimit=2\nautopurge.snapRetainCount=3\nautopurge.purgeInterval=0\n" +
			"maxClientCnxns=60\nstandaloneEnabled=true\nadmin.enableServer=true\nserver.1=localhost:2888:3888;2181",
		"bitnami": "clientPort=2181\npreAllocSize=65536\nsnapCount=100000\nmaxCnxns=0\nreconfigEnabled=false\nquorumListenOnAllIPs=false\n" +
			"4lw.commands.whitelist=srvr, mntr\nmaxSessionTimeout=40000\nadmin.serverPort=8080\npeerType=participant",
		"confluent": "clientPort=2181\ndataLogDir=/var/lib/zookeeper/log\njaasLoginRenew=3600000\nssl.clientAuth=none\nserver.0=zookeeper:2888:3888",
	} {
		c, err := parse(t, "dataDir=/x\n"+text, JavaOptions("-Dzookeeper.electionPortBindRetry=0 -Dzookeeper.log.dir=/logs"))
		require.NoError(t, err, style)
		assert.Equal(t, ":2181", c.Addr, style)
		assert.Empty(t, c.Warnings, style)
	}
}

func TestOnlyTheConfiguredAddressesAreOpened(t *testing.T) {
	dir := t.TempDir()
	writeFile(t, dir, "myid", "1\n")
	dynamic := writeFile(t, dir, "zoo.cfg.dynamic", "server.1=a:1:2:participant;127.0.0.1:7\nserver.2=b:1:2:PARTICIPANT;7\n")
	const stores = "ssl.keyStore.location=../../internal/security/ssl/testdata/key.jks\nssl.keyStore.password=sesame\nssl.clientAuth=none\n"
	for lines, want := range map[string]string{
		"server.1=a:1:2;127.0.0.1:7":                                  "127.0.0.1:7|",
		"server.1=a:1:2;127.0.0.1:7\nclientPort=7":                    "127.0.0.1:7|",
		"server.1=a:1:2;127.0.0.1:7\nserver.2=b:1:2\nclientPort=7":    "127.0.0.1:7|",
		"server.1=a:1:2;0.0.0.0:7\nclientPortAddress=127.0.0.1":       "127.0.0.1:7|",
		"server.1=a:1:2;[::1]:7":                                      "[::1]:7|",
		"server.1=a:1:2;8\nclientPort=7":                              "differ from 8",
		"server.1=a:1:2:observer;7":                                   "is an observer",
		"server.2=a:1:2;7":                                            "clientPort is not set",
		"dynamicConfigFile=" + dynamic:                                "127.0.0.1:7|",
		"dynamicConfigFile=" + dynamic + "\nserver.3=c:1:2":           "server.3 must be in dynamicConfigFile",
		"clientPort=7\nclientPortAddress=":                            "127.0.0.1:7|",
		"clientPort : 7 \nclientPortAddress [::1]":                    "[::1]:7|",
		"clientPort=7\nsecureClientPort=0":                            ":7|",
		"secureClientPort=8":                                          "|:8",
		"clientPort=0\nsecureClientPort=8\nsecureClientPortAddress=h": "|h:8",
		"secureClientPort=8\nclientPortAddress=127.0.0.1":             "clientPortAddress is set but clientPort is not",
	} {
		c, err := parse(t, "dataDir="+dir+"\n"+stores+lines)
		if !strings.Contains(want, "|") {
			assert.ErrorContains(t, err, want, lines)
		} else if assert.NoError(t, err, lines) {
			assert.Equal(t, want, c.Addr+"|"+c.SecureAddr, lines)
		}
	}
	c, err := parse(t, "dataDir="+dir+"\ndynamicConfigFile="+dynamic)
	require.NoError(t, err)
	assert.Len(t, c.Ensemble.Servers, 2)
}

func TestATLSOnlyServerKeepsToItsProtocolsAndSuites(t *testing.T) {
	dir := t.TempDir()
	cfg, err := parse(t, fmt.Sprintf("dataDir=%s\nsecureClientPort=%d\nsecureClientPortAddress=127.0.0.1\nssl.clientAuth=none\nssl.protocol=TLSv1.2\n"+
		"ssl.ciphersuites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384\nssl.keyStore.passwordPath=%s\n",
		dir, lane.Port(t), writeFile(t, dir, "password", "sesame\n")), JavaOptions("-Dzookeeper.ssl.keyStore.location=../../internal/security/ssl/testdata/key.jks"))
	require.NoError(t, err)
	cfg.Log = testConfig(t).Log
	srv, err := Start(cfg)
	require.NoError(t, err)
	defer srv.Close()
	assert.Empty(t, srv.Addr())
	_, err = connectTLS(srv.SecureAddr(), &tls.Config{InsecureSkipVerify: true})
	assert.NoError(t, err)
	_, err = connectTLS(srv.SecureAddr(), &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS13})
	assert.Error(t, err)
	_, err = connectTLS(srv.SecureAddr(), &tls.Config{InsecureSkipVerify: true, CipherSuites: []uint16{
		tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
	}})
	assert.Error(t, err)
}

func TestADataDirThatWasNamedInLatin1IsFoundAgain(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "Ã©"), 0o700))
	c, err := parse(t, "clientPort=1\ndataDir="+filepath.Join(dir, "é"))
	require.NoError(t, err)
	assert.Equal(t, filepath.Join(dir, "Ã©"), c.DataDir)
}

func TestRefusalsAreLoggedAtALimitedRate(t *testing.T) {
	var l refusalLimiter
	now := time.Unix(0, 0)
	logged := func(n int, host func(int) string, reason string) (count int) {
		for i := range n {
			if ok, _ := l.allow(now, host(i), reason); ok {
				count++
			}
		}
		return count
	}
	one := func(int) string { return "one" }
	assert.Equal(t, 3, logged(50, one, "a"))
	assert.Equal(t, 3, logged(50, one, "b"), "another reason is not hidden")
	assert.Equal(t, 94, logged(1000, func(i int) string { return fmt.Sprint(i) }, "a"))
	ok, suppressed := l.allow(now.Add(time.Minute), "one", "a")
	assert.True(t, ok)
	assert.Equal(t, 906, suppressed)
}
