package mirrorstate

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config/secret"
	"barnabas/zkstate"
)

func validDefinition() *Definition {
	return &Definition{Name: "dr", Topics: Selection{Include: []string{"a|ab.*", "__.*", "__mine"}, Exclude: []string{".*-tmp"}}, Source: Source{
		BootstrapServers: []string{"east:9093"},
		Properties:       map[string]string{"security.protocol": "SASL_SSL", "sasl.jaas.config": "hunter2", "ssl.truststore.location": "/ca"},
	}}
}

func TestEachFaultOfADefinitionIsNamed(t *testing.T) {
	require.NoError(t, validDefinition().Validate())
	for want, edit := range map[string]func(*Definition){
		"mirror name":                      func(d *Definition) { d.Name = "a/b" },
		"is not host:port":                 func(d *Definition) { d.Source.BootstrapServers[0] = "east" },
		"topics.include is required":       func(d *Definition) { d.Topics.Include = nil },
		"groups.exclude: \"(\" is not":     func(d *Definition) { d.Groups.Exclude = []string{"("} },
		"unless security.protocol has SSL": func(d *Definition) { d.Source.Properties["security.protocol"] = "SASL_PLAINTEXT" },
		"\"acks\" is not security":         func(d *Definition) { d.Source.Properties["acks"] = "hunter2" },
		"needs sasl.jaas.config":           func(d *Definition) { delete(d.Source.Properties, "sasl.jaas.config") },
		"the limit is 262144":              func(d *Definition) { d.Source.Properties["ssl.keystore.key"] = strings.Repeat("k", MaxPropertyBytes) },
		"rate limit -1":                    func(d *Definition) { d.Rate = -1 },
	} {
		d := validDefinition()
		edit(d)
		require.ErrorContains(t, d.Validate(), want)
		assert.NotContains(t, d.Validate().Error(), "hunter2")
	}
}

func TestPatternsMatchWholeNames(t *testing.T) {
	f, err := validDefinition().Filter()
	require.NoError(t, err)
	for name, want := range map[string]bool{"a": true, "abc": true, "__mine": true, "ac": false, "xab": false, "ab-tmp": false, "__other": false} {
		assert.Equal(t, want, f.Topic(name), name)
	}
	f, _ = (&Definition{Topics: Selection{Include: []string{"__consumer_offsets"}}}).Filter()
	assert.Equal(t, []bool{false, true}, []bool{f.Topic("__consumer_offsets"), f.Group("any")})
}

func TestSecretsAreEncryptedAndSurviveARotation(t *testing.T) {
	encoder := func(word string) *secret.Encoder {
		return &secret.Encoder{Secret: word, Cipher: "AES/CBC/PKCS5Padding", KeyBits: 128, Iterations: 1024}
	}
	d := validDefinition()
	stored, err := Secrets{Current: encoder("old")}.Encrypt(d.Source)
	require.NoError(t, err)
	assert.NotContains(t, stored.Properties["sasl.jaas.config"], "hunter2")
	assert.True(t, zkstate.SensitivePath(Path(d.Name)))
	assert.Equal(t, map[string]string{"security.protocol": "SASL_SSL"}, d.Public().Source.Properties)

	plain, err := Secrets{Current: encoder("new"), Old: encoder("old")}.Decrypt(stored)
	require.NoError(t, err)
	assert.Equal(t, d.Source, plain)
	_, err = Secrets{Current: encoder("new")}.Decrypt(stored)
	assert.ErrorContains(t, err, "the same password.encoder.secret")
}
