package interop

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	saslplain "github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// tokenCluster is a cluster that serves delegation tokens. Clients authenticate on a separate
// listener.
type tokenCluster struct {
	*cluster.Cluster
	saslAddrs []string // address of the client listener, by broker
}

func startTokenCluster(t *testing.T, settings map[string]string, programs ...cluster.Program) tokenCluster {
	t.Helper()
	all := map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENTS:SASL_PLAINTEXT", "inter.broker.listener.name": "PLAINTEXT",
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", "delegation.token.master.key": "the brokers' secret",
		"listener.name.clients.plain.sasl.jaas.config":         `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret" user_bob="bob-secret";`,
		"listener.name.clients.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"listener.name.clients.scram-sha-512.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"offsets.topic.num.partitions":                         "1",
	}
	for name, value := range settings {
		all[name] = value
	}
	c := tokenCluster{Cluster: cluster.Prepare(t, zktest.Embedded(t).Addr(), len(programs), all, func(int) map[string]string { return nil })}
	for i, b := range c.Brokers {
		c.saslAddrs = append(c.saslAddrs, net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t))))
		b.Set("listeners", "PLAINTEXT://"+b.Addr+",CLIENTS://"+c.saslAddrs[i])
		b.Become(programs[i])
		b.Launch(t)
	}
	for _, b := range c.Brokers {
		b.WaitReady(t)
	}
	return c
}

func byPassword(user string) sasl.Mechanism {
	return saslplain.Auth{User: user, Pass: user + "-secret"}.AsMechanism()
}

// requestAs sends a request to one broker, authenticated with the given mechanism.
func (c tokenCluster) requestAs(t *testing.T, broker int, as sasl.Mechanism, req kmsg.Request) (kmsg.Response, error) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(c.saslAddrs[broker]), kgo.SASL(as), kgo.RequestRetries(0))
	require.NoError(t, err)
	defer client.Close()
	return client.SeedBrokers()[0].Request(lane.Patience(t), req)
}

// delegationToken is a token as its holder knows it.
type delegationToken struct {
	id   string
	hmac []byte
}

func (m delegationToken) password() string { return base64.StdEncoding.EncodeToString(m.hmac) }

// mechanisms returns the SASL mechanisms that log in with the token.
func (m delegationToken) mechanisms() []sasl.Mechanism {
	a := scram.Auth{User: m.id, Pass: m.password(), IsToken: true}
	return []sasl.Mechanism{a.AsSha256Mechanism(), a.AsSha512Mechanism()}
}

// expireToken makes a token expire after period milliseconds, and returns the expiry time.
func (c tokenCluster) expireToken(t *testing.T, broker int, m delegationToken, period int64) int64 {
	t.Helper()
	req := kmsg.NewPtrExpireDelegationTokenRequest()
	req.HMAC, req.ExpiryPeriodMillis = m.hmac, period
	resp, err := c.requestAs(t, broker, byPassword("alice"), req)
	require.NoError(t, err)
	moved := resp.(*kmsg.ExpireDelegationTokenResponse)
	require.NoError(t, kerr.ErrorForCode(moved.ErrorCode))
	return moved.ExpiryTimestamp
}

func (c tokenCluster) create(t *testing.T, broker int, renewers ...string) delegationToken {
	t.Helper()
	req := kmsg.NewPtrCreateDelegationTokenRequest()
	req.MaxLifetimeMillis = time.Hour.Milliseconds()
	for _, r := range renewers {
		req.Renewers = append(req.Renewers, kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: "User", PrincipalName: r})
	}
	resp, err := c.requestAs(t, broker, byPassword("alice"), req)
	require.NoError(t, err)
	made := resp.(*kmsg.CreateDelegationTokenResponse)
	require.NoError(t, kerr.ErrorForCode(made.ErrorCode))
	assert.Equal(t, "alice", made.PrincipalName)
	return delegationToken{made.TokenID, made.HMAC}
}

// expiry returns the token's expiry time on a broker, or 0 if the broker does not know the token.
func (c tokenCluster) expiry(t *testing.T, broker int, m delegationToken) int64 {
	t.Helper()
	resp, err := c.requestAs(t, broker, byPassword("alice"), kmsg.NewPtrDescribeDelegationTokenRequest())
	require.NoError(t, err)
	for _, d := range resp.(*kmsg.DescribeDelegationTokenResponse).TokenDetails {
		if d.TokenID == m.id {
			assert.Equal(t, m.hmac, d.HMAC)
			return d.ExpiryTimestamp
		}
	}
	return 0
}

// A token created on any kind of broker authenticates on the others, and renewal and expiry apply
// everywhere. Kafka before 3.3 cannot read the tokens of later versions, whatever the inter-broker
// protocol; it can read those of Barnabas.
func TestDelegationTokensWorkOnKafkaAndBarnabas(t *testing.T) {
	lane.KafkaJars(t, "3.9.1")
	lane.KafkaJars(t, "2.8.2")
	const newKafka, ours, oldKafka = 0, 1, 2
	c := startTokenCluster(t, map[string]string{"inter.broker.protocol.version": "2.8"}, cluster.Kafka("3.9.1"), cluster.Barnabas, cluster.Kafka("2.8.2"))
	for _, way := range []struct {
		name   string
		maker  int
		usedAt []int // brokers at which the token is used; the first renews it, and the last expires it
	}{
		{"made by Barnabas", ours, []int{newKafka, ours}},
		{"made by Kafka 3.9.1", newKafka, []int{ours, newKafka}},
		{"made by Kafka 2.8.2", oldKafka, []int{ours, newKafka}},
		{"made by Barnabas, kept by 2.8.2", ours, []int{oldKafka, ours}},
	} {
		t.Run(way.name, func(t *testing.T) {
			made := c.create(t, way.maker, "bob")
			knows := func(broker int, check func(expires int64) bool) {
				t.Helper()
				require.Eventually(t, func() bool { return check(c.expiry(t, broker, made)) }, patience, 10*time.Millisecond)
			}
			known := func(expires int64) bool { return expires != 0 }
			for _, broker := range way.usedAt {
				knows(broker, known)
				for _, loginMechanism := range made.mechanisms() {
					resp, err := c.requestAs(t, broker, loginMechanism, kmsg.NewPtrDescribeDelegationTokenRequest())
					require.NoError(t, err, "%s at broker %d", loginMechanism.Name(), broker+1)
					assert.Equal(t, kerr.DelegationTokenRequestNotAllowed.Code, resp.(*kmsg.DescribeDelegationTokenResponse).ErrorCode, "a client that logged in with a token may not describe tokens")
				}
			}

			renew := kmsg.NewPtrRenewDelegationTokenRequest()
			renew.HMAC, renew.RenewTimeMillis = made.hmac, 1_000_000
			resp, err := c.requestAs(t, way.usedAt[0], byPassword("bob"), renew)
			require.NoError(t, err)
			renewed := resp.(*kmsg.RenewDelegationTokenResponse)
			require.NoError(t, kerr.ErrorForCode(renewed.ErrorCode))
			for _, broker := range way.usedAt {
				knows(broker, func(expires int64) bool { return expires == renewed.ExpiryTimestamp })
			}

			c.expireToken(t, way.usedAt[1], made, -1)
			for _, broker := range way.usedAt {
				knows(broker, func(expires int64) bool { return expires == 0 })
				_, err := c.requestAs(t, broker, made.mechanisms()[0], kmsg.NewPtrMetadataRequest())
				assert.ErrorIs(t, err, kerr.SaslAuthenticationFailed)
			}
		})
	}
	t.Run("consoles", func(t *testing.T) { c.checkConsoleProducers(t, newKafka, ours) })
}

// checkConsoleProducers has the console producers of Kafka and Barnabas each authenticate with a
// token that the other kind of broker created.
func (c tokenCluster) checkConsoleProducers(t *testing.T, kafka, ours int) {
	fromOurs, fromKafka := c.create(t, ours), c.create(t, kafka)
	for broker, token := range map[int]delegationToken{kafka: fromOurs, ours: fromKafka} {
		require.Eventually(t, func() bool { return c.expiry(t, broker, token) != 0 }, patience, 10*time.Millisecond)
	}
	require.Contains(t, runTool(t, cluster.Binary(t), "kafka-topics", "--bootstrap-server", c.Brokers[ours].Addr, "--create", "--topic", "t", "--replica-assignment", strconv.Itoa(ours+1)), "Created")
	c.WaitWhole(t, "t", 1, 1)

	theirs := startToolJVM(t, "3.9.1")
	args := []string{"--topic", "t", "--num-records", "5", "--record-size", "3", "--throughput", "-1", "--producer.config"}
	said := theirs.run(t, "org.apache.kafka.tools.ProducerPerformance", append(args, tokenProperties(t, c.saslAddrs[ours], fromKafka)))
	require.Zero(t, said.exit, said.err)
	require.Contains(t, said.out, "5 records sent")
	assert.Contains(t, runTool(t, cluster.Binary(t), append([]string{"kafka-producer-perf-test"}, append(args, tokenProperties(t, c.saslAddrs[kafka], fromOurs))...)...), "5 records sent")
}

// tokenProperties returns the client properties for logging in with a token.
func tokenProperties(t *testing.T, addr string, m delegationToken) string {
	return clientProperties(t, addr, "SCRAM-SHA-512", fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s" tokenauth="true";`, m.id, m.password()))
}

func clientProperties(t *testing.T, addr, mechanism, jaas string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, "bootstrap.servers=%s\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\nsasl.jaas.config=%s\n", addr, mechanism, jaas), 0o600))
	return path
}

var (
	tokenIDs   = regexp.MustCompile(`(?m)(^|\s)[A-Za-z0-9_-]{22}( |$)`) // a dash may come first
	tokenHMACs = regexp.MustCompile(`[A-Za-z0-9+/]{86}==`)
	tokenDates = regexp.MustCompile(`\d{4}-\d\d-\d\dT\d\d:\d\d`)
)

// maskTokens masks token ids, HMACs and dates in a tool's output.
func maskTokens(s toolResult) toolResult {
	s.out = tokenDates.ReplaceAllString(tokenHMACs.ReplaceAllString(tokenIDs.ReplaceAllString(s.out, "${1}ID$2"), "HMAC"), "DATE")
	return s
}

// A SASL session ends no later than its delegation token expires, and the controller removes
// expired tokens.
func TestAnExpiredDelegationTokenIsRefused(t *testing.T) {
	c := startTokenCluster(t, map[string]string{"delegation.token.expiry.check.interval.ms": "50"}, cluster.Barnabas)
	made := c.create(t, 0)
	session := func() time.Duration {
		conn, err := net.Dial("tcp", c.saslAddrs[0])
		require.NoError(t, err)
		defer conn.Close()
		lifetime, err := authenticate(t, conn, made.mechanisms()[0])
		require.NoError(t, err)
		return lifetime
	}
	lasts := session()
	assert.Positive(t, lasts)
	assert.LessOrEqual(t, lasts, time.Hour)
	until := c.expireToken(t, 0, made, 60_000)
	assert.Equal(t, until, c.expiry(t, 0, made))
	lasts = session()
	assert.Positive(t, lasts)
	assert.LessOrEqual(t, lasts, time.Minute)
	c.expireToken(t, 0, made, 0)
	require.Eventually(t, func() bool { return c.expiry(t, 0, made) == 0 }, patience, 10*time.Millisecond)
	_, err := c.requestAs(t, 0, made.mechanisms()[0], kmsg.NewPtrMetadataRequest())
	assert.ErrorIs(t, err, kerr.SaslAuthenticationFailed)
}

// authenticate performs the SASL exchange on a connection, and returns the session lifetime.
func authenticate(t *testing.T, conn net.Conn, as sasl.Mechanism) (time.Duration, error) {
	t.Helper()
	require.NoError(t, conn.SetDeadline(time.Now().Add(patience)))
	ask := func(req kmsg.Request, resp kmsg.Response) {
		req.SetVersion(1)
		resp.SetVersion(1)
		_, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
		require.NoError(t, err)
		var size [4]byte
		_, err = io.ReadFull(conn, size[:])
		require.NoError(t, err)
		response := make([]byte, binary.BigEndian.Uint32(size[:]))
		_, err = io.ReadFull(conn, response)
		require.NoError(t, err)
		require.NoError(t, resp.ReadFrom(response[4:]))
	}
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Mechanism = as.Name()
	ask(handshake, kmsg.NewPtrSASLHandshakeResponse())
	session, message, err := as.Authenticate(lane.Patience(t), conn.RemoteAddr().String())
	for done := false; err == nil && !done; {
		req, resp := kmsg.NewPtrSASLAuthenticateRequest(), kmsg.NewPtrSASLAuthenticateResponse()
		req.SASLAuthBytes = message
		ask(req, resp)
		if err = kerr.ErrorForCode(resp.ErrorCode); err != nil {
			break
		}
		if done, message, err = session.Challenge(resp.SASLAuthBytes); done {
			return time.Duration(resp.SessionLifetimeMillis) * time.Millisecond, err
		}
	}
	return 0, err
}

// Kafka's kafka-delegation-tokens and ours print the same output against one broker. Each tool
// creates, renews and expires its own tokens.
func TestDelegationTokenToolOutputMatchesKafka(t *testing.T) {
	lane.Java(t)
	c := startTokenCluster(t, nil, cluster.Barnabas)
	settings := map[string]string{"EMPTY": clientProperties(t, "", "PLAIN", "")}
	for _, user := range []string{"alice", "bob"} {
		settings[strings.ToUpper(user)] = clientProperties(t, c.saslAddrs[0], "PLAIN", fmt.Sprintf(`org.apache.kafka.common.security.plain.PlainLoginModule required username="%s" password="%[1]s-secret";`, user))
	}
	require.NoError(t, os.WriteFile(settings["EMPTY"], nil, 0o600))
	for at, version := range []string{"2.8.2", "3.9.1"} {
		t.Run(version, func(t *testing.T) {
			kafka := startToolJVM(t, version)
			class := [2]string{"kafka.admin.DelegationTokenCommand", "org.apache.kafka.tools.DelegationTokenCommand"}[at]
			lives := map[string]func(args []string) toolResult{
				"theirs": func(args []string) toolResult { return kafka.run(t, class, args) },
				"ours":   func(args []string) toolResult { return runBarnabasTool(t, version, "kafka-delegation-tokens", args) },
			}
			told := map[string][]toolResult{}
			for whose, run := range lives {
				hmac := ""
				for _, call := range tokenCalls(version) {
					args := strings.Fields(strings.NewReplacer("DOOR", c.saslAddrs[0], "BROKER", c.Brokers[0].Addr, "HMAC", hmac,
						"ALICE", settings["ALICE"], "BOB", settings["BOB"], "EMPTY", settings["EMPTY"]).Replace(call))
					s := run(args)
					if found := tokenHMACs.FindString(s.out); found != "" {
						hmac = found
					}
					s.out = strings.ReplaceAll(s.out, hmac, "HMAC")
					told[whose] = append(told[whose], maskTokens(s))
				}
			}
			for i, call := range tokenCalls(version) {
				want, got := told["theirs"][i], told["ours"][i]
				assert.Equal(t, want.exit, got.exit, "%s: exit code; Kafka's says %s%s, ours %s%s", call, want.out, want.err, got.out, got.err)
				assert.Equal(t, want.out, got.out, "%s: standard output", call)
				assert.Equal(t, toolErrorMessage(want.err), toolErrorMessage(got.err), "%s: the reason on standard error", call)
			}
		})
	}
}

// tokenCalls returns the tool's command lines in the order in which they run. HMAC stands for the
// last token's HMAC.
func tokenCalls(version string) []string {
	const alice, bob = "--bootstrap-server DOOR --command-config ALICE ", "--bootstrap-server DOOR --command-config BOB "
	calls := []string{
		"", "--help", "--version", "--bogus", "--describe", "--create --describe", "--bootstrap-server DOOR --create", alice + "--create", alice + "--renew", alice + "--renew --hmac x", alice + "--expire --hmac x",
		alice + "--create --max-life-time-period 1 --hmac x", alice + "--renew --hmac x --renew-time-period 1 --owner-principal User:a",
		alice + "--expire --hmac x --expiry-time-period 1 --max-life-time-period 1", alice + "--describe --hmac x",
		alice + "--create --max-life-time-period 1 --renewer-principal x",
		alice + "--create --max-life-time-period 1 --renewer-principal Group:x",
		alice + "--create --max-life-time-period -1 --renewer-principal User:bob --renewer-principal User:carol",
		alice + "--describe --owner-principal User:alice",
		bob + "--renew --hmac HMAC --renew-time-period -1",
		bob + "--renew --hmac HMAC --renew-time-period=5000000",
		alice + "--expire --hmac HMAC --expiry-time-period 4000000",
		alice + "--expire --hmac HMAC --expiry-time-period -1",
		alice + "--expire --hmac HMAC --expiry-time-period -1",
		alice + "--renew --hmac HMAC --renew-time-period 1",
		alice + "--describe --owner-principal User:alice --owner-principal User:bob",
		"--bootstrap-server BROKER --command-config EMPTY --create --max-life-time-period -1",
		"--bootstrap-server BROKER --command-config EMPTY --describe",
		"--bootstrap-server BROKER --command-config EMPTY --expire --hmac AAAA --expiry-time-period -1",
	}
	if version == "3.9.1" {
		calls = append(calls,
			alice+"--create --max-life-time-period 100000 --owner-principal User:bob",
			bob+"--describe --owner-principal User:bob",
			bob+"--expire --hmac HMAC --expiry-time-period -1")
	}
	return calls
}
