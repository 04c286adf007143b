package config

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAMisnamedLineIsRefusedOnlyIfItWouldProtectMore(t *testing.T) {
	const class = "=kafka.security.authorizer.AclAuthorizer"
	for lines, want := range map[string]string{
		"retention.ms=-1": "write log.retention.ms",
		"retention.ms=7200000 log.retention.hours=1":       "write log.retention.ms",
		"retention.bytes=-1 log.retention.bytes=100":       "write log.retention.bytes",
		"authorizer.class" + class:                         "write authorizer.class.name",
		"retention.ms=604800000":                           "",
		"retention.ms=soon":                                "",
		"retention.ms=-1 log.retention.hours=-1":           "",
		"retention.bytes=100":                              "",
		"authorizer.class=x authorizer.class.name" + class: "",
	} {
		_, err := Load("", strings.Fields(lines))
		if want == "" {
			assert.NoError(t, err, lines)
		} else {
			assert.ErrorContains(t, err, want, lines)
		}
	}
	_, err := New(map[string]string{"retention.ms": "-1"})
	assert.NoError(t, err, "it may be a dynamic config")
}

func TestACommentBehindAPathIsNamed(t *testing.T) {
	v, err := New(map[string]string{"log.dirs": "/a # data", "broker.rack": "r\t#1", "super.users": "User:a#b", "ssl.key.password": "a #b"})
	require.NoError(t, err)
	assert.Equal(t, []string{"broker.rack", "log.dirs"}, v.WithComment())
}

func TestTheLinesOfAPastedKeyAreNoNames(t *testing.T) {
	v, err := New(map[string]string{strings.Repeat("Ab+/", 16): "", "c2hvcnQ": "=", PEMEnd: "PRIVATE KEY-----", "log.dir.s": "x", "listeners": "PLAINTEXT://:1"})
	require.NoError(t, err)
	assert.Equal(t, []string{PEMEnd, "listeners", "log.dir.s"}, v.Names())
}

func TestSecretsAreToldFromOtherValues(t *testing.T) {
	for line, want := range map[string]bool{
		"listener.name.a.ssl.key.password=x": true, "rsm.config.aws.secret.access.key=x": true, "SCRAM-SHA-256=x": true,
		"sasl.oauthbearer.token.endpoint.url=https://a:b@c/": true, "sasl.oauthbearer.token.endpoint.url=https://c/?client_secret=b": true,
		"sasl.oauthbearer.token.endpoint.url=https://c/a@b": false, "password.encoder.iterations=1": false, "retention.ms=1": false,
		"sasl.oauthbearer.jwks.endpoint.url=https://a:b/c@d/": true,
		"listeners=A://:1,B://b:2":                            false, "leader.replication.throttled.rate=1": false,
		"ssl.key.pasword=x": true, "ldap.bind.passwd=x": true, "ldap.bind.pwd=x": true, "store.passphrase=x": true, "cache.bypass=x": false,
	} {
		name, value, _ := strings.Cut(line, "=")
		assert.Equal(t, want, IsSecret(name, value), line)
	}
}

func TestAKeyURLTurnsOnSignatures(t *testing.T) {
	const prefix, keys = "listener.name.sasl_plaintext.oauthbearer.sasl.", "sasl.oauthbearer.jwks.endpoint.url=file:/keys"
	const unsigned = prefix + "server.callback.handler.class=" + bearerPackage + "internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
	const between = "security.inter.broker.protocol=SASL_PLAINTEXT sasl.mechanism.inter.broker.protocol=OAUTHBEARER "
	load := func(lines string) (*Values, error) {
		return Load("", strings.Fields("listeners=PLAINTEXT://:1,SASL_PLAINTEXT://:2 sasl.enabled.mechanisms=OAUTHBEARER "+lines))
	}
	for lines, signed := range map[string]bool{
		"": false, keys: true, between: false, between + keys + " " + unsigned: false,
		between + keys + " " + prefix + "login.callback.handler.class=" + bearerPackage + "OAuthBearerLoginCallbackHandler": true,
	} {
		v, err := load(lines)
		require.NoError(t, err, lines)
		assert.Equal(t, signed, v.SignedTokens("SASL_PLAINTEXT"), lines)
	}
	_, err := load(between + keys)
	assert.ErrorContains(t, err, prefix+"login.callback.handler.class")
	assert.ErrorContains(t, err, unsigned)
}
