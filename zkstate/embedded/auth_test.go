package embedded_test

import (
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	logtest "github.com/sirupsen/logrus/hooks/test"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
	"barnabas/internal/security/ssl"
	"barnabas/zkstate/embedded"
	"barnabas/zkstate/embedded/client"
	"barnabas/zkstate/embedded/proto"
	"barnabas/zkstate/sasl"
	"barnabas/zkstate/zktest"
)

const saslProvider = "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider"

// jaasOption writes a JAAS file in which each user's password is the user name followed by
// "-secret". It returns the JVM option that selects the file.
func jaasOption(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "jaas.conf")
	require.NoError(t, os.WriteFile(file, []byte(`
		Server { org.apache.zookeeper.server.auth.DigestLoginModule required
			user_alice="alice-secret" user_bob="bob-secret" user_root="root-secret" user_super="super-secret"; };
		Client { org.apache.zookeeper.server.auth.DigestLoginModule required username="alice" password="alice-secret"; };`), 0o600))
	return "-Djava.security.auth.login.config=" + file
}

// serveWith starts an embedded server on loopback and returns it with its log.
func serveWith(t *testing.T, javaOptions string, lines ...string) (*embedded.Server, *logtest.Hook) {
	dir := t.TempDir()
	file := filepath.Join(dir, "zoo.cfg")
	text := fmt.Sprintf("dataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%d\n%s\n", dir, lane.Port(t), strings.Join(lines, "\n"))
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	cfg, err := embedded.ParseConfig(file, embedded.JavaOptions(javaOptions))
	require.NoError(t, err)
	log, logged := logtest.NewNullLogger()
	cfg.Log = logrus.NewEntry(log)
	srv, err := embedded.Start(cfg)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, srv.Close()) })
	return srv, logged
}

// onBothServers runs a test on the embedded server and on Apache ZooKeeper, with the same config.
func onBothServers(t *testing.T, javaOptions string, lines []string, test func(t *testing.T, addr string)) {
	t.Run("embedded", func(t *testing.T) {
		srv, _ := serveWith(t, javaOptions, lines...)
		test(t, srv.Addr())
	})
	t.Run("real", func(t *testing.T) {
		t.Setenv("JDK_JAVA_OPTIONS", javaOptions)
		test(t, zktest.Real(t, lines...).Addr())
	})
}

func anonymous(t *testing.T, addr string) *client.Conn {
	c, err := client.Dial(addr, time.Minute, client.Session{}, nil)
	require.NoError(t, err)
	t.Cleanup(c.Drop)
	return c
}

func loggedIn(t *testing.T, addr, user string) *client.Conn {
	c := anonymous(t, addr)
	require.NoError(t, c.Login(sasl.Account{User: user, Password: user + "-secret"}, addr))
	return c
}

func loginCode(t *testing.T, c *client.Conn, user, password string) proto.Code {
	refused, ok := errors.AsType[*client.Error](c.Login(sasl.Account{User: user, Password: password}, ""))
	require.True(t, ok)
	return refused.Code
}

func responseCode(t *testing.T, c *client.Conn, op proto.Op, req proto.Request) proto.Code {
	r, err := c.Do(op, req)
	require.NoError(t, err)
	return r.Code
}

func createFor(t *testing.T, c *client.Conn, path, scheme, id string) proto.Code {
	acl := []proto.ACL{{Perms: proto.PermAll, Scheme: scheme, ID: id}}
	return responseCode(t, c, proto.OpCreate, &proto.CreateRequest{Op: proto.OpCreate, Path: path, ACL: acl, TTL: -1})
}

func readCode(t *testing.T, c *client.Conn, path string) proto.Code {
	return responseCode(t, c, proto.OpGetData, &proto.ReadRequest{Path: path})
}

func TestRequiredSASLAndItsACLs(t *testing.T) {
	options := jaasOption(t) + " -Dzookeeper.sessionRequireClientSASLAuth=true -Dzookeeper.superUser.1=root"
	onBothServers(t, options, []string{saslProvider, "letAnySaslUserDoX=anyone", "allowSaslFailedClients=true"}, func(t *testing.T, addr string) {
		c := anonymous(t, addr)
		assert.EqualValues(t, -124, createFor(t, c, "/anonymous", "world", "anyone"))
		<-c.Done()
		assert.Equal(t, proto.AuthRequired, readCode(t, anonymous(t, addr), "/"))
		c = anonymous(t, addr)
		assert.Equal(t, proto.OK, responseCode(t, c, proto.OpAuth, &proto.AuthRequest{Scheme: "digest", Auth: []byte("a:b")}))
		assert.Equal(t, proto.AuthRequired, readCode(t, c, "/"), "another scheme does not count")
		assert.Equal(t, proto.AuthRequired, loginCode(t, anonymous(t, addr), "alice", "wrong"))
		assert.Equal(t, proto.AuthRequired, loginCode(t, anonymous(t, addr), "mallory", ""))

		alice, bob := loggedIn(t, addr, "alice"), loggedIn(t, addr, "bob")
		assert.Equal(t, proto.NoNode, readCode(t, alice, "/anonymous"))
		require.Equal(t, proto.OK, createFor(t, alice, "/alice", "auth", ""))
		r, err := alice.Call(proto.OpGetACL, &proto.PathRequest{Path: "/alice"})
		require.NoError(t, err)
		assert.Equal(t, []proto.ACL{{Perms: proto.PermAll, Scheme: "sasl", ID: "alice"}}, r.ACLs())
		assert.Equal(t, proto.NoAuth, readCode(t, bob, "/alice"))
		require.Equal(t, proto.OK, createFor(t, alice, "/shared", "sasl", "anyone"))
		assert.Equal(t, proto.OK, readCode(t, bob, "/shared"))
		assert.Equal(t, proto.InvalidACL, createFor(t, alice, "/malformed", "sasl", "a@b@c"))

		require.Equal(t, proto.OK, createFor(t, alice, "/elsewhere", "ip", "192.0.2.1"))
		root, super := loggedIn(t, addr, "root"), loggedIn(t, addr, "super")
		assert.Equal(t, proto.OK, readCode(t, root, "/elsewhere"))
		assert.Equal(t, proto.OK, readCode(t, super, "/alice"))
		assert.Equal(t, proto.NoAuth, readCode(t, super, "/elsewhere"), "the user super passes sasl entries only")
	})
}

func TestOptionalSASLWithoutTheDigestScheme(t *testing.T) {
	onBothServers(t, jaasOption(t), []string{saslProvider, "DigestAuthenticationProvider.enabled=false"}, func(t *testing.T, addr string) {
		c := anonymous(t, addr)
		require.Equal(t, proto.OK, createFor(t, c, "/bob", "sasl", "bob"))
		assert.Equal(t, proto.NoAuth, readCode(t, c, "/bob"))
		assert.Equal(t, proto.OK, readCode(t, loggedIn(t, addr, "bob"), "/bob"))
		assert.Equal(t, proto.AuthFailed, loginCode(t, anonymous(t, addr), "bob", "wrong"))
		assert.Equal(t, proto.InvalidACL, createFor(t, c, "/digest", "digest", "a:b"))
		assert.Equal(t, proto.AuthFailed, responseCode(t, c, proto.OpAuth, &proto.AuthRequest{Scheme: "digest", Auth: []byte("a:b")}))
	})
}

func TestEnforcedSchemesAndSkipACL(t *testing.T) {
	lines := []string{"enforce.auth.enabled=TRUE", "enforce.auth.schemes=digest", "skipACL=yes"}
	onBothServers(t, "", lines, func(t *testing.T, addr string) {
		assert.Equal(t, proto.AuthRequired, readCode(t, anonymous(t, addr), "/"))
		c := anonymous(t, addr)
		require.Equal(t, proto.OK, responseCode(t, c, proto.OpAuth, &proto.AuthRequest{Scheme: "digest", Auth: []byte("a:b")}))
		assert.Equal(t, proto.InvalidACL, createFor(t, c, "/sasl", "sasl", "bob"), "no provider")
		require.Equal(t, proto.OK, createFor(t, c, "/elsewhere", "ip", "192.0.2.1"))
		assert.Equal(t, proto.OK, readCode(t, c, "/elsewhere"))
	})
}

func TestRequiredSASLWithoutAccountsAdmitsNoClient(t *testing.T) {
	srv, log := serveWith(t, "", saslProvider, "sessionRequireClientSASLAuth=true")
	assert.Equal(t, proto.AuthRequired, createFor(t, anonymous(t, srv.Addr()), "/x", "world", "anyone"))
	assert.Equal(t, proto.AuthRequired, loginCode(t, anonymous(t, srv.Addr()), "alice", "alice-secret"))
	awaitWarning(t, log, "No client can authenticate by SASL")
}

func TestAFailedLoginMayContinueAsAnonymous(t *testing.T) {
	srv, _ := serveWith(t, jaasOption(t), saslProvider, "allowSaslFailedClients=true")
	c := anonymous(t, srv.Addr())
	require.Error(t, c.Login(sasl.Account{User: "bob", Password: "wrong"}, ""))
	require.Error(t, c.Login(sasl.Account{User: "bob", Password: "bob-secret"}, ""), "one attempt per connection")
	require.Equal(t, proto.OK, createFor(t, c, "/bob", "sasl", "bob"))
	assert.Equal(t, proto.NoAuth, readCode(t, c, "/bob"))
}

func TestACertificateIsAnIdentity(t *testing.T) {
	store, err := ssl.Load("JKS", "../../internal/security/ssl/testdata/key.jks", "sesame", "")
	require.NoError(t, err)
	subject, err := ssl.DistinguishedName(store.Keys[0].Chain[0].RawSubject)
	require.NoError(t, err)
	srv, _ := serveWith(t, "", fmt.Sprint("secureClientPort=", lane.Port(t)), "secureClientPortAddress=127.0.0.1", "ssl.clientAuth=want",
		"ssl.keyStore.location=../../internal/security/ssl/testdata/key.jks", "ssl.keyStore.password=sesame", "ssl.trustStore.location=../../internal/security/ssl/testdata/cert.pem",
		"enforce.auth.enabled=true", "enforce.auth.schemes=x509", "X509AuthenticationProvider.superUser="+subject)
	open := func(certificates ...tls.Certificate) *client.Conn {
		nc, err := tls.Dial("tcp", srv.SecureAddr(), &tls.Config{InsecureSkipVerify: true, Certificates: certificates})
		require.NoError(t, err)
		c, err := client.Open(nc, time.Minute, client.Session{}, nil)
		require.NoError(t, err)
		t.Cleanup(c.Drop)
		return c
	}
	assert.Equal(t, proto.AuthRequired, readCode(t, anonymous(t, srv.Addr()), "/"))
	assert.Equal(t, proto.AuthRequired, readCode(t, open(), "/"))
	c := open(store.Keys[0].Certificate())
	require.Equal(t, proto.OK, createFor(t, c, "/elsewhere", "ip", "192.0.2.1"))
	assert.Equal(t, proto.OK, readCode(t, c, "/elsewhere"), "the super user")
}

func TestZooKeepersJavaClientLogsIn(t *testing.T) {
	java, jars := lane.Java(t), lane.KafkaJars(t, "3.9.1")
	login := jaasOption(t)
	srv, _ := serveWith(t, login, saslProvider, "sessionRequireClientSASLAuth=true")
	require.Equal(t, proto.OK, createFor(t, loggedIn(t, srv.Addr(), "alice"), "/alice", "auth", ""))
	out, err := exec.CommandContext(lane.Patience(t), java, "-Xmx128m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", login, "-cp", filepath.Join(jars, "*"),
		"org.apache.zookeeper.ZooKeeperMain", "-server", srv.Addr(), "getAcl", "/alice").CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Contains(t, string(out), "'sasl,'alice")
}

// While a new config is rolled out, a follower may require different authentication schemes than
// the leader does.
func TestAMembersRequiredSchemesApplyUnderAnyLeader(t *testing.T) {
	t.Parallel()
	servers := map[uint64]embedded.Addresses{}
	for id := uint64(1); id <= 3; id++ {
		servers[id] = embedded.Addresses{Quorum: fmt.Sprint("127.0.0.1:", lane.Port(t)), Relay: fmt.Sprint("127.0.0.1:", lane.Port(t))}
	}
	log, _ := logtest.NewNullLogger()
	var addrs []string
	for i, required := range [][]string{{"sasl"}, {"digest"}, nil} {
		cfg := embedded.Config{
			Addr: "127.0.0.1:0", DataDir: t.TempDir(), Log: logrus.NewEntry(log), SASLUsers: map[string]string{"alice": "alice-secret"},
			Ensemble: &embedded.Ensemble{ID: uint64(i + 1), Servers: servers},
		}
		cfg.Auth.Required = required
		srv, err := embedded.Start(cfg)
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, srv.Close()) })
		addrs = append(addrs, srv.Addr())
	}
	// read returns the result of a read after the given logins, once a leader responds.
	read := func(addr string, bySASL, byDigest bool) (code proto.Code) {
		require.Eventually(t, func() bool {
			c, err := client.Dial(addr, time.Minute, client.Session{}, nil)
			if err != nil {
				return false
			}
			defer c.Drop()
			if bySASL && c.Login(sasl.Account{User: "alice", Password: "alice-secret"}, "") != nil {
				return false
			}
			if byDigest {
				// If addauth fails, the read below fails too.
				_, _ = c.Do(proto.OpAuth, &proto.AuthRequest{Scheme: "digest", Auth: []byte("a:b")})
			}
			r, err := c.Do(proto.OpGetData, &proto.ReadRequest{Path: "/"})
			code = r.Code
			return err == nil
		}, 2*time.Minute, 20*time.Millisecond)
		return code
	}
	assert.Equal(t, proto.AuthRequired, read(addrs[0], false, true))
	assert.Equal(t, proto.AuthRequired, read(addrs[1], true, false))
	for _, addr := range addrs {
		assert.Equal(t, proto.OK, read(addr, true, true))
	}
}
