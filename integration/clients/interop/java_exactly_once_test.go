package interop

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

const (
	javaRuns       = 3 // runs of the copier; $BARNABAS_JAVA_RUNS overrides it
	javaRecords    = 1000
	javaThroughput = 500
)

// Kafka's verification tools run while their coordinators and the output's leader are killed in
// turn. VerifiableProducer's records are stored once and in order, and a group of
// VerifiableConsumers reads all of them. TransactionalMessageCopier makes an exact copy, although
// it runs repeatedly and aborts transactions at random.
func TestJavasProgramsKeepExactlyOnceWhileBrokersAreKilled(t *testing.T) {
	lane.Java(t)
	lane.KafkaJars(t, "3.9.1")
	runs := javaRuns
	if asked, err := strconv.Atoi(os.Getenv("BARNABAS_JAVA_RUNS")); err == nil {
		runs = asked
	}
	n := runs * javaRecords
	c := startTransactionalCluster(t)
	done, killed := make(chan struct{}), make(chan int, 1)
	go func() {
		defer close(killed) // unblocks the receiver even if killInTurn fails the test
		killed <- killInTurn(t, c, "java-copier", "java-copier", done)
	}()

	s := &groupFixture{t: t, bootstrap: c.Bootstrap(), topic: "input", group: "verified", partitions: 1, seen: &consumedOffsets{at: map[int32]map[int64]int{}}}
	stops := []func(){javaVerifiableMember("3.9.1")(t, s), javaVerifiableMember("3.9.1")(t, s)}
	config := filepath.Join(t.TempDir(), "producer.properties")
	// VerifiableProducer does not retry by default.
	require.NoError(t, os.WriteFile(config, []byte("enable.idempotence=true\nretries=2147483647\n"), 0o600))
	acked := javaTool(t, "3.9.1", "", "org.apache.kafka.tools.VerifiableProducer", "--bootstrap-server", c.Bootstrap(), "--topic", "input", "--max-messages", fmt.Sprint(n),
		"--throughput", fmt.Sprint(javaThroughput), "--acks", "-1", "--producer.config", config)
	for range runs {
		javaTool(t, "3.9.1", "", "org.apache.kafka.tools.TransactionalMessageCopier", "--broker-list", c.Bootstrap(), "--input-topic", "input", "--input-partition", "0",
			"--output-topic", "output", "--max-messages", fmt.Sprint(javaRecords), "--consumer-group", "java-copier", "--transaction-size", "50", "--transaction-timeout", "20000",
			"--transactional-id", "java-copier", "--enable-random-aborts", "--use-group-metadata")
	}
	cluster.Eventually(s.t, patience, func() string {
		if missing := s.seen.missing(1, int64(n)); missing > 0 {
			return fmt.Sprintf("%d records are not seen", missing)
		}
		return ""
	})
	close(done)
	kills := <-killed
	for _, stop := range stops {
		stop()
	}
	input := readCommitted(t, c, "input", n)
	requireEachOnceInOrder(t, input, n)
	requireAcked(t, acked, input)
	requireEachOnceInOrder(t, readCommitted(t, c, "output", n), n)
	t.Logf("%d records, %d brokers killed", n, kills)
	require.Greater(t, kills, runs)
}

// requireAcked checks that each value that VerifiableProducer reports is at its acknowledged
// offset.
func requireAcked(t *testing.T, lines *os.File, values []string) {
	t.Helper()
	text, err := os.ReadFile(lines.Name())
	require.NoError(t, err)
	acked := 0
	for line := range strings.Lines(string(text)) {
		var said struct {
			Name   string `json:"name"`
			Value  string `json:"value"`
			Offset int    `json:"offset"`
		}
		if json.Unmarshal([]byte(line), &said) == nil && said.Name == "producer_send_success" {
			acked++
			require.Equal(t, said.Value, values[said.Offset], "at offset %d", said.Offset)
		}
	}
	require.Equal(t, len(values), acked)
}
