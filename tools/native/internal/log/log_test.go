package log

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sirupsen/logrus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/internal/base/phrase"
	"barnabas/internal/base/topicref"
	"barnabas/internal/host/vfs"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
	"barnabas/tools/native/internal/command"
	"barnabas/tools/native/internal/recordrow"
)

// writeLog makes a log directory with one log, of three batches with two records each, and a clean
// stop.
func writeLog(t *testing.T) (dir, segment string) {
	t.Helper()
	dir = t.TempDir()
	quiet := logrus.New()
	quiet.SetOutput(io.Discard)
	m, err := commitlog.OpenDriven(commitlog.ManagerConfig{Dirs: []string{dir}, FS: vfs.OS, Default: commitlog.DefaultConfig(), Now: time.Now, Log: logrus.NewEntry(quiet)}, time.Now())
	require.NoError(t, err)
	l, err := m.GetOrCreate(topicref.TopicPartition{Topic: "orders", Partition: 4}, topicref.TopicID{}, false)
	require.NoError(t, err)
	for i := range 3 {
		o := record.BuilderOptions{Codec: record.Codec(i)}
		if i == 2 {
			o.Producer = &record.Producer{ID: 9, BaseSequence: 0}
		}
		b := record.NewBuilder(o)
		b.Append(int64(1000*i), nil, []byte{0xff})
		b.Append(int64(1000*i+1), []byte("k"), []byte("text"), record.Header{Key: "h", Value: []byte("1")})
		batch, err := b.Build()
		require.NoError(t, err)
		_, err = l.AppendAsLeader(batch, 7, commitlog.AppendOptions{RequireV2: true})
		require.NoError(t, err)
	}
	require.NoError(t, m.Close())
	return dir, filepath.Join(dir, "orders-4", "00000000000000000000.log")
}

func TestBatchesAndRecordsOfALogArePrinted(t *testing.T) {
	dir, segment := writeLog(t)
	got := program.Offline(t).Run("log dump", segment)
	assert.Zero(t, got.Code)
	lines := strings.Split(got.Stdout, "\n")
	require.Len(t, lines, 5, got.Stdout)
	assert.Equal(t, []string{"SEGMENT", "BASE", "LAST", "POSITION", "BYTES", "CODEC", "EPOCH", "PRODUCER", "SEQUENCE", "STATE"}, strings.Fields(lines[0]))
	first := strings.Fields(lines[1])
	assert.Equal(t, []string{"00000000000000000000", "0", "1", "0"}, first[:4])
	assert.Equal(t, []string{"none", "7", "-", "-", "valid"}, first[5:])
	assert.Equal(t, []string{"snappy", "7", "9", "0", "valid"}, strings.Fields(lines[3])[5:])

	got = program.Offline(t).Run("log dump", filepath.Join(dir, "orders-4"), "--records", "-o", "json-rows", "--from", "3", "--max", "2")
	assert.Zero(t, got.Code)
	assert.Equal(t, `{"topic":"orders","partition":4,"offset":3,"timestamp":1001,"timestamp_type":"create","headers":[{"key":"h","value":"1"}],"key":"k","value":"text"}`+"\n"+
		`{"topic":"orders","partition":4,"offset":4,"timestamp":2000,"timestamp_type":"create","headers":[],"key":null,"value":null,"value_base64":"/w=="}`+"\n", got.Stdout)
	back, err := recordrow.Parse([]byte(strings.Split(got.Stdout, "\n")[1]))
	require.NoError(t, err)
	r, err := back.Record()
	require.NoError(t, err)
	assert.Equal(t, []byte{0xff}, r.Value, "produce takes it")

	got = program.Offline(t).Run("log dump", dir)
	assert.Equal(t, command.WrongUsage, got.Code)
	assert.Contains(t, got.Stderr, "is neither a segment file nor a partition's directory")
	got = program.Offline(t).Run("log dump /no/such")
	assert.Equal(t, command.Failed, got.Code)
}

func TestDumpReadsAQuarantine(t *testing.T) {
	_, segment := writeLog(t)
	dump := func(path string) string {
		got := program.Offline(t).Run("log dump", path, "--records", "-o", "json-rows")
		require.Zero(t, got.Code, got.Stderr)
		return got.Stdout
	}
	want := dump(segment)
	quarantine := filepath.Join(filepath.Dir(segment), commitlog.QuarantineDir)
	kept := filepath.Join(quarantine, "20260102T030405Z-truncated-2", filepath.Base(segment))
	require.NoError(t, os.MkdirAll(filepath.Dir(kept), 0o755))
	require.NoError(t, os.Rename(segment, kept))
	for _, path := range []string{quarantine, filepath.Dir(kept), kept} {
		assert.Equal(t, want, dump(path), path)
	}
}

func TestDamageIsReportedWithItsPosition(t *testing.T) {
	dir, segment := writeLog(t)
	verify := func(args ...string) (command.Exit, verifiedLogs) {
		t.Helper()
		got := program.Offline(t).Run("log verify -o json", append(args, dir)...)
		var d verifiedLogs
		require.NoError(t, json.Unmarshal([]byte(got.Stdout), &d), "%s%s", got.Stdout, got.Stderr)
		require.Len(t, d.Logs, 1)
		return got.Code, d
	}
	code, d := verify()
	assert.Zero(t, code)
	assert.True(t, d.Sound)
	assert.Equal(t, &startupResult{Clean: true, End: 6}, d.Logs[0].Start)
	assert.Equal(t, []any{"orders", int32(4), 1}, []any{d.Logs[0].Topic, d.Logs[0].Partition, d.Logs[0].Segments})
	got := program.Offline(t).Run("log verify", dir)
	assert.Regexp(t, `(?m)^orders-4 +1 +\d+ +0 +6 +0 +load it without recovery$`, got.Stdout)

	data, err := os.ReadFile(segment)
	require.NoError(t, err)
	data[len(data)-1] ^= 1
	require.NoError(t, os.WriteFile(segment, data, 0o644))
	code, d = verify("--no-start")
	assert.Equal(t, command.Unhealthy, code)
	assert.Nil(t, d.Logs[0].Start)
	require.NotEmpty(t, d.Logs[0].Problems)
	assert.Positive(t, *d.Logs[0].Problems[0].Position)
	got = program.Offline(t).Run("log dump", segment)
	assert.Contains(t, got.Stdout, "CRC MISMATCH")

	require.NoError(t, os.Remove(filepath.Join(dir, ".kafka_cleanshutdown")))
	require.NoError(t, os.Remove(filepath.Join(dir, "recovery-point-offset-checkpoint")))
	_, d = verify()
	s := d.Logs[0].Start
	assert.Equal(t, []any{false, true, int64(4)}, []any{s.Clean, s.Recovers, s.End})
	assert.Positive(t, s.Cut)
	assert.Equal(t, "truncate "+phrase.Count(int(s.Cut), "byte")+" of incomplete data", s.startupText())
	after, err := os.ReadFile(segment)
	require.NoError(t, err)
	assert.Equal(t, data, after, "nothing was changed")
}
