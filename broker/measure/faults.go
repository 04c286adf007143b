package measure

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"

	"barnabas/broker/metadata"
	"barnabas/broker/metrics"
	"barnabas/internal/protocol/extension"
	"barnabas/internal/protocol/mirrorstate"
	"barnabas/zkstate/losses"
)

// measureFaults adds the metrics that exist for the alerts on findings of health and doctor.
func (c *Collector) measureFaults(ctx context.Context, s *metrics.Scrape, lacking []extension.LackingProtocol) {
	snapshot := c.src.Cluster.Load()
	s.Set(&zooKeeperConnected, boolValue(sessionState(c.src.ZK.LastEvent()) == "CONNECTED"))
	s.Set(&metadataChecksum, float64(checksumOf(snapshot)))
	s.Set(&duplicateReplicas, float64(countDuplicateReplicas(snapshot)))
	s.Set(&wrongTopicIDs, float64(len(c.src.Dispatcher().WrongTopicIDs())))
	for _, t := range c.src.Dispatcher().UncreatableTopics() {
		s.With(metrics.Label{Name: "topic", Value: t.Topic}).Set(&uncreatableTopic, boolValue(t.Wanted))
	}
	for topic, expires := range c.src.ExpiringInternalTopics() {
		if snapshot.Topic(topic) != nil {
			s.With(metrics.Label{Name: "topic", Value: topic}).Set(&expiringTopic, boolValue(expires))
		}
	}
	for _, p := range lacking {
		s.With(metrics.Label{Name: "protocol", Value: p.Protocol}).Set(&protocolRefused, boolValue(p.Wanted))
	}
	if n := c.losses.get(ctx, c.readLosses); n != nil {
		s.With(metrics.Label{Name: "certainty", Value: "known"}).Set(&lossPartitions, float64(n.known))
		s.With(metrics.Label{Name: "certainty", Value: "possible"}).Set(&lossPartitions, float64(n.possible))
	}
	// The overview of the mirrors asks every broker, so only one reads it.
	if snapshot.ControllerID != c.src.BrokerID {
		c.overview.forget()
	} else if all := c.overview.get(ctx, c.readMirrors); all != nil {
		for _, m := range *all {
			measureMirrorFaults(s, m)
		}
	}
}

// checksumOf covers what health compares between brokers. It is a sum, so the order does not matter.
func checksumOf(snapshot *metadata.Snapshot) (sum uint32) {
	var buffer []byte
	add := func(name string, numbers ...int32) {
		buffer = append(buffer[:0], name...)
		for _, n := range numbers {
			buffer = binary.BigEndian.AppendUint32(buffer, uint32(n))
		}
		sum += crc32.ChecksumIEEE(buffer)
	}
	add("/controller", snapshot.ControllerID)
	add("/brokers", snapshot.BrokerIDs()...)
	for t := range snapshot.Topics() {
		for _, p := range t.Partitions {
			add(t.Name, p.ID, p.Leader, p.LeaderEpoch)
		}
	}
	return sum
}

func countDuplicateReplicas(snapshot *metadata.Snapshot) (n int) {
	for t := range snapshot.Topics() {
		for _, p := range t.Partitions {
			if hasDuplicate(p.Replicas) {
				n++
			}
		}
	}
	return n
}

func hasDuplicate(ids []int32) bool {
	for i, id := range ids {
		if slices.Contains(ids[:i], id) {
			return true
		}
	}
	return false
}

// lossCounts are the partitions of the findings data_loss and possible_data_loss.
type lossCounts struct{ known, possible int }

func (c *Collector) readLosses(ctx context.Context) (lossCounts, error) {
	list, err := losses.Store{ZK: c.src.ZK}.List(ctx, "")
	if err != nil {
		return lossCounts{}, err
	}
	return countLosses(list), nil
}

// countLosses counts a topic whose losses are not all listed as one more possible loss.
func countLosses(list *extension.Losses) lossCounts {
	n := lossCounts{possible: list.More}
	for _, t := range list.Topics {
		known, possible := map[int32]bool{}, map[int32]bool{}
		for _, l := range t.Losses {
			if l.Known() {
				known[l.Partition] = true
			} else if !l.Agreed() {
				possible[l.Partition] = true
			}
		}
		n.known += len(known)
		n.possible += len(possible) + min(t.More, 1)
	}
	return n
}

func (c *Collector) readMirrors(ctx context.Context) ([]mirrorstate.Status, error) {
	reply := make(chan *mirrorstate.Overview, 1)
	c.src.DescribeMirrors(mirrorstate.Query{}, func(o *mirrorstate.Overview) { reply <- o })
	select {
	case o := <-reply:
		if o.Error != "" {
			return nil, errors.New(o.Error)
		}
		return o.Mirrors, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func measureMirrorFaults(s *metrics.Scrape, m mirrorstate.Status) {
	promoting, unaware := 0, 0
	for _, t := range m.Copies {
		if t.ShownState() == mirrorstate.Promoting {
			promoting++
		}
	}
	if m.Unfinished() {
		unaware = len(m.UnawareBrokers)
	}
	at := s.With(metrics.Label{Name: "mirror", Value: m.Name})
	at.Set(&mirrorUnreadable, boolValue(m.State == mirrorstate.Unreadable))
	at.Set(&mirrorUnaware, float64(unaware))
	at.Set(&mirrorPromotions, float64(promoting))
}
