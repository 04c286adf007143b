package measure

import (
	"slices"
	"strconv"
	"time"

	"barnabas/broker/fetcher"
	"barnabas/broker/metrics"
	"barnabas/broker/partition"
	"barnabas/internal/base/topicref"
	"barnabas/internal/storage/commitlog"
)

func (c *Collector) measureReplicas(s *metrics.Scrape) {
	type counts struct {
		replicas partition.Counts
		fetchers fetcher.Counts
	}
	read, ok := readReplicasWithTimeout(&c.readingReplicas, func() counts { return counts{c.src.Replicas.Counts(), c.src.Fetchers.Counts()} })
	if !ok {
		return
	}
	n, fetching := read.replicas, read.fetchers
	s.Set(&metrics.PartitionCount, float64(n.Replicas+n.Offline))
	s.Set(&metrics.LeaderCount, float64(n.Leaders))
	s.Set(&metrics.OfflineReplicas, float64(n.Offline))
	s.Set(&metrics.UnderReplicated, float64(n.UnderReplicated))
	s.Set(&metrics.UnderMinISR, float64(n.UnderMinISR))
	s.Set(&metrics.AtMinISR, float64(n.AtMin))
	s.Set(&metrics.Reassigning, float64(n.Reassigning))
	s.Set(&metrics.ProducerIDCount, float64(c.src.Logs.ProducerIDs().Count))
	s.Set(&metrics.ISRShrinks, float64(n.ISRShrunk))
	s.Set(&metrics.ISRExpands, float64(n.ISRExpanded))
	s.Set(&metrics.FailedISRUpdates, float64(n.ISRFailed))
	for operation, waiting := range map[string]int{"Produce": n.WaitingProduces, "Fetch": n.WaitingFetches, "DeleteRecords": n.WaitingDeletes} {
		at := s.With(metrics.Label{Name: "delayedOperation", Value: operation})
		at.Set(&metrics.PurgatorySize, float64(waiting))
		at.Set(&metrics.DelayedOperations, float64(waiting))
	}
	replica := s.With(metrics.Label{Name: "clientId", Value: "Replica"})
	replica.Set(&metrics.MaxLag, float64(fetching.MaxLag))
	replica.Set(&metrics.FailedPartitions, float64(fetching.Failed))
	sessions, partitions := c.src.Dispatcher().FetchSessions()
	s.Set(&metrics.FetchSessions, float64(sessions))
	s.Set(&metrics.SessionPartitions, float64(partitions))
	s.Set(&metrics.SessionEvictions, float64(c.src.Dispatcher().FetchSessionEvictions()))
}

// partitionStates holds the values that a metrics scrape reads under the partitions' locks.
type partitionStates struct {
	logs     []*commitlog.Log
	statuses []partition.Status                    // statuses[i] belongs to logs[i]
	waiting  map[topicref.TopicPartition]watermark // the partitions with records that are not committed
	late     int                                   // number of partitions with a transaction open past its timeout
	lags     []fetcher.Lag
}

func (c *Collector) partitionStates() partitionStates {
	read := partitionStates{lags: c.src.Fetchers.Lags(), waiting: map[topicref.TopicPartition]watermark{}}
	lateBefore := time.Now().Add(-c.src.MaxTransactionTimeout - lateTransactionPadding)
	for _, p := range c.src.Replicas.All() {
		log := p.Log()
		if log == nil {
			continue // the replica is being created or deleted
		}
		end := log.EndOffset() // before the high watermark, so that only older records count as waiting
		status := p.Status()
		read.logs = append(read.logs, log)
		read.statuses = append(read.statuses, status)
		if awaitsFollowers(status, end) {
			read.waiting[log.TP()] = watermark{status.LeaderEpoch, status.HighWatermark}
		}
		// The source's coordinator ends the transactions of a mirrored partition.
		if hasLateTransaction(p, lateBefore) && c.src.Replicas.MirroredLeader(log.TP()) == nil {
			read.late++
		}
	}
	return read
}

func (c *Collector) measurePartitions(s *metrics.Scrape) {
	read, ok := readReplicasWithTimeout(&c.readingReplicas, c.partitionStates)
	if !ok {
		return
	}
	for i, log := range read.logs {
		measurePartition(s, log, read.statuses[i])
	}
	s.Set(&metrics.LateTransactions, float64(read.late))
	s.Set(&stuckPartitions, float64(c.watermarks.stuck(read.waiting, time.Now())))
	for _, lag := range read.lags {
		s.With(
			metrics.Label{Name: "clientId", Value: "ReplicaFetcherThread-" + strconv.Itoa(lag.Fetcher) + "-" + strconv.Itoa(int(lag.Leader))},
			metrics.Label{Name: "partition", Value: strconv.Itoa(int(lag.Partition))}, metrics.Label{Name: "topic", Value: lag.Topic},
		).Set(&metrics.FetcherLag, float64(lag.Records))
	}
}

// lateTransactionPadding is the time that Kafka gives a coordinator to abort a transaction that
// has timed out.
const lateTransactionPadding = 5 * time.Minute

func hasLateTransaction(p *partition.Partition, before time.Time) bool {
	log := p.Log()
	if log == nil || log.LastStableOffset() >= log.HighWatermark() || !p.Status().IsLeader {
		return false
	}
	return slices.ContainsFunc(log.OpenTransactions(), func(producer commitlog.ProducerState) bool {
		return producer.LastTimestamp > 0 && producer.LastTimestamp < before.UnixMilli()
	})
}

func measurePartition(s *metrics.Scrape, log *commitlog.Log, status partition.Status) {
	tp := log.TP()
	at := s.With(metrics.Label{Name: "topic", Value: tp.Topic}, metrics.Label{Name: "partition", Value: strconv.Itoa(int(tp.Partition))})
	at.Set(&metrics.LogSize, float64(log.Size()))
	at.Set(&metrics.LogStartOffset, float64(log.StartOffset()))
	at.Set(&metrics.LogEndOffset, float64(log.EndOffset()))
	at.Set(&metrics.LogSegments, float64(log.Segments()))
	// Read the last stable offset before the high watermark. Both only advance, so their difference
	// is then never negative.
	stable := log.LastStableOffset()
	at.Set(&metrics.StableOffsetLag, float64(max(0, log.HighWatermark()-stable)))
	at.Set(&metrics.PartitionUnderReplicated, boolValue(status.IsLeader && len(status.ISR) < len(status.Replicas)))
	at.Set(&metrics.PartitionUnderMinISR, boolValue(status.UnderMinISR))
	at.Set(&metrics.PartitionAtMinISR, boolValue(status.AtMinISR))
	inSync, replicas := 0, 0
	if status.IsLeader {
		inSync, replicas = len(status.ISR), len(status.Replicas)
	}
	at.Set(&metrics.PartitionInSync, float64(inSync))
	at.Set(&metrics.PartitionReplicas, float64(replicas))
}

func (c *Collector) measureTraffic(s *metrics.Scrape) {
	all, topics := c.src.Replicas.Traffic()
	measureTraffic(s.With(), all)
	records := c.src.Dispatcher().RecordCounts()
	s.Set(&metrics.NoKeyRecords, float64(records.NoKey))
	s.Set(&metrics.InvalidCRC, float64(records.InvalidCRC))
	s.Set(&metrics.InvalidMagic, float64(records.InvalidMagic))
	s.Set(&metrics.InvalidOffsets, float64(records.InvalidOffsets))
	s.Set(&metrics.FetchConversions, float64(records.Converted))
	s.Set(&metrics.ProduceConversions, float64(c.src.Logs.ConvertedRecords()))
	for topic, t := range topics {
		measureTraffic(s.With(metrics.Label{Name: "topic", Value: topic}), t)
	}
}

func measureTraffic(at metrics.Labelled, t partition.Traffic) {
	at.Set(&metrics.MessagesIn, float64(t.Messages))
	at.Set(&metrics.BytesIn, float64(t.BytesIn))
	at.Set(&metrics.BytesOut, float64(t.BytesOut))
	at.Set(&metrics.BytesRejected, float64(t.BytesRejected))
	at.Set(&metrics.ReplicationIn, float64(t.FollowersIn))
	at.Set(&metrics.ReplicationOut, float64(t.FollowersOut))
	at.Set(&metrics.ProduceRequests, float64(t.Produces))
	at.Set(&metrics.FailedProduces, float64(t.FailedProduces))
	at.Set(&metrics.FetchRequests, float64(t.Fetches))
	at.Set(&metrics.FailedFetches, float64(t.FailedFetches))
}
