package jmx

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func write(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// fromOptions takes KAFKA_JMX_OPTS with -D. for the common prefix.
func fromOptions(t *testing.T, port, options string) (*Settings, error) {
	t.Setenv("JMX_PORT", port)
	t.Setenv("KAFKA_JMX_OPTS", strings.ReplaceAll(options, "-D.", "-D"+prefix))
	return FromEnvironment(func(string) {})
}

func TestPortsAndDefaults(t *testing.T) {
	const open = "-D.ssl=false -D.authenticate=false "
	for _, c := range []struct {
		port, options string
		want          *Settings
	}{
		{"", "", nil}, {"", "-Dcom.sun.management.jmxremote", nil},
		{"9999", "", &Settings{Port: 9999}},
		{"9999", open + "-D.port=1", &Settings{Port: 9999}},
		{"", open + "-D.port=1 -D.rmi.port=2 -D.host=::1 -Djava.rmi.server.hostname=h", &Settings{Host: "::1", Port: 1, ObjectPort: 2, AdvertisedHost: "h"}},
		{"", "-Dcom.sun.management.config.file=" + write(t, prefix+"port=3\n"+prefix+"ssl=false\n"+prefix+"authenticate=false"), &Settings{Port: 3}},
	} {
		got, err := fromOptions(t, c.port, c.options)
		require.NoError(t, err, c.options)
		assert.Equal(t, c.want, got, c.options)
	}
}

func TestARestrictionThatCannotBeAppliedKeepsThePortClosed(t *testing.T) {
	passwords, access, public := write(t, "u p"), write(t, "u readonly"), write(t, "u p")
	require.NoError(t, os.Chmod(public, 0o644))
	files := func(passwords, access string) string {
		return "-D.ssl=false -D.password.file=" + passwords + " -D.access.file=" + access
	}
	for options, reason := range map[string]string{
		"-Djava.rmi.server.hostname=h":                             "authentication is on",
		"-D.authenticate=false":                                    "TLS is on",
		"-D.authenticate=false -D.ssl=false -D.registry.ssl=true":  "TLS is on",
		"-D.authenticate=yes -D.ssl=false":                         "neither true nor false",
		"-D.authenticate=false -D.ssl=false -D.rmi.port=x":         "is not a port",
		"-D.ssl=false -D.login.config=ldap":                        "login modules",
		"-Dcom.sun.management.config.file=missing":                 "missing",
		"-D.authenticate=false -D.ssl.config.file=" + public:       "chmod 600",
		"-D.authenticate=false -Djavax.net.ssl.keyStore=" + access: "javax.net.ssl.keyStorePassword",
		files(public, access):                                      "chmod 600",
		files(write(t, "# c\nu two words"), access):                "line 2",
		files(write(t, "u YQ== YQ== MD5"), access):                 "algorithm",
		files(passwords, "missing"):                                "access.file",
		files(passwords, write(t, "u none")):                       "neither readonly nor readwrite",
	} {
		got, err := fromOptions(t, "9999", options)
		assert.Nil(t, got, options)
		assert.ErrorContains(t, err, reason, options)
	}
}

func TestLoginsFollowTheFiles(t *testing.T) {
	// Java 17 rewrote "hashed secret" to this line.
	const hashed = "hashed OXQ9aMrtz5SKJ5JJF5Z20G+qLCLs1nQyMqaqjl1PWQf9m1UYocS8T3qNRyssa815Bxl4XtStbPOUS8pgxg+YOA== 2DT+rjesimeP0QCDO4wrN3JITET2UloMrMRXzNnPvX1iL2Q0EFVnziClxhFc2f5L+VqFoI4DbDzp6ZWFa+edLg== SHA3-512"
	files := userFiles{
		passwords: write(t, "\ufeff# users\r\nplain  secret\r\nold=secret\r\nspaced = secret\r\nequals a=b\r\nunlisted secret\r\n"+hashed),
		access:    write(t, "plain readonly\nold=readonly\nspaced readonly\nequals readonly\nhashed readwrite \\\n create a.*\nnopassword readonly"),
	}
	for user, password := range map[string]string{"plain": "secret", "old": "secret", "spaced": "secret", "hashed": "secret", "equals": "a=b"} {
		assert.NoError(t, files.authenticate(user, password), user)
		assert.Error(t, files.authenticate(user, ""), user)
	}
	assert.ErrorContains(t, files.authenticate("unlisted", "secret"), files.access)
	assert.Error(t, files.authenticate("nopassword", ""))
	require.NoError(t, os.WriteFile(files.passwords, []byte("plain changed"), 0o600))
	assert.Error(t, files.authenticate("plain", "secret"))
	assert.NoError(t, files.authenticate("plain", "changed"))
}
