package console

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"barnabas/integration/cluster"
	"barnabas/zkstate/zktest"
)

func TestNoPageShowsASecretOfAConfig(t *testing.T) {
	const secret = "planted-secret"
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{
		sessionTimeout:                        longSession,
		"password.encoder.secret":             secret,
		"sasl.oauthbearer.token.endpoint.url": "https://app:" + secret + "@127.0.0.1/token",
		"sasl.oauthbearer.expected.issuer":    "https://127.0.0.1/?token=" + secret,
	})
	_, admin := connect(t, c)
	dynamic := []kadm.AlterConfig{{Name: "plugin.url", Value: new("https://app:" + secret + "@127.0.0.1/")}}
	for _, brokers := range [][]int32{nil, {1}} {
		altered, err := admin.AlterBrokerConfigs(t.Context(), dynamic, brokers...)
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
	}
	p := startDirectConsole(t, "--bootstrap-server", c.Bootstrap(), "--zookeeper", c.ZooKeeper)
	require.Eventually(t, func() bool {
		return strings.Contains(responseBody(p.URL+"/broker?id=1"), "password.encoder.secret")
	}, patience, pollInterval)

	for _, address := range []string{
		"/", "/brokers", "/broker?id=1", "/doctor", "/history", "/api/v1/cluster", "/api/v1/health",
		"/zookeeper/tree?path=/config/brokers/1", "/zookeeper/tree?path=/config/brokers/%3Cdefault%3E",
		"/do/broker-config?broker=1&setting=sasl.oauthbearer.token.endpoint.url", "/do/broker-config?broker=1&setting=plugin.url",
		"/do/broker-config?setting=plugin.url",
	} {
		assert.NotContains(t, responseBody(p.URL+address), secret, address)
	}
}

func TestARemovedUserIsOutAfterAnotherPasswordWasAppended(t *testing.T) {
	path := filepath.Join(t.TempDir(), "users")
	require.NoError(t, os.WriteFile(path, []byte("gone:operator:g\nvera:viewer:old\nadmin:operator:a"), 0o600))
	p := startDirectConsole(t, "--bootstrap-server", sharedCluster(t).Bootstrap(), "--users", path)
	as := func(name, password string) string {
		req, err := http.NewRequest(http.MethodGet, p.URL+"/topics", nil)
		require.NoError(t, err)
		req.SetBasicAuth(name, password)
		var page []byte
		status := http.StatusTooManyRequests // for a second after a failed sign-in
		cluster.Eventually(t, patience, func() bool {
			resp, err := http.DefaultClient.Do(req)
			require.NoError(t, err)
			defer resp.Body.Close()
			status = resp.StatusCode
			page, _ = io.ReadAll(resp.Body)
			return status != http.StatusTooManyRequests
		}, "the console checks the password")
		return fmt.Sprint(status, " ", string(page))
	}
	require.Contains(t, as("gone", "g"), "gone · read-write")

	script := `sed -i /^gone/d "$1" && echo new | "$0" console hash-password vera >>"$1" && echo mistake >>"$1"`
	out, err := exec.Command("sh", "-c", script, cluster.Binary(t), path).CombinedOutput()
	require.NoError(t, err, "%s", out)

	assert.Contains(t, as("admin", "a"), "ignores lines of "+path)
	viewer := as("vera", "new")
	assert.Contains(t, viewer, "vera · read-only")
	assert.NotContains(t, viewer, "ignores lines")
	assert.Equal(t, "401 sign in\n", as("gone", "g"))
}
