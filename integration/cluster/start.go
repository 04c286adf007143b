package cluster

import (
	"bytes"
	"io"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// startedLine matches the line with which a broker reports its start.
var startedLine = regexp.MustCompile(`\[KafkaServer id=\d+\] started` +
	`|\[Kafka Server \d+\], started` + // Kafka 0.10
	`|Kafka Server started` + // Kafka in KRaft mode
	`|registered in cluster \S+ as broker`) // the oldest build of Barnabas in the compatibility suite

// Start starts the process, and waits until the broker logs that it has started. The broker has then
// registered, so Stop is a controlled shutdown. Start also returns if the process ends instead;
// ExitCode then has the result, and WaitReady fails.
func (b *Broker) Start(t testing.TB) {
	t.Helper()
	StartAll(t, b)
}

// StartAll is like Start, for brokers that start at the same time.
func StartAll(t testing.TB, brokers ...*Broker) {
	t.Helper()
	for _, b := range brokers {
		b.Launch(t)
	}
	for _, b := range brokers {
		b.awaitStart(t)
	}
}

// withoutLogger is all that a broker of Kafka 4 prints, since its jars have no binding for SLF4J.
const withoutLogger = "Defaulting to no-operation (NOP) logger"

func (b *Broker) awaitStart(t testing.TB) {
	t.Helper()
	log, err := os.Open(b.logFile)
	require.NoError(t, err)
	defer log.Close()
	_, err = log.Seek(b.logStart, io.SeekStart)
	require.NoError(t, err)

	timeout := time.After(startTimeout)
	var output []byte
	for !startedLine.Match(output) {
		select {
		case <-b.gone:
			return
		case <-timeout:
			t.Fatalf("broker %d has not started after %s:\n%s", b.ID, startTimeout, b.LogTail(4000))
		case <-time.After(20 * time.Millisecond):
		}
		more, err := io.ReadAll(log)
		require.NoError(t, err)
		// Only the end of the earlier output can be the beginning of the line.
		output = append(output[max(0, len(output)-200):], more...)
		if bytes.Contains(output, []byte(withoutLogger)) {
			b.awaitBrokersInMetadata(t, b.ID)
			return
		}
	}
}
