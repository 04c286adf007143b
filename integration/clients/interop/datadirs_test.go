package interop

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"barnabas/integration/cluster"
	"barnabas/integration/lane"
	"barnabas/zkstate"
	"barnabas/zkstate/zktest"
)

// Barnabas takes over a log directory and the znodes that Apache Kafka left after a clean stop or a
// kill. It serves every record in Kafka's dump to clients of each format, and leaves the segments
// unchanged. The original Kafka version and the newest one then serve the same records from what
// Barnabas left.
func TestBarnabasTakesOverADirectoryOfKafkaAndGivesItBack(t *testing.T) {
	t.Parallel()
	for _, version := range lane.Sample(t, []string{"2.8.2", "3.9.1"}, 1) {
		for _, how := range []string{"clean", "crashed"} {
			t.Run(version+" "+how, func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				archives := map[string]string{"clean": "../../../internal/storage/record/testdata", "crashed": "testdata/datadirs"}
				unpack(t, filepath.Join(archives[how], version+"-"+how+".tar.gz"), dir)
				unpack(t, "../../../tools/kafka/dumplog/testdata/"+version+"-dump.tar.gz", dir)
				want := dumpedRecords(t, filepath.Join(dir, "dump"))
				require.Len(t, want, map[string]int{"2.8.2": 15, "3.9.1": 7}[version], "only the older one writes formats 0 and 1")

				zk := zktest.Embedded(t)
				loadZnodes(t, zk.Addr(), "testdata/datadirs/"+version+"-znodes.txt")
				logs := filepath.Join(dir, how)
				c := cluster.Start(t, zk.Addr(), 1, map[string]string{"log.dirs": logs, "log.retention.ms": "-1", "log.cleaner.enable": "false", "inter.broker.protocol.version": version[:3]})
				b := c.Brokers[0]
				for topic, records := range want {
					requireRecords(t, b.Addr, topic, records)
					if !strings.HasSuffix(topic, "zstd") { // old clients cannot fetch zstd
						requireRecordsAsOldClients(t, b.Addr, topic, records)
					}
				}
				b.Stop(t)
				for topic := range want {
					requireSameDump(t, version, logs, filepath.Join(dir, "dump"), topic)
				}

				for _, successor := range slices.Compact([]string{version, "3.9.1"}) {
					lane.KafkaJars(t, successor)
					b.Become(cluster.Kafka(successor))
					b.Start(t)
					b.WaitReady(t)
					for topic, records := range want {
						requireRecords(t, b.Addr, topic, records)
					}
					b.Stop(t)
				}
			})
		}
	}
}

func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	require.NoError(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	require.NoError(t, err)
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		require.NoError(t, err)
		name := filepath.Join(dir, filepath.Clean("/"+h.Name))
		if h.Typeflag != tar.TypeReg {
			require.NoError(t, os.MkdirAll(name, 0o755))
			continue
		}
		require.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
		data, err := io.ReadAll(r)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(name, data, 0o644))
	}
}

// loadZnodes creates the znodes recorded in a file. Each line has a path, kind, version and data,
// separated by tabs.
func loadZnodes(t *testing.T, zookeeper, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	zk := connect(t, zookeeper)
	defer zk.Close()
	for line := range strings.Lines(string(text)) {
		fields := strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", 4)
		require.Len(t, fields, 4, "%q", line)
		if fields[1] != "persistent" || fields[0] == "/" {
			continue
		}
		var data []byte
		if fields[3] != "null" {
			data = []byte(fields[3])
		}
		_, err := zk.One(lane.Patience(t), zkstate.Create(fields[0], data))
		if !errors.Is(err, zkstate.ErrNodeExists) {
			require.NoError(t, err, fields[0])
		}
	}
}

// dumpedRecord is one record in the output of the dump tool.
type dumpedRecord struct {
	offset, timestamp string
	keySize, size     string
	headers, key      string
	value             string
}

// dumpedFields are the fields that a record's line has in every version, wherever they stand in it.
var dumpedFields = []*regexp.Regexp{
	regexp.MustCompile(`^\| offset: (\d+)`), regexp.MustCompile(` (?:CreateTime|NoTimestampType): (-?\d+)`), regexp.MustCompile(` key[sS]ize: (-?\d+)`), regexp.MustCompile(` value[sS]ize: (-?\d+)`),
	regexp.MustCompile(` headerKeys: \[([^\]]*)\]`), regexp.MustCompile(` key: (\S*)`), regexp.MustCompile(` payload: (.*)$`),
}

func parseDumped(line string) (d dumpedRecord) {
	for i, field := range []*string{&d.offset, &d.timestamp, &d.keySize, &d.size, &d.headers, &d.key, &d.value} {
		if m := dumpedFields[i].FindStringSubmatch(line); m != nil {
			*field = m[1]
		}
	}
	return d
}

// dumpedRecords parses Kafka's dumps of every segment of the non-internal topics, skipping
// transaction markers.
func dumpedRecords(t *testing.T, dir string) map[string][]dumpedRecord {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*-0-*.txt"))
	require.NoError(t, err)
	all := map[string][]dumpedRecord{}
	for _, file := range files { // Glob sorts the files by name, and so by base offset
		topic, _, _ := strings.Cut(filepath.Base(file), "-0-0")
		if strings.HasPrefix(topic, "__") {
			continue
		}
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		for line := range strings.Lines(string(text)) {
			if !strings.HasPrefix(line, "| offset") || strings.Contains(line, "endTxnMarker") {
				continue
			}
			all[topic] = append(all[topic], parseDumped(strings.TrimSuffix(line, "\n")))
		}
	}
	return all
}

// requireRecords reads a topic from its start and compares it, record by record.
func requireRecords(t *testing.T, addr, topic string, want []dumpedRecord, more ...kgo.Opt) {
	t.Helper()
	cl, err := kgo.NewClient(append(more, kgo.WithDecompressor(withOldLZ4{kgo.DefaultDecompressor()}), kgo.SeedBrokers(addr), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))...)
	require.NoError(t, err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	size := func(b []byte) string {
		if b == nil {
			return "-1"
		}
		return fmt.Sprint(len(b))
	}
	for n := 0; n < len(want); {
		fetches := cl.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "%s after %d records", topic, n)
		for it := fetches.RecordIter(); !it.Done(); n++ {
			r := it.Next()
			var headers []string
			for _, h := range r.Headers {
				headers = append(headers, h.Key)
			}
			require.Less(t, n, len(want), "%s has more than it should", topic)
			got := dumpedRecord{fmt.Sprint(r.Offset), fmt.Sprint(max(r.Timestamp.UnixMilli(), -1)), size(r.Key), size(r.Value), strings.Join(headers, ","), string(r.Key), string(r.Value)}
			require.Equal(t, want[n], got, "record %d of %s", n, topic)
		}
	}
}

// requireRecordsAsOldClients is like requireRecords, but reads with the request versions of old
// clients: Kafka 0.10, whose format has no headers, and 0.9, whose format has no timestamps either.
func requireRecordsAsOldClients(t *testing.T, addr, topic string, want []dumpedRecord) {
	t.Helper()
	want = slices.Clone(want)
	for i := range want {
		want[i].headers = ""
	}
	requireRecords(t, addr, topic, want, kgo.MaxVersions(kversion.V0_10_2()))
	for i := range want {
		want[i].timestamp = "-1"
	}
	requireRecords(t, addr, topic, want, kgo.MaxVersions(kversion.V0_9_0()))
}

// withOldLZ4 lets the client decompress LZ4 frames of message format 0, in which Kafka computed the
// header checksum wrongly (KIP-57).
type withOldLZ4 struct{ kgo.Decompressor }

func (d withOldLZ4) Decompress(src []byte, codec kgo.CompressionCodecType) ([]byte, error) {
	const header, old, right = "\x04\x22\x4d\x18\x60\x40", "\x1a", "\x82"
	if blocks, found := bytes.CutPrefix(src, []byte(header+old)); found {
		src = append([]byte(header+right), blocks...)
	}
	return d.Decompressor.Decompress(src, codec)
}

// requireSameDump checks that Barnabas's dump of the current files has the lines of Kafka's dump.
func requireSameDump(t *testing.T, version, logs, dumps, topic string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dumps, topic+"-0-0*.txt"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		want, err := os.ReadFile(file)
		require.NoError(t, err)
		segment := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(file), topic+"-0-"), ".txt") + ".log"
		cmd := exec.Command(cluster.Binary(t), "kafka-dump-log", "--files", filepath.Join(logs, topic+"-0", segment), "--print-data-log")
		cmd.Env = append(os.Environ(), "BARNABAS_COMPAT="+version)
		got, err := cmd.Output()
		require.NoError(t, err)
		lines := func(text []byte) []string { // drops the first line, which names the file
			_, rest, _ := strings.Cut(string(text), "\n")
			return strings.Split(rest, "\n")
		}
		assert.Equal(t, lines(want), lines(got), "%s of %s", segment, topic)
	}
}
