package measure

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"barnabas/broker/group"
	"barnabas/broker/group/consumergroup"
	"barnabas/broker/metrics"
	"barnabas/broker/sharing/delivery"
	"barnabas/internal/protocol/groupconfig"
	"barnabas/internal/protocol/sharestate"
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
	s.Set(&metrics.ShareExpiredRecords, float64(counts.Deleted.Load()))
	s.Set(&metrics.ShareDroppedRecords, float64(counts.Dropped.Load()))
	s.Set(&metrics.ShareRebalances, float64(c.src.Rebalances.Share.Load()))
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
	var partitions []sharePartition
	for _, name := range names {
		described := make(chan *consumergroup.Description, 1)
		c.src.Groups.ShareDescribe(name, func(d consumergroup.Description, err error) {
			if err != nil {
				described <- nil
				return
			}
			described <- &d
		})
		g, _ := receive(ctx, described)
		if g == nil {
			continue
		}
		// The start offsets of such a group are those of a redrive. It has no members, and no jobs to lose.
		isQueue := !strings.HasSuffix(name, sharestate.RedriveSuffix)
		if isQueue {
			s := &seriesSet{group: name}
			s.With(metrics.Label{Name: "group", Value: name}).Set(&metrics.ShareGroupMembers, float64(len(g.Members)))
			to.offer(sharePriority(hasMembers[name], true), s) // it belongs with the lag of any partition
		}
		assignedMs := g.AssignedMs(time.Now().UnixMilli())
		for _, t := range g.Shared {
			topic := snapshot.TopicByID(t.ID)
			if topic == nil {
				continue
			}
			for _, index := range t.Initialized {
				key := sharestate.Key{Group: name, TopicID: t.ID, Partition: index}
				ops = append(ops, sharestate.Operation{Action: sharestate.Read, Key: key}, sharestate.Operation{Action: sharestate.Inspect, Key: key})
				partitions = append(partitions, sharePartition{
					key: key, topic: topic.Name, configs: c.src.Sharing.Configs(name), isQueue: isQueue,
					hasMembers: len(g.Members) > 0, assignedMs: assignedMs[consumergroup.Partition{Topic: t.ID, Index: index}],
				})
			}
		}
	}
	results := c.src.Sharing.Store().Do(ctx, ops, 0)
	for i, p := range partitions {
		read, status := results[2*i], results[2*i+1].Status
		if read.Err == nil && status != nil {
			p.offer(to, read.State, status)
		}
	}
}

// sharePartition is what the group coordinator knows of a share partition.
type sharePartition struct {
	key                 sharestate.Key
	topic               string
	configs             *groupconfig.Values
	isQueue, hasMembers bool
	assignedMs          int64
}

// offer takes a nil state if that is missing.
func (p sharePartition) offer(to *selection, state *sharestate.State, status *sharestate.Status) {
	labels := []metrics.Label{{Name: "group", Value: p.key.Group}, {Name: "topic", Value: p.topic}, {Name: "partition", Value: strconv.Itoa(int(p.key.Partition))}}
	status.AssignedMs = p.assignedMs
	status.Missing = state == nil
	state = cmp.Or(state, &sharestate.State{Start: sharestate.None})
	status.AddState(state, time.Now().UnixMilli())
	lag := state.Lag(status.End)

	cause, _ := status.Stuck(sharestate.Expectation{
		Lag: lag, HasMembers: p.hasMembers, ReadCommitted: p.configs.ReadCommitted, RetriesMs: p.configs.LockMs * p.configs.DeliveryLimit,
	})
	if p.isQueue && cause != sharestate.NotStuck {
		s := &seriesSet{group: p.key.Group}
		s.With(append(labels, metrics.Label{Name: "cause", Value: string(cause)})...).Set(&metrics.ShareGroupStalled, 1)
		to.offer(alerting, s)
	}
	if state.Start == sharestate.None {
		return
	}
	s := &seriesSet{group: p.key.Group}
	at := s.With(labels...)
	at.Set(&metrics.ShareLag, float64(lag))
	at.Set(&metrics.ShareInFlight, float64(status.InFlight))
	at.Set(&metrics.ShareDead, float64(state.Dead))
	if p.isQueue {
		at.Set(&metrics.ShareGroupExpired, float64(status.Losses.Expired))
		at.Set(&metrics.ShareGroupUnlettered, float64(state.Dropped+state.Unsent))
	}
	to.offer(sharePriority(p.hasMembers, lag > 0 || state.Dead > 0 || status.Losses.Expired > 0), s)
}
