// Package logs checks what brokers log in one scenario: start, topic creation, a rebalance, ISR
// shrink and expansion, a killed broker, an unclean election, a reassignment and shutdown.
package logs

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
)

var (
	update  = flag.Bool("update", false, "rewrite testdata/scenario.txt")
	onKafka = flag.Bool("kafka", false, "also run the scenario on Apache Kafka 3.9.1")
	keep    = flag.String("keep", "", "write the brokers' logs to this directory")
)

func TestMain(m *testing.M) { lane.LongSuite(m) }

// phrases are what scripts and alerts match in Kafka's log.
var phrases = []string{
	"[KafkaServer id=1] started (kafka.server.KafkaServer)", "shut down completed", "Registered broker",
	"Shrinking ISR from", "ISR updated to", "Truncating to offset", "Preparing to rebalance group",
	"Stabilized group", "has failed, removing it from the group", "successfully elected as the controller",
	"Rolled new log segment", "Deleting segment",
}

func runAndCheckPhrases(t *testing.T, name string, program cluster.Program) []string {
	logs := runScenario(t, program)
	if *keep != "" {
		for i, log := range logs {
			require.NoError(t, os.WriteFile(filepath.Join(*keep, fmt.Sprintf("%s-%d.log", name, i+1)), []byte(log+"\n"), 0o600))
		}
	}
	all := strings.Join(logs, "\n")
	for _, phrase := range phrases {
		assert.True(t, strings.Contains(all, phrase), "no line contains %q", phrase)
	}
	return logs
}

func TestApacheKafkaLogsTheSameWellKnownPhrases(t *testing.T) {
	if !lane.Include(t, *onKafka) {
		t.Skip("runs with -kafka")
	}
	runAndCheckPhrases(t, "kafka", cluster.Kafka("3.9.1"))
}
