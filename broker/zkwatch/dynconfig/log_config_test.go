package dynconfig

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"barnabas/config"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

func values(t *testing.T, set map[string]string) *config.Values {
	t.Helper()
	v, err := config.New(set)
	require.NoError(t, err)
	return v
}

func TestDefaultLogConfigIsKafkasExceptForTombstones(t *testing.T) {
	want := commitlog.DefaultConfig()
	want.DeleteRetentionMs, want.DeleteRetentionUnset = 7*dayMs, true
	assert.Equal(t, want, logConfig(values(t, nil), "t", nil))
}

const dayMs = 24 * 3600 * 1000

func TestHowLongTombstonesAndMarkersStay(t *testing.T) {
	type configs = map[string]string
	for name, c := range map[string]struct {
		topic               string
		broker, overrides   configs
		tombstones, markers int64
	}{
		"by default":            {topic: "t", tombstones: 7 * dayMs, markers: dayMs},
		"set for the topic":     {topic: "t", overrides: configs{"delete.retention.ms": "604800000"}, tombstones: 7 * dayMs, markers: 7 * dayMs},
		"set for the broker":    {topic: "t", broker: configs{"log.cleaner.delete.retention.ms": "604800000"}, tombstones: 7 * dayMs, markers: 7 * dayMs},
		"offsets":               {topic: "__consumer_offsets", tombstones: dayMs, markers: dayMs},
		"transactions":          {topic: "__transaction_state", tombstones: dayMs, markers: dayMs},
		"offsets, if it is set": {topic: "__consumer_offsets", broker: configs{"log.cleaner.delete.retention.ms": "5"}, tombstones: 5, markers: 5},
	} {
		got := new(logConfigCache).of(values(t, c.broker), c.topic, c.overrides)
		assert.Equal(t, []int64{c.tombstones, c.markers}, []int64{got.DeleteRetentionMs, got.SureDeleteRetentionMs()}, name)
	}
}

func TestHowLongATopicKeepsAllItsRecords(t *testing.T) {
	broker := values(t, map[string]string{"log.retention.hours": "240"})
	assert.EqualValues(t, 10*dayMs, recordRetention(broker, "t", nil))
	assert.EqualValues(t, 5, recordRetention(broker, "t", map[string]string{"retention.ms": "5"}))
	assert.EqualValues(t, -1, recordRetention(broker, "t", map[string]string{"retention.ms": "-1"}))
	assert.EqualValues(t, -1, recordRetention(broker, "t", map[string]string{"retention.ms": "invalid"}))
	assert.Zero(t, recordRetention(broker, "t", map[string]string{"cleanup.policy": "compact,delete"}))
}

func TestTopicOverridesPrecedeBrokerDefaults(t *testing.T) {
	v := values(t, map[string]string{"log.retention.hours": "1", "log.segment.bytes": "1000000", "min.insync.replicas": "2", "log.cleanup.policy": "compact"})
	c := logConfig(v, "t", map[string]string{"retention.ms": "-1", "cleanup.policy": "compact,delete", "compression.type": "zstd", "compression.zstd.level": "7", "message.timestamp.type": "LogAppendTime"})
	assert.EqualValues(t, -1, c.RetentionMs)
	assert.EqualValues(t, 1_000_000, c.SegmentBytes)
	assert.EqualValues(t, 2, c.MinInsync)
	assert.True(t, c.CleanupCompact && c.CleanupDelete && c.LogAppendTime)
	assert.Equal(t, commitlog.Compression{Codec: record.Zstd, Level: 7}, c.Compression)
	assert.EqualValues(t, 3_600_000, logConfig(v, "t", nil).RetentionMs)
}

func TestInvalidOverrideCountsAsAbsent(t *testing.T) {
	c := logConfig(values(t, nil), "t", map[string]string{"segment.bytes": "many", "retention.ms": "-7", "min.insync.replicas": "3"})
	assert.Equal(t, commitlog.DefaultConfig().SegmentBytes, c.SegmentBytes)
	assert.Equal(t, commitlog.DefaultConfig().RetentionMs, c.RetentionMs)
	assert.EqualValues(t, 3, c.MinInsync)
}

// KIP-937: message.timestamp.difference.max.ms limits both past and future timestamps, unless one
// of the newer configs overrides it.
func TestTimestampBeforeAndAfterLimitsOverrideTheDifferenceLimit(t *testing.T) {
	c := logConfig(values(t, nil), "t", map[string]string{"message.timestamp.difference.max.ms": "1000"})
	assert.Equal(t, []int64{1000, 1000}, []int64{c.TimestampBefore, c.TimestampAfter})
	c = logConfig(values(t, nil), "t", map[string]string{"message.timestamp.difference.max.ms": "1000", "message.timestamp.after.max.ms": "5"})
	assert.Equal(t, []int64{1000, 5}, []int64{c.TimestampBefore, c.TimestampAfter})
	c = logConfig(values(t, nil), "t", nil)
	assert.Equal(t, []int64{math.MaxInt64, math.MaxInt64}, []int64{c.TimestampBefore, c.TimestampAfter})
}

func TestDynamicBrokerConfigsOverrideStaticOnes(t *testing.T) {
	v, err := overlayDynamicConfigs(values(t, map[string]string{"log.segment.bytes": "1000000", "broker.id": "1"}),
		map[string]string{"log.segment.bytes": "2000000", "log.retention.ms": "5", "broker.id": "9"}, map[string]string{"log.retention.ms": "6", "message.max.bytes": "none"})
	require.NoError(t, err)
	assert.EqualValues(t, 2_000_000, v.Int("log.segment.bytes"))
	assert.EqualValues(t, 6, v.Int("log.retention.ms"), "this broker's own layer is above that of all")
	assert.EqualValues(t, 1, v.Int("broker.id"), "a read-only key stays as the file has it")
	assert.EqualValues(t, 1048588, v.Int("message.max.bytes"), "what the table refuses is left out")
}

// KIP-724: from protocol version 3.0 on, brokers write format v2 whatever message.format.version
// says.
func TestTheMessageFormatIsHonouredBelowProtocolVersion30(t *testing.T) {
	for _, c := range []struct {
		ibp, broker, topic string
		want               commitlog.Format
	}{
		{"3.9", "0.9.0", "0.10.2", commitlog.FormatV2},
		{"3.0", "0.9.0", "", commitlog.FormatV2},
		{"2.8", "2.8", "", commitlog.FormatV2},
		{"2.8", "0.10.2", "", commitlog.FormatV1},
		{"2.8", "0.10.0", "0.9.0", commitlog.FormatV0},
		{"2.8", "0.8.2", "0.11.0", commitlog.FormatV2},
		// A format newer than the inter-broker protocol version is ignored.
		{"2.4", "0.9.0", "2.8", commitlog.FormatV2},
	} {
		topic := map[string]string{}
		if c.topic != "" {
			topic["message.format.version"] = c.topic
		}
		v := values(t, map[string]string{"inter.broker.protocol.version": c.ibp, "log.message.format.version": c.broker})
		assert.Equal(t, c.want, logConfig(v, "t", topic).Format, "%+v", c)
	}
	assert.False(t, logConfig(values(t, nil), "t", map[string]string{"message.downconversion.enable": "false"}).DownConversion)
}

func TestBrokerLogDefaultsAreParsedDespiteSpacesAndPlusSigns(t *testing.T) {
	c := logConfig(values(t, map[string]string{"log.retention.bytes": "-1 ", "log.cleaner.delete.retention.ms": " +5", "log.preallocate": "TRUE\n", "log.retention.hours": "2147483647"}), "t", nil)
	assert.Equal(t, []int64{-1, 5, math.MaxInt32 * 3_600_000}, []int64{c.RetentionBytes, c.DeleteRetentionMs, c.RetentionMs})
	assert.True(t, c.Preallocate)
}

func TestAnEmptyCleanupPolicyOfTheBrokerDeletesNothing(t *testing.T) {
	assert.False(t, logConfig(values(t, map[string]string{"log.cleanup.policy": ""}), "t", nil).CleanupDelete)
}

func TestInvalidRetentionOverridePausesCleanup(t *testing.T) {
	v := values(t, map[string]string{"log.cleanup.policy": "compact,delete"})
	for name, value := range map[string]string{"cleanup.policy": "Compact", "retention.ms": "-2", "retention.bytes": "1T", "delete.retention.ms": "-1", "min.compaction.lag.ms": "99999999999999999999"} {
		c := logConfig(v, "t", map[string]string{name: value})
		assert.False(t, c.CleanupDelete || c.CleanupCompact, name)
	}
	assert.True(t, logConfig(v, "t", map[string]string{"segment.bytes": "many"}).CleanupDelete)
}

func TestNoConfigTakesRecordsFromAnInternalTopic(t *testing.T) {
	const metadata = "__remote_log_metadata"
	v := values(t, map[string]string{"remote.log.storage.system.enable": "true", "log.retention.bytes": "1"})
	for _, topic := range []string{"__consumer_offsets", "__transaction_state", metadata} {
		c := logConfig(v, topic, map[string]string{"remote.storage.enable": "true", "cleanup.policy": "compact"})
		assert.Equal(t, [3]bool{false, true, false}, [3]bool{c.Tiered, c.RemoteIgnored, c.RemoteDropped}, topic)
		assert.Equal(t, topic != metadata, c.CleanupCompact, topic)
		assert.True(t, logConfig(v, topic, nil).RemoteDropped, topic)
	}
	c := logConfig(v, metadata, map[string]string{"retention.ms": "1"})
	assert.Equal(t, [2]int64{-1, -1}, [2]int64{c.RetentionMs, c.RetentionBytes})

	v = values(t, map[string]string{"remote.log.storage.system.enable": "true", "rlmm.config.remote.log.metadata.topic.retention.ms": "50"})
	for override, want := range map[string]int64{"1": 50, "70": 70, "-1": -1} {
		assert.Equal(t, want, logConfig(v, metadata, map[string]string{"retention.ms": override}).RetentionMs)
	}
}

func TestOnlyBothConfigsDropTheRemoteOffsets(t *testing.T) {
	for _, c := range [][2]string{{"false", "true"}, {"true", "true"}, {"", "true"}, {"no", "true"}, {"false", ""}} {
		got := logConfig(values(t, nil), "t", map[string]string{"remote.storage.enable": c[0], "remote.log.delete.on.disable": c[1]})
		assert.Equal(t, c == [2]string{"false", "true"}, got.RemoteDropped, c)
	}
}
