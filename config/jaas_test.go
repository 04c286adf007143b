package config

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config/textfile"
)

func TestALoginCountsInEveryPasswordModule(t *testing.T) {
	login := func(class, user string) LoginModule {
		return LoginModule{Class: class, Options: map[string]string{"username": user, "password": user + "-secret"}}
	}
	for _, mechanism := range []string{Plain, ScramSHA512} {
		for _, class := range []string{PlainLoginModule, ScramLoginModule, digestLoginModule} {
			account, found := Login([]LoginModule{{Class: loginModuleOf(mechanism)}, login(class, "admin")}, mechanism)
			assert.True(t, found, "%s in %s", mechanism, class)
			assert.Equal(t, Account{User: "admin", Password: "admin-secret"}, account)
		}
		account, _ := Login([]LoginModule{login(digestLoginModule, "other"), login(loginModuleOf(mechanism), "own")}, mechanism)
		assert.Equal(t, "own", account.User)
		_, found := Login([]LoginModule{login("org.example.LoginModule", "admin")}, mechanism)
		assert.False(t, found)
	}
}

func TestAJAASErrorNamesABrokenContinuationLine(t *testing.T) {
	for _, first := range []string{PlainLoginModule, PlainLoginModule + " required", PlainLoginModule + ` required username="a"`} {
		props, err := textfile.ParseProperties("sasl.jaas.config=" + first + " \\ \n  password=\"b\";\n")
		require.NoError(t, err)
		_, err = ParseJAASConfig(props["sasl.jaas.config"])
		assert.ErrorContains(t, err, "remove any blank after that backslash")
		assert.NotContains(t, err.Error(), "double quotes")
	}
	_, err := ParseJAASFile("KafkaClient {\n" + PlainLoginModule + " required \\\n username=\"a\"; };")
	assert.ErrorContains(t, err, "line 2: expected an option or the ; that ends the entry; remove the backslash")
}
