package cruisecontrol

import (
	"encoding/binary"
	"encoding/hex"
	"math"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/broker/metrics/mbean"
	"barnabas/config"
)

// For each record of the Java reporter, a bean with that value must give the same key and bytes.
func TestSamplesAreTheBytesOfTheJavaReporter(t *testing.T) {
	text, err := os.ReadFile("testdata/report.txt")
	require.NoError(t, err)
	byKind := map[byte]source{}
	for _, s := range sources {
		require.NotContains(t, byKind, s.kind)
		byKind[s.kind] = s
	}
	require.Len(t, byKind, 61)
	compared := 0
	for line := range strings.Lines(string(text)) {
		if line[0] == '#' {
			continue
		}
		fields := strings.Fields(line)
		millis, _ := strconv.ParseInt(fields[0], 10, 64)
		want, err := hex.DecodeString(fields[2])
		require.NoError(t, err)
		from, topic, rest := byKind[want[2]], "__CruiseControlMetrics", want[:len(want)-8]
		if strings.Contains(string(want), "a_b") {
			topic = "a.b"
		}
		partition := strconv.Itoa(int(binary.BigEndian.Uint32(rest[len(rest)-4:])))
		name := strings.NewReplacer("topic=*", "topic="+topic, "partition=*", "partition="+partition, "version=*", "version=1").Replace(from.pattern)
		attribute := mbean.Attribute{Name: from.attribute, Value: math.Float64frombits(binary.BigEndian.Uint64(want[len(rest):]))}
		if from.attribute == meterRate {
			attribute.Name = "OneMinuteRate"
		}
		for _, s := range samplesOf(mbean.NewTable([]mbean.Bean{{Name: name, Attributes: []mbean.Attribute{attribute}}}), time.Minute) {
			if s.kind == want[2] {
				compared++
				assert.Equal(t, want, s.encode(1, time.UnixMilli(millis)), name)
				assert.Equal(t, fields[1], string(s.key(1)), name)
			}
		}
	}
	assert.Equal(t, strings.Count(string(text), "\n")-2, compared)
}

func TestVersionsAreAddedUpAndUnknownValuesLeftOut(t *testing.T) {
	produce := func(version string, rate float64) mbean.Bean {
		return mbean.Bean{Name: requestMetrics + "RequestsPerSec,request=Produce,version=" + version,
			Attributes: []mbean.Attribute{{Name: "OneMinuteRate", Value: 100.0}, {Name: "FiveMinuteRate", Value: rate}}}
	}
	got := samplesOf(mbean.NewTable([]mbean.Bean{produce("7", 2), produce("9", 3)}), 2*time.Minute)
	assert.Equal(t, []sample{{kind: 16, value: 5}, {kind: 17}, {kind: 18}}, got)
}

func TestSettings(t *testing.T) {
	var warnings []string
	read := func(set map[string]string) (Settings, error) {
		v, err := config.New(set)
		require.NoError(t, err)
		return ReadSettings(v, func(w string) { warnings = append(warnings, w) })
	}
	s, err := read(map[string]string{"listeners": "PLAINTEXT://:9093", topicKey + ".auto.create": "true", reporterPrefix + "security.protocol": "SSL"})
	require.NoError(t, err)
	assert.Equal(t, map[string]string{"bootstrap.servers": "localhost:9093", "client.id": "CruiseControlMetricsReporter", "security.protocol": "SSL"}, s.Client)
	assert.Equal(t, time.Minute, s.Interval)
	assert.Nil(t, s.create, "the number of partitions is not set")
	assert.Len(t, warnings, 1)
	for _, name := range []string{reporterPrefix + "metrics.reporting.interval.ms", reporterPrefix + "acks", topicKey + ".auto.create"} {
		_, err = read(map[string]string{name: "soon"})
		assert.ErrorContains(t, err, name)
	}
}
