package fulldisk

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/tools/diagnose/finding"
	"barnabas/zkstate/zktest"
)

// doctorFindings returns what doctor reports for some rules.
func doctorFindings(t *testing.T, c *cluster.Cluster, rules ...string) []finding.Finding {
	out, _ := exec.Command(cluster.Binary(t), "doctor", "--bootstrap-server", c.Bootstrap(), "-o", "json").Output() // it exits with 5
	var report struct{ Findings []finding.Finding }
	require.NoError(t, json.Unmarshal(out, &report), "%s", out)
	return slices.DeleteFunc(report.Findings, func(f finding.Finding) bool { return !slices.Contains(rules, f.Rule) })
}

// The topic has one segment, and retention is checked once an hour: the remedy must overcome both.
func TestAFillingDiskIsReportedAndThePrintedRemedyFreesIt(t *testing.T) {
	t.Parallel()
	metricsAddr, dir := fmt.Sprint("127.0.0.1:", lane.Port(t)), filepath.Join(smallVolume(t, "ext4"), "logs")
	c := cluster.StartEach(t, zktest.Embedded(t).Addr(), 1, map[string]string{
		"log.retention.check.interval.ms": "3600000", "log.segment.delete.delay.ms": "0", "zookeeper.session.timeout.ms": "30000",
	}, func(int) map[string]string {
		return map[string]string{"log.dirs": dir, "barnabas.metrics.listener": metricsAddr}
	})
	cluster.CreateTopic(t, c, "flood", 1, 1, "segment.bytes=1073741824")
	c.WaitWhole(t, "flood", 1, 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Seeds()...), kgo.DefaultProduceTopic("flood"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	defer client.Close()
	go func() { // 300 KB/s, which fills the disk in 100 s
		for began, sent := time.Now(), 0; t.Context().Err() == nil; time.Sleep(100 * time.Millisecond) {
			for ; sent < int(time.Since(began)/(100*time.Millisecond)); sent++ {
				client.Produce(t.Context(), &kgo.Record{Value: make([]byte, 30_000)}, nil)
			}
		}
	}()

	scrape := func(t require.TestingT) string {
		resp, err := http.Get("http://" + metricsAddr + "/metrics")
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		return string(text)
	}
	series := func(name, more string) string {
		return fmt.Sprintf("\nbarnabas_log_directory_%s{%slogDirectory=%q} ", name, more, dir)
	}
	critical := series("filling", `level="critical",`)

	var metrics string
	var found []finding.Finding
	for deadline := time.Now().Add(patience); len(found) == 0 || found[0].Severity != finding.Critical; time.Sleep(time.Second) {
		require.True(t, time.Now().Before(deadline), "no critical finding")
		if metrics = scrape(t); strings.Contains(metrics, critical+"1\n") {
			found = doctorFindings(t, c, "disk_filling", "disk_full")
		}
	}
	for _, name := range []string{"total_bytes", "usable_bytes", "headroom_bytes", "estimated_full_in_seconds"} {
		assert.Contains(t, metrics, series(name, ""))
	}
	require.Equal(t, "disk_filling", found[0].Rule)
	require.Len(t, found[0].Commands, 1)
	t.Log(found[0].Summary, found[0].Advice, found[0].Commands)

	remedy := exec.Command("sh", "-c", `barnabas() { "$BINARY" "$@"; }; `+found[0].Commands[0])
	remedy.Env = append(os.Environ(), "BINARY="+cluster.Binary(t))
	out, err := remedy.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		text := scrape(t)
		assert.True(t, strings.Contains(text, critical+"0\n") && strings.Contains(text, series("full", "")+"0\n"))
		assert.NoFileExists(t, filepath.Join(dir, "flood-0", "00000000000000000000.log"))
	}, patience, time.Second)
	assert.NotContains(t, c.Brokers[0].LogTail(1<<24), "is full", "the disk was freed in time")
}
