package compat

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os/exec"
	"regexp"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

// This tree's console opens the files of a release's console. The release's console is killed with
// samples and events in its history, and a reassignment plan in progress.
func TestTheConsoleFilesOfAReleaseOpen(t *testing.T) {
	eachReleaseWith(t, []string{"barnabas.console.data.dir"}, func(t *testing.T, old *release, current tree) {
		c := cluster.StartProgram(t, old.brokerCommand, startZooKeeper(t, old.tree, 1).connectString(), 2,
			map[string]string{"offsets.topic.num.partitions": "1", "zookeeper.session.timeout.ms": "120000"},
			func(int) map[string]string { return nil })
		client := newClient(t, c.Seeds(), kgo.DefaultProduceTopic("drained"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		adm := kadm.NewClient(client)
		cluster.CreateTopic(t, client, "drained", 1, 1)
		c.WaitWhole(t, "drained", 1, 1)
		// Write enough data to keep the reassignment running: a throttled replica still fetches 1
		// MB per quota window.
		for range 40 {
			cluster.Produce(t, client, kgo.SliceRecord(make([]byte, 600_000)))
		}
		replicas := func(t require.TestingT) []int32 {
			topics, err := adm.ListTopics(client.Context(), "drained")
			require.NoError(t, err)
			return topics["drained"].Partitions[0].Replicas
		}
		from := replicas(t)[0]
		p := &consoleProcess{addr: cluster.FreeAddr(t), dir: t.TempDir(), bootstrap: c.Bootstrap()}
		const series = "/history?kind=group&name=billing&format=json"
		recordLag := func(lag int64) {
			var offsets kadm.Offsets
			offsets.AddOffset("drained", 0, 40-lag, -1)
			cluster.Eventually(t, patience, func() bool { return adm.CommitAllOffsets(t.Context(), "billing", offsets) == nil })
			p.await(t, series, fmt.Sprintf(`"lag":%d,`, lag))
		}

		p.start(t, old.tree)
		recordLag(31)
		recordLag(17)
		preview := p.post(t, "/do/plan", url.Values{"goal": {"drain"}, "brokers": {fmt.Sprint(from)}, "topics": {"drained"}})
		p.post(t, "/do/run-plan", url.Values{"draft": preview["draft"], "throttle": {"0.001"}, "batch": {"1"}, "step": {"do"}})
		cluster.Eventually(t, patience, func(t *assert.CollectT) { assert.Len(t, replicas(t), 2) })
		p.await(t, "/", "started plan 1")

		p.start(t, current)
		p.await(t, series, `"lag":31,`)
		p.await(t, "/", "started plan 1")
		p.post(t, "/do/control-plan", url.Values{"id": {"1"}, "step": {"throttle"}, "throttle": {"500"}})
		p.await(t, "/moves/plan?id=1", "Done: 1 of 1")
		cluster.Eventually(t, patience, func(t *assert.CollectT) { assert.Equal(t, []int32{3 - from}, replicas(t)) })
		recordLag(5)
		recordLag(0)

		if old.isNewest() {
			p.start(t, old.tree)
			p.await(t, series, `"lag":31,`)
			p.await(t, series, `"lag":5,`)
			p.await(t, "/moves/plan?id=1", "Done: 1 of 1")
		}
	})
}

// consoleProcess is `barnabas console` on one data directory.
type consoleProcess struct {
	addr, dir, bootstrap string
	cmd                  *exec.Cmd // nil unless it runs
}

// start starts the given version of the console, after killing any previous process.
func (p *consoleProcess) start(t *testing.T, version tree) {
	p.stop(syscall.SIGKILL)
	cmd := exec.Command(version.binary, "console", "--listen", p.addr, "--data-dir", p.dir, "--name", "test",
		"--bootstrap-server", p.bootstrap, "--history-interval", "1s")
	cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
	lane.Bind(cmd)
	require.NoError(t, cmd.Start())
	p.cmd = cmd
	t.Cleanup(func() { p.stop(syscall.SIGKILL) })
}

func (p *consoleProcess) stop(signal syscall.Signal) {
	if p.cmd == nil {
		return
	}
	_ = p.cmd.Process.Signal(signal)
	_ = p.cmd.Wait()
	p.cmd = nil
}

// await returns a page once it contains a text.
func (p *consoleProcess) await(t *testing.T, path, text string) (page string) {
	t.Helper()
	cluster.Eventually(t, patience, func(t *assert.CollectT) {
		resp, err := httpClient.Get("http://" + p.addr + path)
		require.NoError(t, err)
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		page = string(body)
		assert.Contains(t, page, text)
	})
	return page
}

var formToken = regexp.MustCompile(`name="token" value="([^"]+)"`)

// post submits a form, and returns the query of the page that it leads to.
func (p *consoleProcess) post(t *testing.T, path string, form url.Values) url.Values {
	t.Helper()
	form.Set("token", formToken.FindStringSubmatch(p.await(t, "/moves/new", `name="token"`))[1])
	resp, err := httpClient.PostForm("http://"+p.addr+path, form)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode, "%s", body)
	return resp.Request.URL.Query()
}
