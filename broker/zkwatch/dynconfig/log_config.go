package dynconfig

import (
	"cmp"
	"maps"
	"math"
	"strconv"
	"strings"
	"sync"

	"barnabas/config"
	"barnabas/internal/base/topicref"
	"barnabas/internal/protocol/topiccopy"
	"barnabas/internal/storage/commitlog"
	"barnabas/internal/storage/record"
)

// logConfig returns the effective config of a topic's logs: the topic's overrides over the broker's
// defaults. An invalid value in ZooKeeper counts as absent, since a broker must start whatever is
// stored there.
func logConfig(broker *config.Values, name string, topic map[string]string) commitlog.Config {
	builtIn := topicref.Lookup(name).Defaults
	lookup := func(name string) (value string, set bool) {
		if value, ok := topic[name]; ok && config.Topic.Lookup(name).Check(value) == nil {
			return strings.TrimSpace(value), true
		}
		value, from := broker.TopicDefault(name)
		if from != "" {
			return value, true
		}
		return cmp.Or(builtIn[name], value), false
	}
	get := func(name string) string {
		value, _ := lookup(name)
		return value
	}
	_, deleteRetentionSet := lookup("delete.retention.ms")
	long := func(name string) int64 {
		n, _ := strconv.ParseInt(get(name), 10, 64)
		return n
	}
	boolean := func(name string) bool { return strings.EqualFold(get(name), "true") }
	ratio, _ := config.ParseDouble(get("min.cleanable.dirty.ratio"))

	c := commitlog.Config{
		SegmentBytes:           int32(long("segment.bytes")),
		SegmentMs:              long("segment.ms"),
		SegmentJitterMs:        long("segment.jitter.ms"),
		SegmentIndexBytes:      int32(long("segment.index.bytes")),
		IndexInterval:          int32(long("index.interval.bytes")),
		RetentionMs:            long("retention.ms"),
		RetentionBytes:         long("retention.bytes"),
		LocalRetentionMs:       long("local.retention.ms"),
		LocalRetentionBytes:    long("local.retention.bytes"),
		FileDeleteDelayMs:      long("file.delete.delay.ms"),
		FlushMessages:          long("flush.messages"),
		FlushMs:                long("flush.ms"),
		MaxMessageBytes:        int32(long("max.message.bytes")),
		Preallocate:            boolean("preallocate"),
		MinCleanableDirtyRatio: ratio,
		DeleteRetentionMs:      long("delete.retention.ms"),
		DeleteRetentionUnset:   !deleteRetentionSet,
		MinCompactionLagMs:     long("min.compaction.lag.ms"),
		MaxCompactionLagMs:     long("max.compaction.lag.ms"),
		Format:                 messageFormat(get("message.format.version"), broker.ProtocolVersion("inter.broker.protocol.version")),
		DownConversion:         boolean("message.downconversion.enable"),
		Compression:            compression(get, long),
		LogAppendTime:          get("message.timestamp.type") == "LogAppendTime",
		UncleanElection:        boolean("unclean.leader.election.enable"),
		MinInsync:              int32(long("min.insync.replicas")),
		Tiered:                 boolean("remote.storage.enable"),
		CopyDisabled:           boolean("remote.log.copy.disable"),
		RemoteDropped:          topicref.AsksToDeleteRemote(name, topic),
		LeaderThrottle:         get("leader.replication.throttled.replicas"),
		FollowerThrottle:       get("follower.replication.throttled.replicas"),
	}
	for _, policy := range config.SplitList(get("cleanup.policy")) {
		c.CleanupDelete = c.CleanupDelete || policy == "delete"
		c.CleanupCompact = c.CleanupCompact || policy == "compact"
	}
	if c.CopyDisabled {
		c.LocalRetentionMs, c.LocalRetentionBytes = -2, -2 // the total retention, as in Kafka
	}
	protectInternal(&c, broker, name)
	if name == topicref.ShareState {
		// A state is one record, and a share partition delivers nothing while that is refused. Only
		// the coordinator writes here, and delivery bounds the size.
		c.MaxMessageBytes = math.MaxInt32
	}
	// Remote segments are never compacted, so the local ones must not be either.
	c.CleanupCompact = c.CleanupCompact && !c.Tiered
	if c.Tiered && !broker.Tiering() || checkCleanupOverrides(topic) != nil {
		c.CleanupDelete, c.CleanupCompact = false, false
	}
	// message.timestamp.difference.max.ms limits timestamps in both the past and the future. The
	// newer before.max.ms and after.max.ms configs take precedence if set (KIP-937).
	difference := long("message.timestamp.difference.max.ms")
	limit := func(name string) int64 {
		if n := long(name); get(name) != *config.Topic.Lookup(name).Default {
			return n
		}
		return difference
	}
	c.TimestampBefore, c.TimestampAfter = limit("message.timestamp.before.max.ms"), limit("message.timestamp.after.max.ms")
	return c
}

// logConfigCache keeps the last result of logConfig, since all partitions of a topic need the same
// config.
type logConfigCache struct {
	mu     sync.Mutex
	broker *config.Values
	name   string
	topic  map[string]string
	config commitlog.Config
}

func (c *logConfigCache) of(broker *config.Values, name string, topic map[string]string) commitlog.Config {
	if !topicref.OfBrokers(name) {
		name = "" // the names of other topics do not matter
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.broker != broker || c.name != name || !maps.Equal(c.topic, topic) {
		c.broker, c.name, c.topic, c.config = broker, name, maps.Clone(topic), logConfig(broker, name, topic)
	}
	return c.config
}

// checkCleanupOverrides returns an error if one of a topic's retention or compaction overrides is
// invalid. Falling back to the broker's default is not safe for these: it might delete records that
// were meant to stay.
func checkCleanupOverrides(topic map[string]string) error {
	for _, name := range topiccopy.Deleting {
		if value, ok := topic[name]; ok {
			if err := config.Topic.Lookup(name).Check(value); err != nil {
				return err
			}
		}
	}
	return nil
}

// messageFormat returns the format that message.format.version selects. From protocol version 3.0
// on it is always v2, and a format newer than the protocol version is ignored too (KIP-724).
func messageFormat(version string, ibp config.ProtocolVersion) commitlog.Format {
	v, err := config.ParseProtocolVersion(version)
	switch {
	case err != nil || ibp >= config.V3_0IV1 || v > ibp || v >= config.V0_11_0IV0:
		return commitlog.FormatV2
	case v >= config.V0_10_0IV0:
		return commitlog.FormatV1
	}
	return commitlog.FormatV0
}

func compression(get func(string) string, long func(string) int64) commitlog.Compression {
	switch get("compression.type") {
	case "uncompressed":
		return commitlog.Compression{Codec: record.None}
	case "gzip":
		return commitlog.Compression{Codec: record.Gzip, Level: int(long("compression.gzip.level"))}
	case "snappy":
		return commitlog.Compression{Codec: record.Snappy}
	case "lz4":
		return commitlog.Compression{Codec: record.LZ4, Level: int(long("compression.lz4.level"))}
	case "zstd":
		return commitlog.Compression{Codec: record.Zstd, Level: int(long("compression.zstd.level"))}
	default:
		return commitlog.Compression{Producer: true}
	}
}
