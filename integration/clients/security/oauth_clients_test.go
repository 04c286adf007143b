package security

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// tokenPrefix is the start of every JWT: a JSON header in base64.
const tokenPrefix = "eyJ"

// unsignedTokenConfigs returns the configs of a client that creates its own unsigned token.
func unsignedTokenConfigs(user string) map[string]string {
	return map[string]string{"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": jaas(bearerModule, `unsecuredLoginStringClaim_sub="`+user+`"`, `unsecuredLoginExtension_traceId="1"`)}
}

// issuedTokenConfigs returns the configs of a client that gets its token from the identity
// provider.
func issuedTokenConfigs(p provider, secret string) map[string]string {
	return map[string]string{
		"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.login.callback.handler.class": bearerPackage + "OAuthBearerLoginCallbackHandler",
		"sasl.oauthbearer.token.endpoint.url": p.url + "/token", "sasl.jaas.config": jaas(bearerModule, `clientId="app"`, `clientSecret="`+secret+`"`, `scope="read write"`),
	}
}

// tokenFileConfigs returns the configs of a client that reads its token from a file.
func tokenFileConfigs(t *testing.T) map[string]string {
	file := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte(signingKeys()["p256"].sign(t, jose.ES256, claimsOf("file", nil))), 0o600))
	set := issuedTokenConfigs(provider{}, "")
	set["sasl.oauthbearer.token.endpoint.url"] = "file://" + file
	return set
}

// checkToolsWithOAuth runs Barnabas's tools with OAuth tokens, against either kind of broker.
func checkToolsWithOAuth(t *testing.T, b broker, p provider) {
	for _, c := range []struct {
		name, listener string
		settings       map[string]string
	}{{"unsigned", "UNSIGNED", unsignedTokenConfigs("alice")}, {"issued", "SIGNED", issuedTokenConfigs(p, appSecret)}, {"issued for short sessions", "SHORT", issuedTokenConfigs(p, appSecret)}, {"in a file", "SIGNED", tokenFileConfigs(t)}} {
		t.Run("our own tools, "+c.name, func(t *testing.T) {
			t.Parallel()
			set, topic, bin := writeProperties(t, c.settings), strings.ReplaceAll("own-"+c.name, " ", "-"), cluster.Binary(t)
			out := run(t, "hello\n", bin, "kafka-console-producer", "--bootstrap-server", b.addrs[c.listener], "--topic", topic, "--producer.config", set)
			require.Empty(t, out)
			out = run(t, "", bin, "kafka-console-consumer", "--bootstrap-server", b.addrs[c.listener], "--topic", topic, "--consumer.config", set, "--from-beginning", "--max-messages", "1", "--timeout-ms", "120000")
			assert.Contains(t, out, "hello")
		})
	}
	for name, c := range map[string]struct{ settings, want string }{
		"a wrong secret":  {writeProperties(t, issuedTokenConfigs(p, "guess")), "invalid_client"},
		"a token refused": {writeProperties(t, unsignedTokenConfigs("alice")), "invalid_token"},
	} {
		t.Run("our own tools tell at once of "+name, func(t *testing.T) {
			t.Parallel()
			out, err := tryToRun(t, "", cluster.Binary(t), "kafka-topics", "--bootstrap-server", b.addrs["SIGNED"], "--list", "--command-config", c.settings)
			assert.Error(t, err)
			assert.Contains(t, out, c.want)
			assert.NotContains(t, out, "guess")
		})
	}
}

func TestEveryClientAuthenticatesWithOAuth(t *testing.T) {
	p := startProvider(t)
	b := startOAuthBroker(t, cluster.Barnabas, p)
	t.Run("clients", func(t *testing.T) {
		for _, c := range []struct {
			name, version, listener string
			settings                map[string]string
			always                  bool
		}{
			{"issued", "3.9.1", "SIGNED", issuedTokenConfigs(p, appSecret), true}, {"unsigned", "2.8.2", "UNSIGNED", unsignedTokenConfigs("alice"), true},
			{"unsigned", "3.9.1", "UNSIGNED", unsignedTokenConfigs("alice"), false}, {"in a file", "3.9.1", "SIGNED", tokenFileConfigs(t), false},
		} {
			if !lane.Include(t, c.always) {
				continue
			}
			t.Run("console "+c.version+" "+c.name, func(t *testing.T) {
				t.Parallel()
				set, topic := writeProperties(t, c.settings), strings.ReplaceAll("console-"+c.version+"-"+c.name, " ", "-")
				java(t, c.version, "hello\n", "kafka.tools.ConsoleProducer", "--bootstrap-server", b.addrs[c.listener], "--topic", topic, "--producer.config", set)
				consumer := "kafka.tools.ConsoleConsumer"
				if c.version == "3.9.1" {
					consumer = "org.apache.kafka.tools.consumer.ConsoleConsumer"
				}
				assert.Contains(t, java(t, c.version, "", consumer, "--bootstrap-server", b.addrs[c.listener], "--topic", topic, "--consumer.config", set, "--from-beginning", "--max-messages", "1", "--timeout-ms", "120000"), "hello")
			})
		}
		libraries := map[string]func(*testing.T, endpoint, string){"franz-go": roundTripWithFranz, "sarama": roundTripWithIBMSarama, "old sarama": roundTripWithOldSarama, "confluent-kafka": roundTripWithPython("confluent_kafka"), "kafka-python": roundTripWithPython("kafka")}
		for name, round := range libraries {
			if !lane.Include(t, name != "kafka-python") {
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				token := signingKeys()["rsa"].sign(t, jose.RS256, claimsOf("app", nil))
				round(t, endpoint{addr: b.addrs["SIGNED"], mechanism: "OAUTHBEARER", user: "app", secret: token}, "bearer-"+strings.ReplaceAll(name, " ", "-"))
			})
		}
		t.Run("a new token for each session", func(t *testing.T) {
			t.Parallel()
			checkNewTokenPerSession(t, b)
		})
	})
	log := b.Brokers[0].LogTail(1 << 20)
	assert.NotContains(t, log, appSecret)
	assert.NotContains(t, log, tokenPrefix)
	assert.Contains(t, log, "accepts UNSIGNED OAUTHBEARER tokens")
}

// checkNewTokenPerSession runs several SASL sessions with tokens that last a few seconds.
func checkNewTokenPerSession(t *testing.T, b broker) {
	var mu sync.Mutex
	shown := 0
	token := func(context.Context) (oauth.Auth, error) {
		mu.Lock()
		defer mu.Unlock()
		shown++
		return oauth.Auth{Token: signingKeys()["p256"].sign(t, jose.ES256, claimsOf("app", map[string]any{"exp": time.Now().Unix() + reauthMs/1000}))}, nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.addrs["SIGNED"]), kgo.SASL(oauth.Oauth(token)), kgo.DefaultProduceTopic("sessions"), kgo.AllowAutoTopicCreation(), kgo.AlwaysRetryEOF(),
		kgo.RecordDeliveryTimeout(programTimeout))
	require.NoError(t, err)
	defer client.Close()
	tokens := func() int {
		mu.Lock()
		defer mu.Unlock()
		return shown
	}
	cluster.Produce(t, client, kgo.StringRecord("x"))
	first := tokens()
	for ctx := lane.Patience(t); tokens() < first+2; {
		require.NoError(t, client.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr())
		time.Sleep(50 * time.Millisecond) // the client is idle most of the time
	}
}

// Kafka and Barnabas brokers authenticate to each other with short-lived tokens. Two are killed and
// return as the other kind.
func TestMixedBrokersAuthenticateWithOAuth(t *testing.T) {
	p := startProvider(t)
	m := startMixed(t, zktest.Embedded(t).Addr(), mergeConfigs(map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,BROKERS:SASL_PLAINTEXT",
		"sasl.enabled.mechanisms":        "OAUTHBEARER", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
	}, onListener("brokers", map[string]string{
		"oauthbearer.sasl.jaas.config":                   jaas(bearerModule, `clientId="broker"`, `clientSecret="`+appSecret+`"`),
		"oauthbearer.sasl.login.callback.handler.class":  bearerPackage + "OAuthBearerLoginCallbackHandler",
		"oauthbearer.sasl.server.callback.handler.class": bearerPackage + "OAuthBearerValidatorCallbackHandler",
		"sasl.oauthbearer.token.endpoint.url":            p.url + "/token",
		"sasl.oauthbearer.jwks.endpoint.url":             p.url + "/keys",
		"sasl.oauthbearer.expected.audience":             "kafka",
		"sasl.oauthbearer.expected.issuer":               bearerIssuer,
	})))
	began := time.Now()
	m.write(t)
	// The controller is killed first.
	for i, to := range []cluster.Program{cluster.Barnabas, cluster.Kafka("3.9.1")} {
		m.Brokers[i].Kill(t)
		m.restartAs(t, m.Brokers[i], to)
	}
	time.Sleep(tokenLifetime - time.Since(began)) // wait for the tokens to expire
	m.write(t)                                    // the brokers now use renewed tokens
	m.verify(t, appSecret, tokenPrefix)
}
