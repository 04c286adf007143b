package clients

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"barnabas/tools/kafka/tooltest"
)

func TestAFailedSendIsAnError(t *testing.T) {
	args := strings.Fields("--bootstrap-server 127.0.0.1:1 --topic t --max-block-ms 1000")
	run := func() tooltest.Result {
		return tooltest.Run(func(args []string, out, errs *bytes.Buffer) int {
			return ConsoleProducer(args, strings.NewReader("a\n"), out, errs)
		}, args...)
	}
	got := run()
	assert.Equal(t, 1, got.Code)
	assert.Contains(t, got.Stderr, "ERROR Error when sending message to topic t with key: null, value: 1 bytes with error: ")
	t.Setenv("BARNABAS_STRICT", "0")
	assert.Zero(t, run().Code, "as in Kafka")
}

// producingTo returns arguments for a broker that counts records and responds with a code.
func producingTo(t *testing.T, code int16, records *atomic.Int32) []string {
	return strings.Fields("--topic t --request-required-acks 1 --bootstrap-server " + tooltest.FakeBroker(t, func(req kmsg.Request) kmsg.Response {
		var batch kmsg.RecordBatch
		assert.NoError(t, batch.ReadFrom(req.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records))
		records.Add(batch.NumRecords)
		return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "t", Partitions: []kmsg.ProduceResponseTopicPartition{{ErrorCode: code}}}}}
	}))
}

func TestSyncStopsAtTheFirstLineThatFails(t *testing.T) {
	var records atomic.Int32
	var errs bytes.Buffer
	assert.Equal(t, 1, ConsoleProducer(append(producingTo(t, kerr.InvalidRecord.Code, &records), "--sync"), strings.NewReader("a\nb\n"), io.Discard, &errs))
	assert.Contains(t, errs.String(), "java.util.concurrent.ExecutionException: ")
	assert.EqualValues(t, 1, records.Load())
}

func TestALastLineNeedsNoEnd(t *testing.T) {
	var records atomic.Int32
	assert.Zero(t, ConsoleProducer(producingTo(t, 0, &records), strings.NewReader("a\n\nb"), io.Discard, io.Discard))
	assert.EqualValues(t, 3, records.Load())
}

// signalling is an input that signals the process when it is read, and again on each receive from
// again. It ends with the test.
type signalling struct {
	t     *testing.T
	again <-chan time.Time
}

func (s signalling) Read([]byte) (int, error) {
	for {
		assert.NoError(s.t, syscall.Kill(os.Getpid(), syscall.SIGTERM))
		select {
		case <-s.again:
		case <-s.t.Context().Done():
			return 0, io.EOF
		}
	}
}

func TestASignalSendsTheWholeLinesThatLinger(t *testing.T) {
	var records atomic.Int32
	in := io.MultiReader(strings.NewReader("a\nb\nhal"), signalling{t: t})
	assert.Equal(t, 143, ConsoleProducer(append(producingTo(t, 0, &records), "--timeout", "60000"), in, io.Discard, io.Discard))
	assert.EqualValues(t, 2, records.Load())
}

func TestAnotherSignalDoesNotWaitForBrokers(t *testing.T) {
	const child = "BARNABAS_TEST_CHILD"
	if os.Getenv(child) != "" {
		silent := tooltest.FakeBroker(t, func(kmsg.Request) kmsg.Response { select {} })
		in := io.MultiReader(strings.NewReader("a\n"), signalling{t, time.Tick(10 * time.Millisecond)})
		os.Exit(ConsoleProducer([]string{"--topic", "t", "--bootstrap-server", silent}, in, io.Discard, io.Discard))
	}
	t.Setenv(child, "1")
	require.EqualError(t, exec.Command(os.Args[0], "-test.run="+t.Name(), "-test.timeout=10s").Run(), "signal: terminated")
}

func TestTheVerifiableProducerEndsWithoutAReader(t *testing.T) {
	reader, writer, err := os.Pipe()
	require.NoError(t, err)
	defer writer.Close()
	require.NoError(t, reader.Close())
	var records atomic.Int32
	server := producingTo(t, 0, &records)[5]
	assert.Zero(t, VerifiableProducer([]string{"--topic", "t", "--throughput", "10", "--bootstrap-server", server}, nil, writer, io.Discard))
}

// writes counts calls, also those without bytes.
type writes int

func (w *writes) Write(p []byte) (int, error) {
	*w++
	return len(p), nil
}

func TestThereIsNoPromptWithoutATerminal(t *testing.T) {
	var records atomic.Int32
	var stdout writes
	assert.Zero(t, ConsoleProducer(producingTo(t, 0, &records), strings.NewReader("a\nb\n"), &stdout, io.Discard))
	assert.Zero(t, stdout)
}
