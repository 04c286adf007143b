package failures

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/integration/cluster"
)

// stalledDisk is a failure in which a write to a broker's replica of a new topic does not return.
func stalledDisk(id int, topic, assignment string, f failure) failure {
	var resume func()
	f.exit = exitUnhealthy
	f.induce = func(w *testCluster) {
		w.create(topic, assignment)
		w.produce(topic, 0, 1, 1)
		b := w.broker(id)
		resume = b.StallFile(w, filepath.Join(b.Dir, topic+"-0", "00000000000000000000.log"), "pwrite64,pwritev")
		w.client(kgo.RecordPartitioner(kgo.ManualPartitioner())).Produce(w.Context(), &kgo.Record{Topic: topic}, nil)
	}
	f.repair = func(*testCluster) { resume() }
	return f
}

func withMetrics(t *testing.T, _ int) map[string]string {
	return map[string]string{"barnabas.metrics.listener": address(t)}
}

// awaitMetrics waits until a broker's scrape satisfies a condition.
func (w *testCluster) awaitMetrics(id int, ok func(scrape string) bool) {
	w.Helper()
	w.awaitHTTPResponse("http://"+w.configs[id]["barnabas.metrics.listener"]+"/metrics", http.StatusOK, ok)
}

func fenceFailures() []failure {
	return []failure{stalledDisk(3, "slow", "3:1:2", failure{
		name: "leader's disk stalled", rule: "disk_stalled", mentions: "take seconds. Broker 3 is fenced",
		extraCheck: func(w *testCluster) {
			dir := w.broker(3).Dir
			// The only bootstrap server is a broker that refuses Metadata requests.
			cluster.Eventually(w.T, waitTimeout, func() string {
				_, output, code := w.exec(cluster.Binary(w), "health", "--bootstrap-server", w.broker(3).Addr)
				if code == exitUnhealthy && contains("broker 3:"+dir, "metadata_outdated: broker 3", "1 topic,")(output) {
					return ""
				}
				return fmt.Sprintf("exit code %d: %s", code, output)
			})
			stdout, output, _ := w.exec(cluster.Binary(w), "topic", "list", "--bootstrap-server", w.broker(3).Addr)
			require.Contains(w, stdout, "slow", output)
			w.awaitMetrics(2, contains(`barnabas_fenced_brokers{cause="stalled_disk"} 1`))
			w.awaitMetrics(3, contains("barnabas_stalled_log_directories 1", "barnabas_metadata_outdated 1"))
			w.awaitConsolePage("/doctor", http.StatusOK, "finding-disk_stalled", dir)
			w.awaitConsolePage("/brokers", http.StatusOK, "disk stalled")
		},
	}), {
		name: "broker frozen and fenced", rule: "broker_silent", mentions: "has failed. Broker 2 is fenced", exit: exitUnhealthy,
		induce: func(w *testCluster) { w.broker(2).Pause(w) },
		extraCheck: func(w *testCluster) {
			w.awaitMetrics(1, contains(`barnabas_fenced_brokers{cause="silent"} 1`, "barnabas_silent_peers 1"))
		},
		repair: func(w *testCluster) { w.broker(2).Resume(w) },
	}}
}

func onlyDiskStalled() failure {
	return stalledDisk(1, "alone", "1", failure{name: "only disk stalled", rule: "disk_stalled", mentions: "no other broker runs failure detection"})
}

// withoutFailureDetection returns configs under which a follower that does not fetch stays in the
// ISR.
func withoutFailureDetection(t *testing.T, id int) map[string]string {
	configs := withMetrics(t, id)
	configs["barnabas.broker.failure.timeout.ms"], configs["replica.lag.time.max.ms"] = "0", "600000"
	return configs
}

func stuckFollower() failure {
	return stalledDisk(2, "stuck", "1:2", failure{
		name: "follower's disk stalled", rule: "writes_stuck", mentions: "from broker 1 to broker 2 has stopped",
		extraCheck: func(w *testCluster) {
			w.awaitMetrics(1, func(scrape string) bool {
				return !matches("barnabas_(fenced_brokers|silent_peers|stalled_log)")(scrape)
			})
		},
	})
}
