package soak

import (
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/integration/cluster"
	"barnabas/internal/storage/record"
	"barnabas/zkstate/zktest"
)

// A stack doubles when a request overruns it, and the garbage collector counts stacks towards its
// heap goal. One frame too many on the produce path therefore costs 16 KiB per connection.
func TestProduceFitsAnEightKiBStack(t *testing.T) {
	const connections = 500
	metrics := net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.Port(t)))
	withoutGC := func(t testing.TB, properties string) *exec.Cmd {
		cmd := cluster.Barnabas(t, properties)
		cmd.Env = append(cmd.Environ(), "GOGC=off") // a collection shrinks stacks
		return cmd
	}
	c := cluster.StartProgram(t, withoutGC, zktest.Embedded(t).Addr(), 1, nil, func(int) map[string]string {
		return map[string]string{"barnabas.metrics.listener": metrics}
	})
	out, err := exec.Command(cluster.Binary(t), "kafka-topics", "--bootstrap-server", c.Bootstrap(),
		"--create", "--topic", "t").CombinedOutput()
	require.NoError(t, err, "%s", out)
	c.WaitWhole(t, "t", 1, 1)

	before := stackBytes(t, metrics)
	for range connections {
		conn, err := net.Dial("tcp", c.Bootstrap())
		require.NoError(t, err)
		defer conn.Close()
		produceOneRecord(t, conn, "t")
	}
	each := (stackBytes(t, metrics) - before) / connections
	t.Logf("%.0f bytes of stack per connection", each)
	require.Less(t, each, float64(10<<10))
}

func stackBytes(t *testing.T, address string) float64 {
	resp, err := http.Get("http://" + address + "/metrics")
	require.NoError(t, err)
	defer resp.Body.Close()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(resp.Body)
	require.NoError(t, err)
	require.Contains(t, families, "go_memstats_stack_inuse_bytes")
	return families["go_memstats_stack_inuse_bytes"].Metric[0].Gauge.GetValue()
}

func produceOneRecord(t *testing.T, conn net.Conn, topic string) {
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(time.Now().UnixMilli(), nil, make([]byte, 100))
	batch, err := builder.Build()
	require.NoError(t, err)
	req := &kmsg.ProduceRequest{Version: 8, Acks: -1, TimeoutMillis: int32(waitTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
	require.NoError(t, conn.SetDeadline(time.Now().Add(waitTimeout)))
	_, err = conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1))
	require.NoError(t, err)

	var header struct{ Size, CorrelationID int32 }
	require.NoError(t, binary.Read(conn, binary.BigEndian, &header))
	body := make([]byte, header.Size-4)
	_, err = io.ReadFull(conn, body)
	require.NoError(t, err)
	resp := kmsg.ProduceResponse{Version: req.Version}
	require.NoError(t, resp.ReadFrom(body))
	require.Zero(t, resp.Topics[0].Partitions[0].ErrorCode)
}
