package console

import (
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

func TestPagesShowAShareGroupAndItsDeadLetters(t *testing.T) {
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 1, map[string]string{"group.coordinator.rebalance.protocols": "classic,consumer,share",
		"offsets.topic.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1"})
	for _, call := range []string{
		"topic create jobs dlq.jobs --partitions 1 --config errors.deadletterqueue.group.enable=true", "produce jobs",
		"config set group workers errors.deadletterqueue.topic.name=dlq.jobs share.auto.offset.reset=earliest",
	} {
		cmd := exec.CommandContext(lane.Patience(t), cluster.Binary(t), append(strings.Fields(call), "--bootstrap-server", c.Bootstrap())...)
		cmd.Stdin = strings.NewReader("<poison>\nsecond\nthird\n")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	c.FinishShared(t, "workers", "jobs", 1, kgo.AckReject)
	p := startDirectConsole(t, "--bootstrap-server", c.Bootstrap())
	for path, want := range map[string]string{
		"/":                                `workers`,
		"/groups":                          `2 waiting, 0 in flight, \d retried, 1 dead`,
		"/topic/groups?name=jobs":          `workers</a> <span[^>]*>share`,
		"/group?name=workers":              `(?s)"Waiting">2<.*"Dead">1<.*"Without a letter">0<.*"Expired">0<.*/group/dead-letters\?name=workers`,
		"/group/dead-letters?name=workers": `(?s)jobs-0@0.*rejected by client.*&lt;poison&gt;.*pending.*group redrive workers`,
		"/do/delete-offsets?group=workers": `>jobs</option>`,
		"/api/v1/groups":                   `"dead": ?1`,
	} {
		cluster.Eventually(t, time.Minute, func(c *assert.CollectT) {
			status, body := getFrom(t, "127.0.0.1", p.URL+path)
			require.Equal(c, http.StatusOK, status, body)
			require.Regexp(c, want, body, path)
		})
	}
}
