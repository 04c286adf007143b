package native

import (
	"bufio"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate/zktest"
)

// The partition is idle while its leader stops, so the next fetch goes to a broker that is no longer
// in the metadata.
func TestConsumeFollowsWhenTheLeaderStops(t *testing.T) {
	c := cluster.Start(t, zktest.Embedded(t).Addr(), 2, nil)
	server := c.Brokers[0].Addr
	client := newFranzClient(t, server, "writer")
	cluster.CreateTopicOn(t, client, "orders", [][]int32{{2, 1}})
	c.WaitWhole(t, "orders", 1, 2)

	cmd := exec.CommandContext(lane.Patience(t), cluster.Binary(t), "consume", "orders", "--follow", "-f", `%v\n`, "--bootstrap-server", server)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	stop := func() { _, _ = cmd.Process.Kill(), cmd.Wait() }
	defer stop()
	lines := bufio.NewScanner(stdout)
	passOn := func(value string) {
		cluster.Produce(t, client, &kgo.Record{Topic: "orders", Value: []byte(value)})
		if !lines.Scan() {
			stop()
			t.Fatalf("consume has ended before %q: %s", value, &stderr)
		}
		require.Equal(t, value, lines.Text())
	}

	passOn("before")
	c.Brokers[1].Stop(t)
	passOn("after")
}
