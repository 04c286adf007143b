package measure

import (
	"context"
	"slices"
	"strconv"
	"unicode/utf8"

	"barnabas/broker/group"
	"barnabas/broker/internal/consumergroup"
	"barnabas/broker/metrics"
	"barnabas/internal/engine/delivery"
	"barnabas/internal/sharestate"
)

func (c *Collector) measureSharing(s *metrics.Scrape) {
	if c.src.Sharing == nil {
		return
	}
	counts := &c.src.Sharing.Counts
	for i, name := range []string{"Accept", "Release", "Reject", "Renew"} {
		s.With(metrics.Label{Name: "ackType", Value: name}).Set(&metrics.ShareAcknowledgements, float64(counts.Acknowledged[int(delivery.Accept)+i].Load()))
	}
	sessions, partitions, waiting := c.src.Sharing.Sizes()
	s.Set(&metrics.ShareSessions, float64(sessions))
	s.Set(&metrics.ShareSessionPartitions, float64(partitions))
	s.Set(&metrics.ShareWaitingFetches, float64(waiting))
	s.Set(&metrics.ShareSessionEvictions, float64(counts.Evictions.Load()))
	s.Set(&metrics.ShareExpiredLocks, float64(counts.Expired.Load()))
	s.Set(&metrics.ShareDeadLetters, float64(counts.DeadLetters.Load()))
	s.Set(&metrics.ShareUnsentDeadLetters, float64(counts.UnsentDeadLetters.Load()))
	s.Set(&metrics.ShareRebalances, float64(c.src.Rebalances.Share.Load()))
}

func (c *Collector) countShareGroups(s *metrics.Scrape, all []group.Listed) {
	if c.src.Sharing == nil {
		return
	}
	total := 0
	byState := map[group.State]int{}
	for _, g := range all {
		if g.Share {
			total++
			byState[g.State]++
		}
	}
	s.With(metrics.Label{Name: "protocol", Value: "share"}).Set(&metrics.GroupsByProtocol, float64(total))
	for _, state := range []group.State{group.Empty, group.Stable, group.Dead} {
		s.With(metrics.Label{Name: "state", Value: state.String()}).Set(&metrics.ShareGroups, float64(byState[state]))
	}
}

// shareGroupsPerBatch limits the delivery state that a scrape holds at a time.
const shareGroupsPerBatch = 200

// measureShareLag offers the series of the share groups, first of those with members.
func (c *Collector) measureShareLag(ctx context.Context, to *selection, all []group.Listed) {
	ctx, cancel := context.WithTimeout(ctx, lagScrapeTimeout)
	defer cancel()
	var withMembers, empty []string
	hasMembers := map[string]bool{}
	for _, g := range all {
		switch {
		case !g.Share || !utf8.ValidString(g.Group):
		case g.State == group.Empty:
			empty = append(empty, g.Group)
		default:
			withMembers = append(withMembers, g.Group)
			hasMembers[g.Group] = true
		}
	}
	for names := range slices.Chunk(slices.Concat(withMembers, empty), shareGroupsPerBatch) {
		if ctx.Err() == nil {
			c.offerShareGroups(ctx, to, names, hasMembers)
			continue
		}
		for _, name := range names {
			to.omit(sharePriority(hasMembers[name], false), name)
		}
	}
}

// sharePriority is that of a share group's partition. Such a group has no summary, and its records wait
// or die also while it has no members.
func sharePriority(hasMembers, hasWaitingOrDead bool) priority {
	switch {
	case hasMembers && hasWaitingOrDead:
		return activeSummary
	case hasWaitingOrDead:
		return laggingPartitions
	case hasMembers:
		return activePartitions
	}
	return idleSummary
}

// offerShareGroups omits the partitions whose state or leader does not respond.
func (c *Collector) offerShareGroups(ctx context.Context, to *selection, names []string, hasMembers map[string]bool) {
	snapshot := c.src.Cluster.Load()
	var ops []sharestate.Operation
	for _, name := range names {
		described := make(chan []consumergroup.SharedTopic, 1)
		c.src.Groups.ShareDescribe(name, func(d consumergroup.Description, _ error) { described <- d.Shared })
		topics, _ := receive(ctx, described)
		for _, t := range topics {
			for _, index := range t.Initialized {
				if key := (sharestate.Key{Group: name, TopicID: t.ID, Partition: index}); snapshot.TopicByID(t.ID) != nil {
					ops = append(ops, sharestate.Operation{Action: sharestate.Read, Key: key}, sharestate.Operation{Action: sharestate.Inspect, Key: key})
				}
			}
		}
	}
	results := c.src.Sharing.Store().Do(ctx, ops, 0)
	for i := 0; i < len(ops); i += 2 {
		key, state, status := ops[i].Key, results[i].State, results[i+1].Status
		if state == nil || state.Start == sharestate.None || status == nil {
			continue
		}
		s := &seriesSet{group: key.Group}
		at := s.With(metrics.Label{Name: "group", Value: key.Group}, metrics.Label{Name: "topic", Value: snapshot.TopicByID(key.TopicID).Name},
			metrics.Label{Name: "partition", Value: strconv.Itoa(int(key.Partition))})
		at.Set(&metrics.ShareLag, float64(state.Lag(status.End)))
		at.Set(&metrics.ShareInFlight, float64(status.InFlight))
		at.Set(&metrics.ShareDead, float64(state.Dead))
		to.offer(sharePriority(hasMembers[key.Group], state.Lag(status.End) > 0 || state.Dead > 0), s)
	}
}
