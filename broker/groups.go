package broker

import (
	"time"

	"barnabas/broker/group"
	"barnabas/broker/internal/statetopic"
	"barnabas/broker/partition"
	"barnabas/broker/record"
	"barnabas/internal/base/logging"
)

// newGroups makes the group coordinator over the partitions of the offsets topic.
func (b *Broker) newGroups() *group.Coordinator {
	v := b.values
	topic := statetopic.New(statetopic.Config{
		Replicas:   b.replicas,
		Name:       offsetsTopic,
		Acks:       int16(v.Int("offsets.commit.required.acks")),
		Timeout:    v.Millis("offsets.commit.timeout.ms"),
		LoadBuffer: v.Int("offsets.load.buffer.size"),
		Verify:     b.txnVerificationEnabled,
		Sessions:   b.detector,
		ISRIsSafe:  true,
	})
	return group.New(group.Config{
		Core: group.CoreConfig{
			InitialRebalanceDelayMs: v.Int("group.initial.rebalance.delay.ms"),
			MaxSize:                 int(v.Int("group.max.size")),
			OffsetMetadataMaxBytes:  int(v.Int("offset.metadata.max.bytes")),
			OffsetsRetentionMs:      v.Int("offsets.retention.minutes") * time.Minute.Milliseconds(),
			Format:                  group.FormatSince23,
			Consumer:                b.consumerEnvironment(),
			OnRebalance:             func() { b.rebalances.Classic.Add(1) },
		},
		MinSessionTimeoutMs: int32(v.Int("group.min.session.timeout.ms")),
		MaxSessionTimeoutMs: int32(v.Int("group.max.session.timeout.ms")),
		ExpiryCheck:         v.Millis("offsets.retention.check.interval.ms"),
		Codec:               record.Codec(v.Int("offsets.topic.compression.codec")),
		Limits:              record.Limits{MaxDecompressed: maxDecompressedBytes(v)},
		Partitions:          b.offsetsPartitions,
		Now:                 time.Now,
		Log:                 logging.Part(b.log, "groups"),
	}, topic)
}

func (b *Broker) offsetsPartitions() (int32, bool) {
	return b.internalPartitionCount(offsetsTopic, "offsets.topic.num.partitions")
}

// notifyCoordinators loads or unloads groups and transactions when this broker gains or loses
// leadership of a partition of their internal topic.
func (b *Broker) notifyCoordinators(roles []partition.Role) {
	for _, r := range roles {
		switch {
		case r.TP.Topic == transactionTopic && r.Leader:
			b.transactions.Lead(r.TP.Partition, r.LeaderEpoch)
		case r.TP.Topic == transactionTopic:
			b.transactions.Resign(r.TP.Partition)
		case r.TP.Topic != offsetsTopic:
		case r.Leader:
			b.groups.Lead(r.TP.Partition, r.LeaderEpoch)
		default:
			b.groups.Resign(r.TP.Partition)
		}
	}
}
