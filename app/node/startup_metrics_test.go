package node

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/broker"
	"barnabas/broker/partition/logends"
	"barnabas/config"
	"barnabas/integration/lane"
	"barnabas/internal/host/vfs"
)

// pausingFS calls pause when the broker opens a segment.
type pausingFS struct {
	vfs.FS
	pause func()
}

func (h pausingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if strings.HasSuffix(name, ".log") {
		h.pause()
	}
	return h.FS.OpenFile(name, flag, perm)
}

func TestProbesAndMetricsAreServedDuringLogRecovery(t *testing.T) {
	r := newRestorable(t)
	require.NoError(t, r.client().ProduceSync(lane.Patience(t), &kgo.Record{Topic: "orders"}).FirstErr())
	require.NoError(t, r.stop())
	require.NoError(t, os.Remove(filepath.Join(r.dir, ".kafka_cleanshutdown")))

	address := fmt.Sprintf("127.0.0.1:%d", lane.Port(t))
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	get := func(path string) string {
		response, err := client.Get("http://" + address + path)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return fmt.Sprintf("%d %s", response.StatusCode, body)
	}
	var health, readiness, scrape string
	pause := sync.OnceFunc(func() {
		health = get("/healthz")
		readiness = get("/readyz")
		scrape = get("/metrics")
	})
	v, err := config.New(map[string]string{"broker.id": "1", "listeners": "PLAINTEXT://" + r.addr, "log.dirs": r.dir,
		"zookeeper.connect": r.zk.Addr(), "controlled.shutdown.enable": "false", "barnabas.metrics.listener": address})
	require.NoError(t, err)
	r.node, err = Start(v, Options{Log: r.log, Broker: broker.Options{
		WrapFiles: func(files vfs.FS) vfs.FS { return pausingFS{files, pause} },
		LogEnds:   &logends.Heap{},
	}})
	require.NoError(t, err)

	assert.Equal(t, "200 ok\n", health)
	assert.Equal(t, "503 the broker is loading its logs; logs left to recover: 1\n", readiness)
	assert.Contains(t, scrape, "\nkafka_server_kafkaserver_brokerstate 2\n")
	assert.Contains(t, scrape, fmt.Sprintf("\nkafka_log_logmanager_remaininglogstorecover{dir=%q} 1\n", r.dir))
	assert.Contains(t, scrape, fmt.Sprintf("\nkafka_log_logmanager_remainingsegmentstorecover{dir=%q,threadNum=\"0\"} 1\n", r.dir))

	r.eventually(func() bool { return get("/readyz") == "200 ok\n" })
	scrape = get("/metrics")
	assert.Contains(t, scrape, "\nkafka_server_kafkaserver_brokerstate 3\n")
	assert.NotContains(t, scrape, "torecover")
}
