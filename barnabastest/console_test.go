package barnabastest_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	bt "barnabas/barnabastest"
	"barnabas/integration/lane"
)

func skipConsoleIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("beside a build for the race detector, the console is compiled from nothing")
	}
}

func TestAConsoleRunsAsLongAsItsBroker(t *testing.T) {
	skipConsoleIfShort(t)
	t.Chdir(t.TempDir()) // outside any module
	address := fmt.Sprint("127.0.0.1:", lane.Port(t))
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	get := func(path string) string {
		response, err := client.Get("http://" + address + path)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return fmt.Sprintf("%d %s", response.StatusCode, body)
	}
	c := bt.Start(t, bt.WithTopic("orders", 1), bt.WithConfig("barnabas.console.listener="+address, "barnabas.console.data.dir=history"))
	assert.Equal(t, "200 ready\n", get("/readyz"))
	assert.DirExists(t, "history")
	require.Eventually(t, func() bool { return strings.Contains(get("/api/v1/topics"), `"orders"`) }, time.Minute, 20*time.Millisecond)

	c.CrashBroker(1)
	assert.Contains(t, get("/readyz"), "connection refused")
	c.RestartBroker(1)
	assert.Equal(t, "200 ready\n", get("/readyz"))
	c.Close()
	assert.Contains(t, get("/readyz"), "connection refused")
}

func TestAConsoleThatCannotStartNamesTheCause(t *testing.T) {
	skipConsoleIfShort(t)
	start := func(t bt.TB) {
		bt.Start(t, bt.WithConfig("barnabas.console.listener=127.0.0.1:0", "barnabas.console.users=no-such-file"))
	}
	assert.Regexp(t, "barnabas.console.users: .*no-such-file", record(start).failure)

	t.Setenv("PATH", t.TempDir())
	assert.Contains(t, record(start).failure, "barnabas.console.listener needs the go command")
}
