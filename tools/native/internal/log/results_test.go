package log

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/storage/record"
	"barnabas/tools/cluster"
	"barnabas/tools/kafka/dumplog"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/commandtest"
	"barnabas/tools/native/internal/output"
)

// shown returns a document's table with single spaces.
func shown(d output.Document) string {
	var out strings.Builder
	d.Show(&out)
	return strings.Join(strings.Fields(out.String()), " ")
}

func encoded(t *testing.T, v any) string {
	text, err := json.Marshal(v)
	require.NoError(t, err)
	return string(text)
}

func TestEachFigureOfABatchHasItsOwnColumnAndField(t *testing.T) {
	b := dumplog.Batch{Position: 100, Size: 70, BaseOffset: 10, LastOffset: 14, Count: 3, Magic: 2, Codec: "lz4", MaxTimestamp: 5000,
		LogAppendTime: true, LeaderEpoch: 6, ProducerID: 7, ProducerEpoch: 8, BaseSequence: 9, Transactional: true, Valid: true}
	line := batchLineOf("d/05.log", b)
	assert.Equal(t, "05 10 14 100 70 lz4 6 7 9 transactional", shown(line))
	assert.JSONEq(t, `{"version":1,"file":"d/05.log","position":100,"size_bytes":70,"base_offset":10,"last_offset":14,"count":3,
		"magic":2,"codec":"lz4","max_timestamp":5000,"timestamp_type":"append","leader_epoch":6,"producer_id":7,"producer_epoch":8,
		"base_sequence":9,"transactional":true,"marker":null,"valid":true}`, encoded(t, line))
	assert.Contains(t, encoded(t, recordRow(topicref.TopicPartition{}, b, record.Record{Timestamp: 1})), `"timestamp":5000,"timestamp_type":"append"`)
	assert.Contains(t, encoded(t, batchLineOf("", dumplog.Batch{MaxTimestamp: -1})), `"max_timestamp":null,"timestamp_type":"none"`)
}

func TestDumpSelectsBatchesAcrossItsPaths(t *testing.T) {
	_, segment := writeLog(t)
	shell := program.Offline(t)
	for flags, want := range map[string]string{"": "024024", "--from 3": "2424", "--from 4": "44", "--max 1": "0", "--max 4": "0240"} {
		var bases string
		for _, row := range shell.Must(0, "log dump "+flags, segment, segment).Rows() {
			bases += strings.Fields(row)[1]
		}
		assert.Equal(t, want, bases, flags)
	}
	assert.Len(t, shell.Must(command.Failed, "log dump", segment, segment+".missing", segment).Rows(), 3)
	assert.Equal(t, 6, strings.Count(shell.Must(0, "log dump --records -o yaml", segment).Stdout, "---\n"))
	stray := filepath.Dir(segment) + ".0123-stray"
	require.NoError(t, os.Rename(filepath.Dir(segment), stray))
	assert.Contains(t, shell.Must(0, "log dump --records -o json", stray).Stdout, `"topic":"orders","partition":4`)
}

func TestVerifyFailsWhicheverLogIsDamaged(t *testing.T) {
	good, _ := writeLog(t)
	bad, segment := writeLog(t)
	info, err := os.Stat(segment)
	require.NoError(t, err)
	require.NoError(t, os.Truncate(segment, info.Size()-1))
	shell := program.Offline(t)
	for _, dirs := range [][]string{{good, bad}, {bad, good}} {
		got := shell.Must(command.Unhealthy, "log verify", dirs...)
		assert.Contains(t, got.Text(), fmt.Sprint("orders-4 1 ", info.Size(), " 0 6 0 load it"))
		assert.Contains(t, got.Stdout, filepath.Base(segment)+" at ")
	}
	assert.Contains(t, shell.Must(0, "log dump", segment).Stderr, "are not a complete batch")
	shell.Must(command.WrongUsage, "log verify", good, t.TempDir())
}

func TestAStartupThatLosesRecordsOrTheLogIsNotSound(t *testing.T) {
	for text, one := range map[string]struct {
		start startupResult
		sound bool
	}{
		"take it offline: broken":                                   {startupResult{OutOfUse: new("broken")}, false},
		"truncate 7 bytes, losing committed records up to offset 9": {startupResult{Cut: 7, Committed: new(int64(9))}, false},
		"recover it without truncation":                             {startupResult{Recovers: true}, true},
	} {
		assert.Equal(t, text, one.start.startupText())
		assert.Equal(t, one.sound, verifiedLog{Start: &one.start}.sound(), text)
	}
	d := &verifiedLogs{InUse: []string{"data"}, Logs: []verifiedLog{
		{Dir: "a-0", Topic: cluster.GroupOffsetsTopic, ConsumerRecords: new(true)}, {Dir: "a-1", Topic: cluster.GroupOffsetsTopic},
		{Dir: "a-2", Topic: cluster.GroupOffsetsTopic, ConsumerRecords: new(false)},
	}}
	assert.Regexp(t, "^data is in use.* a-0 has records of the consumer protocol .* a-1 could not be read completely[^-]*$", shown(d))
	_, segment := writeLog(t)
	assert.Equal(t, new(false), hasConsumerRecords([]string{segment}))
	assert.Nil(t, hasConsumerRecords([]string{segment + ".missing", segment}))
}

func TestAScrubCountsOnlyWhatHappenedWhileItRan(t *testing.T) {
	status := &extension.StorageStatus{Counts: extension.Counts{Found: 20, RemoteFound: 5, Repaired: 16, Rebuilt: 10}, Unrepaired: 4, Suspect: 2,
		Job: &extension.ScrubJob{Replicas: 30, ReplicasDone: 8, Bytes: 900, BytesRead: 700,
			Before: extension.Counts{Found: 1, RemoteFound: 2, Repaired: 3, Rebuilt: 4}},
		Ranges: []extension.DamagedRange{{Topic: "t", Partition: 3, From: 5, To: 10, File: "f", Cause: "crc", Since: 77}}}
	statuses := map[int32]*extension.StorageStatus{2: status}
	d := scrubDocumentOf(statuses, nil)
	assert.Regexp(t, "LEFT 2 8 700 B 22 13 6 4 .* CAUSE 2 t-3 5-9 being repaired f crc ", shown(d))
	assert.Contains(t, encoded(t, d), `"sound":false,"brokers":[{"id":2,"replicas":8,"bytes_read":700,"found":22,"repaired":13,"rebuilt_files":6,"unrepaired":4,`)
	assert.JSONEq(t, `[{"broker":2,"topic":"t","partition":3,"first_offset":5,"last_offset":9,"file":"f","cause":"crc","since":77,"no_good_copy":false}]`,
		encoded(t, d.Damage))
	run := scrubRun{active: []int32{1, 2}, status: statuses}
	assert.Equal(t, scrubTotals{running: 2, replicas: 30, checked: 8, repairing: 3, bytes: 900, decodeBytes: 700, repaired: 16}, run.totals())
}

func TestSkipIsForcedOnlyOnRequest(t *testing.T) {
	c := withRecords(t, 2)
	c.AwaitISRs("orders", "1,2 1,2")
	assert.Equal(t, []string{"2 scrub orders-1 - -: not done"},
		c.Must(0, "log scrub --broker 2 --topic orders --partition 1 --dry-run -o json").Changes())
	refused := c.Fail(refusal, "CLUSTER_AUTHORIZATION_FAILED")
	assert.Contains(t, c.Must(command.Incomplete, "log scrub").Stdout, "Not checked on broker 2")
	refused.Remove()

	c.CreateAssigned("single", "1")
	c.Must(command.NotFound, "log scrub --topic single --broker 2")
	assert.Empty(t, c.Must(0, "log clear-loss --all -o json").Outcomes())

	c.StopBroker(2)
	c.Must(0, "log scrub --broker 1 --dry-run")
	corrupt(t, c, 1, "orders")
	c.Await("orders-0 0-0 ", "log scrub --topic orders --repair-wait 1ms")
	const skip = "log skip --topic orders --partition 0 --offsets 0-0 "
	assert.Contains(t, c.Must(command.Failed, skip+"--yes").Stderr, "broker 2 could not be asked")
	assert.Equal(t, []string{"orders-0 on broker 1 skip offsets 0-0 - -: not done"}, c.Must(0, skip+"--force --dry-run -o json").Changes())
}

func TestAScrubIsRequestedAtTheGivenRate(t *testing.T) {
	c := withRecords(t, 1)
	var request extension.Scrub
	spec := command.Spec{Name: "request", Run: func(call *command.Call) (output.Document, error) {
		r, err := newScrubRun(call)
		if err == nil {
			request = r.request
		}
		return nil, err
	}}
	for _, flag := range logScrub().Flags {
		if slices.Contains(flag.Names(), "rate") {
			spec.Flags = append(spec.Flags, flag)
		}
	}
	commandtest.Of(spec.Build).At(t, c.Bootstrap).Must(0, "request --throttle 3MB/s")
	assert.EqualValues(t, 3_000_000, request.Rate)
}

func TestMarkersAreBatchesButNotRecords(t *testing.T) {
	c := withRecords(t, 1)
	c.CreateTopic("sales", 1)
	writer := c.Connect(kgo.TransactionalID("till"), kgo.TransactionTimeout(10*time.Minute))
	dir := filepath.Join(c.Servers().Dir(), "broker-1", "sales-0")
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		require.NoError(t, writer.BeginTransaction())
		require.NoError(t, writer.ProduceSync(c.Context(), &kgo.Record{Topic: "sales"}).FirstErr())
		require.NoError(t, writer.EndTransaction(c.Context(), end))
	}
	c.Await("transactional .* commit .* transactional .* abort$", "log dump", dir)
	assert.Equal(t, 2, strings.Count(c.Must(0, "log dump --records -o json", dir).Stdout, "\n"))
	assert.Contains(t, c.Run("log verify --no-start", dir).Stdout, "is in use")
}
