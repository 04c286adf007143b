package partition

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

// Sentinel timestamps of ListOffsets.
const (
	TimeLatest                = int64(-1)
	TimeEarliest              = int64(-2)
	TimeMax                   = int64(-3) // KIP-734, version 7
	TimeEarliestLocal         = int64(-4) // KIP-405, version 8
	TimeLatestTiered          = int64(-5) // KIP-1005, version 9
	timeEarliestPendingUpload = int64(-6) // KIP-1023, version 11
	noTimestamp               = int64(-1)
	lowestTimestampSentinel   = timeEarliestPendingUpload
	offsetNotAvailableVersion = 5 // first version with OFFSET_NOT_AVAILABLE (KIP-207)
)

// minVersionForTimestamp is the first version of ListOffsets that knows a special timestamp,
// indexed by -timestamp.
var minVersionForTimestamp = [...]int16{
	-TimeLatest: 1, -TimeEarliest: 1, -TimeMax: 7, -TimeEarliestLocal: 8, -TimeLatestTiered: 9, -timeEarliestPendingUpload: 11,
}

// ListOffset finds an offset by time: a timestamp in milliseconds, or one of the Time constants. If
// no offset matches, it returns (-1, -1, -1) and no error. A consumer (replicaID -1) sees offsets
// up to the high watermark, or up to the last stable offset with readCommitted. A follower sees
// them up to the log end. The debugging consumer (-2) is served by followers too.
//
// While a new leader's high watermark is below the start of its epoch, a consumer could get a lower
// offset than the old leader already returned. It gets OFFSET_NOT_AVAILABLE instead, or
// LEADER_NOT_AVAILABLE below version 5 (KIP-207, hazard H13).
//
// Other errors: UNSUPPORTED_VERSION for a special timestamp that the version does not support,
// UNSUPPORTED_FOR_MESSAGE_FORMAT for a time in a log whose format has no timestamps,
// FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION,
// KAFKA_STORAGE_ERROR. If the result may be in remote storage, the error is a *RemoteLookup.
func (m *Manager) ListOffset(
	topic string, partition int32, timestamp int64, readCommitted bool, replicaID, currentLeaderEpoch int32,
	version int16,
) (ts, offset int64, leaderEpoch int32, err error) {
	if timestamp < 0 && (timestamp < lowestTimestampSentinel || version < minVersionForTimestamp[-timestamp]) {
		return noTimestamp, None, None, kerr.UnsupportedVersion
	}
	p, err := m.hostedPartition(topicref.TopicPartition{Topic: topic, Partition: partition})
	if err != nil {
		return noTimestamp, None, None, err
	}
	p.role.RLock()
	defer p.role.RUnlock()
	return p.listOffset(timestamp, readCommitted, replicaID, currentLeaderEpoch, version)
}

// listOffset is ListOffset for one replica. The caller holds role for reading.
func (p *Partition) listOffset(
	timestamp int64, readCommitted bool, replicaID, currentLeaderEpoch int32, version int16,
) (ts, offset int64, leaderEpoch int32, err error) {
	m := p.m
	log, err := p.localLog(currentLeaderEpoch, replicaID != DebuggingConsumer)
	if err != nil {
		return noTimestamp, None, None, err
	}
	consumer := replicaID == ConsumerReplica
	limit := log.EndOffset()
	if consumer {
		limit = log.HighWatermark()
		if readCommitted {
			limit = log.LastStableOffset()
		}
	}
	var lagging error
	if consumer && p.state.role == roleLeader && p.state.epochStart > log.HighWatermark() {
		lagging = kerr.OffsetNotAvailable
		if version < offsetNotAvailableVersion {
			lagging = kerr.LeaderNotAvailable
		}
	}

	switch timestamp {
	case TimeLatest:
		if lagging != nil {
			return noTimestamp, None, None, lagging
		}
		return noTimestamp, limit, p.state.leaderEpoch, nil
	case TimeEarliest, TimeEarliestLocal:
		start := log.StartOffset()
		if timestamp == TimeEarliestLocal {
			start = log.LocalStartOffset()
		} else if replicaID == DebuggingConsumer {
			start = log.FirstStored() // tells another replica's repair that the first segments are gone here too
		}
		return noTimestamp, start, epochAt(log, start), nil
	case TimeLatestTiered, timeEarliestPendingUpload:
		if m.cfg.Remote != nil && log.Config().Tiered {
			return noTimestamp, None, None, &RemoteLookup{m.cfg.Remote, log, timestamp, 0, FoundOffset{Offset: None}, limit, lagging}
		}
		return noTimestamp, None, None, lagging
	}

	if log.Config().Format == commitlog.FormatV0 {
		// Messages in this log's format have no timestamps.
		return noTimestamp, None, None, kerr.UnsupportedForMessageFormat
	}
	var found bool
	valid := p.readUnlocked(func() {
		if timestamp == TimeMax {
			offset, ts, leaderEpoch, found, err = log.MaxTimestampOffset()
		} else {
			offset, ts, leaderEpoch, found, err = log.OffsetForTimestamp(timestamp)
		}
	})
	if !valid {
		return p.listOffset(timestamp, readCommitted, replicaID, currentLeaderEpoch, version)
	}
	if err != nil {
		return noTimestamp, None, None, err
	}
	if to := log.LocalStartOffset(); p.inRemoteTier(log, to-1) {
		return noTimestamp, None, None, &RemoteLookup{m.cfg.Remote, log, timestamp, to, FoundOffset{ts, offset, leaderEpoch}, limit, lagging}
	}
	if !found || offset >= limit {
		return noTimestamp, None, None, lagging
	}
	return ts, offset, leaderEpoch, nil
}

// OffsetsBefore serves ListOffsets version 0 with commitlog.Log.OffsetsBefore. A consumer
// (replicaID -1) gets no offset above the high watermark. Errors: NOT_LEADER_OR_FOLLOWER,
// UNKNOWN_TOPIC_OR_PARTITION, KAFKA_STORAGE_ERROR.
func (m *Manager) OffsetsBefore(topic string, partition int32, timestamp int64, limit int, replicaID int32) ([]int64, error) {
	p, err := m.hostedPartition(topicref.TopicPartition{Topic: topic, Partition: partition})
	if err != nil {
		return nil, err
	}
	p.io.RLock()
	defer p.io.RUnlock()
	log, err := p.localLog(None, replicaID != DebuggingConsumer)
	if err != nil {
		return nil, err
	}
	found := log.OffsetsBefore(timestamp, limit)
	if hw := log.HighWatermark(); replicaID == ConsumerReplica && len(found) > 0 && found[0] > hw {
		// As in Kafka, the high watermark replaces the offsets above it.
		known := []int64{hw}
		for _, offset := range found {
			if offset <= hw {
				known = append(known, offset)
			}
		}
		return known, nil
	}
	return found, nil
}

// OffsetForLeaderEpoch returns the largest epoch in the leader's log that is not above leaderEpoch,
// and its end offset. A follower or consumer that was in leaderEpoch may have to truncate or seek
// to that offset (KIP-101, KIP-279, hazard H02). (-1, -1) when the log knows no such epoch.
//
// Errors: FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH (KIP-320),
// NOT_LEADER_OR_FOLLOWER, UNKNOWN_TOPIC_OR_PARTITION, KAFKA_STORAGE_ERROR.
func (m *Manager) OffsetForLeaderEpoch(topic string, partition, currentLeaderEpoch, leaderEpoch int32) (epoch int32, endOffset int64, err error) {
	p, err := m.hostedPartition(topicref.TopicPartition{Topic: topic, Partition: partition})
	if err != nil {
		return None, None, err
	}
	p.role.RLock()
	defer p.role.RUnlock()
	log, err := p.localLog(currentLeaderEpoch, true)
	if err != nil {
		return None, None, err
	}
	if leaderEpoch == None {
		return None, None, nil
	}
	epochs := p.role.mirrorRules.servedEpochs(p)
	if !p.readUnlocked(func() { epoch, endOffset, err = epochs.endOffsetFor(log, leaderEpoch) }) {
		return None, None, kerr.NotLeaderForPartition
	}
	return epoch, endOffset, err
}
