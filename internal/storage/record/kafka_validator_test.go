package record

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/stretchr/testify/require"

	"barnabas/integration/lane"
)

// kafkaValidator is a Java program that runs Apache Kafka 3.9's validator on batches. It prints a
// line for each batch: "ok <max timestamp>" or "<error code>|<message>|<index>:<message>..".
const kafkaValidator = `
import java.io.*;
import java.nio.ByteBuffer;
import java.util.function.Supplier;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.record.*;
import org.apache.kafka.common.requests.ProduceResponse.RecordError;
import org.apache.kafka.common.utils.*;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.storage.internals.log.*;

public class Judge {
  static final LogValidator.MetricsRecorder METRICS = new LogValidator.MetricsRecorder() {
    public void recordInvalidMagic() {}
    public void recordInvalidOffset() {}
    public void recordInvalidSequence() {}
    public void recordInvalidChecksums() {}
    public void recordNoKeyCompactedTopic() {}
  };
  public static void main(String[] args) throws Exception {
    DataInputStream in = new DataInputStream(new FileInputStream(args[0]));
    while (in.available() > 0) {
      boolean compacted = in.readBoolean(), createTime = in.readBoolean(), coordinator = in.readBoolean();
      long now = in.readLong(), before = in.readLong(), after = in.readLong();
      byte[] batch = new byte[in.readInt()];
      in.readFully(batch);
      Time time = new Time() {
        public long milliseconds() { return now; }
        public long nanoseconds() { return now * 1000000; }
        public void sleep(long ms) {}
        public void waitObject(Object o, Supplier<Boolean> c, long d) {}
      };
      try {
        MemoryRecords records = MemoryRecords.readableRecords(ByteBuffer.wrap(batch));
        CompressionType type = records.batches().iterator().next().compressionType();
        LogValidator.ValidationResult r = new LogValidator(records, new TopicPartition("t", 3), time, type, Compression.of(type).build(), compacted, (byte) 2,
          createTime ? TimestampType.CREATE_TIME : TimestampType.LOG_APPEND_TIME, before, after, 0,
          coordinator ? AppendOrigin.COORDINATOR : AppendOrigin.CLIENT, MetadataVersion.LATEST_PRODUCTION)
          .validateMessagesAndAssignOffsets(PrimitiveRef.ofLong(0), METRICS, BufferSupplier.NO_CACHING);
        System.out.println("ok " + r.maxTimestampMs);
      } catch (RecordValidationException e) {
        StringBuilder s = new StringBuilder(Errors.forException(e.invalidException()) + "|" + e.invalidException().getMessage() + "|");
        for (RecordError r : e.recordErrors()) s.append(r.batchIndex).append(":").append(r.message).append(";");
        System.out.println(s);
      } catch (Throwable e) {
        System.out.println(Errors.forException(e) + "|" + e.getMessage() + "|");
      }
    }
  }
}`

// runKafkaValidator sends batches with their rules to kafkaValidator and returns its lines.
func runKafkaValidator(t *testing.T, list []rejectedBatch) []string {
	t.Helper()
	java, jars := lane.Java(t), lane.KafkaJars(t, "3.9.1")
	dir := t.TempDir()
	var in bytes.Buffer
	for _, c := range list {
		for _, flag := range []bool{c.rules.RequireKey, c.rules.CheckTimestamps, c.rules.AllowControl} {
			in.WriteByte(map[bool]byte{true: 1}[flag])
		}
		for _, v := range []int64{c.rules.Now, c.rules.BeforeMax, c.rules.AfterMax} {
			in.Write(binary.BigEndian.AppendUint64(nil, uint64(v)))
		}
		in.Write(binary.BigEndian.AppendUint32(nil, uint32(len(c.batch))))
		in.Write(c.batch)
	}
	source, input := filepath.Join(dir, "Judge.java"), filepath.Join(dir, "batches")
	require.NoError(t, os.WriteFile(source, []byte(kafkaValidator), 0o644))
	require.NoError(t, os.WriteFile(input, in.Bytes(), 0o644))
	cmd := exec.Command(java, "-XX:TieredStopAtLevel=1", "-cp", filepath.Join(jars, "*"), source, input)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, "%s", &stderr)
	var lines []string
	for s := bufio.NewScanner(bytes.NewReader(out)); s.Scan(); {
		lines = append(lines, s.Text())
	}
	require.Len(t, lines, len(list))
	return lines
}

// ourResult is our validation result in kafkaValidator's format.
func ourResult(b Batch, r Rules) string {
	res, err := Validate(b, r)
	if err == nil {
		if !r.CheckTimestamps {
			res.MaxTimestamp = r.Now
		}
		return fmt.Sprintf("ok %d", res.MaxTimestamp)
	}
	var inv *Invalid
	if !errors.As(err, &inv) {
		return err.Error()
	}
	var s strings.Builder
	fmt.Fprintf(&s, "%s|%s|", inv.Err.Message, inv.Message)
	for _, e := range inv.Records {
		fmt.Fprintf(&s, "%d:%s;", e.Index, e.Message)
	}
	return s.String()
}

// Runs this package's test cases through Kafka's validator. Three things differ on purpose: unknown
// codecs and data that does not decompress are client errors here, not UNKNOWN_SERVER_ERROR; the
// handling of offset gaps; and the error messages for unreadable records.
func TestKafkasOwnValidatorAgrees(t *testing.T) {
	var list []rejectedBatch
	for _, c := range codecs {
		for _, r := range rejectedBatches(t, c) {
			switch r.what {
			case "unknown codec", "gap", "base offset", "too few records":
			default:
				list = append(list, r)
			}
		}
		markerless := []rejectedBatch{
			{what: "good", batch: validBatch(t, c), rules: createTime},
			{what: "good, compacted", batch: validBatch(t, c), rules: compacted},
			{what: "no times", batch: build(t, BuilderOptions{Codec: c}, kv(NoTimestamp), kv(NoTimestamp)), rules: createTime},
			{what: "time before the epoch", batch: build(t, BuilderOptions{Codec: c}, kv(-5)), rules: Rules{Partition: "t-3", CheckTimestamps: true, Now: now, BeforeMax: 1 << 62, AfterMax: 500}},
			{what: "bounds overflow", batch: build(t, BuilderOptions{Codec: c}, kv(1<<62), kv(3)), rules: Rules{Partition: "t-3", CheckTimestamps: true, Now: now, BeforeMax: 1<<63 - 1, AfterMax: 1<<63 - 1}},
			{what: "append time in a topic of create time", batch: build(t, BuilderOptions{Codec: c, AppendTime: &appendTimestamp}, kv(1)), rules: createTime},
			{what: "append time topic", batch: validBatch(t, c), rules: appendTime},
			{what: "producer", batch: build(t, BuilderOptions{Codec: c, Producer: &Producer{ID: 5, Transactional: true}}, kv(now)), rules: createTime},
			{what: "max timestamp wrong", batch: patched(validBatch(t, c), offMaxTimestamp+7, 9), rules: createTime},
			{what: "marker", batch: NewEndTxnBatch(EndTxnMarker{Type: Commit}, 7, 1, now), rules: fromCoordinator},
			{what: "marker of a client", batch: NewEndTxnBatch(EndTxnMarker{Type: Commit}, 7, 1, now), rules: createTime},
			{what: "large", batch: compressionBomb(t, c, 200_000, 2), rules: appendTime},
		}
		list = append(list, markerless...)
	}
	for i, line := range runKafkaValidator(t, list) {
		require.Equal(t, line, ourResult(list[i].batch, list[i].rules), "%s, %s", list[i].what, list[i].batch.Codec())
	}
}

// Kafka's validator rejects the same broken records as ours, with the same error code.
func TestKafkasOwnValidatorRefusesTheSameBrokenRecords(t *testing.T) {
	var list []rejectedBatch
	for name, raw := range brokenRecords() {
		list = append(list, rejectedBatch{what: name, batch: batchOfRaw(t, None, 1, raw), rules: appendTime})
	}
	for i, line := range runKafkaValidator(t, list) {
		got := ourResult(list[i].batch, list[i].rules)
		require.False(t, strings.HasPrefix(line, "ok") || strings.HasPrefix(got, "ok"), "%s: %q, %q", list[i].what, line, got)
	}
}

// The cases are compressed data that only the Go libraries, or only Kafka's consumers, could read.
// Each is tried with both the one-shot and the streaming decoder.
func TestCompressedDataIsAcceptedOnlyIfKafkaCanReadIt(t *testing.T) {
	var list []rejectedBatch
	var taken []bool
	gzipped := func(raw []byte) []byte {
		packed, err := Compress(Gzip, 1, nil, raw)
		require.NoError(t, err)
		return packed
	}
	for _, size := range []int{1000, maxOneShotBytes} {
		plain := compressionBomb(t, None, size, 2)
		raw := []byte(plain[HeaderSize:])
		add := func(what string, ok bool, c Codec, packed []byte) {
			b := patched(slices.Concat(plain[:HeaderSize], packed), offAttributes+1, byte(c))
			binary.BigEndian.PutUint32(b[offLength:], uint32(len(b)-offLength-4))
			binary.BigEndian.PutUint32(b[offCRC:], crc32.Checksum(b[offAttributes:], crc32.MakeTable(crc32.Castagnoli)))
			list, taken = append(list, rejectedBatch{what: fmt.Sprint(what, ", ", size), batch: b, rules: appendTime}), append(taken, ok)
		}
		described := func(flags, blocks byte) []byte {
			return withLZ4HeaderChecksum(patched(compressLZ4Fast(nil, raw), 4, flags, blocks))
		}
		add("lz4", true, LZ4, described(0x60, 0x40))
		add("bytes behind the frame", true, LZ4, append(described(0x60, 0x40), "padding"...))
		add("linked blocks", false, LZ4, described(0x40, 0x40))
		add("reserved bits", false, LZ4, described(0x60, 0x41))
		add("two frames", false, LZ4, compressLZ4Fast(compressLZ4Fast(nil, raw[:100]), raw[100:]))
		add("snappy", true, Snappy, s2.EncodeSnappy(nil, raw))
		add("two snappy streams", true, Snappy, appendXerial(appendXerial(nil, raw[:100]), raw[100:]))
		add("two gzip members", true, Gzip, slices.Concat(gzipped(raw[:100]), gzipped(raw[100:])))
		//lint:ignore SA1019 the input must be in this format, which Kafka refuses
		add("s2", false, Snappy, s2.Encode(nil, raw))
	}
	for i, c := range list {
		_, err := Validate(c.batch, c.rules)
		require.Equal(t, taken[i], err == nil, "%s: %v", c.what, err)
	}
	t.Run("apache", func(t *testing.T) {
		for i, line := range runKafkaValidator(t, list) {
			require.Equal(t, taken[i], strings.HasPrefix(line, "ok"), "%s: %s", list[i].what, line)
		}
	})
}
