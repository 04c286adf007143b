package measure

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/broker/group"
	"barnabas/broker/metrics"
)

// Rebalances counts the rebalances of classic, consumer and share groups. The group
// coordinator's shards increment it.
type Rebalances struct{ Classic, Consumer, Share atomic.Int64 }

func (r *Rebalances) measure(s *metrics.Scrape) {
	s.Set(&metrics.ClassicRebalances, float64(r.Classic.Load()))
	s.Set(&metrics.ConsumerRebalances, float64(r.Consumer.Load()))
}

// measureGroupTypes adds Kafka 4's counts of groups by protocol and state.
func measureGroupTypes(s *metrics.Scrape, all []group.Listed) {
	for _, protocol := range []struct {
		name     string
		consumer bool
		byState  *metrics.Family
		states   []group.State
	}{
		{"classic", false, &metrics.ClassicGroups, []group.State{group.Empty, group.PreparingRebalance, group.CompletingRebalance, group.Stable, group.Dead}},
		{"consumer", true, &metrics.ConsumerGroups, []group.State{group.Empty, group.Assigning, group.Reconciling, group.Stable, group.Dead}},
	} {
		total, n := 0, map[group.State]int{}
		for _, g := range all {
			if g.Consumer == protocol.consumer && !g.Share {
				total++
				n[g.State]++
			}
		}
		s.With(metrics.Label{Name: "protocol", Value: protocol.name}).Set(&metrics.GroupsByProtocol, float64(total))
		for _, state := range protocol.states {
			s.With(metrics.Label{Name: "state", Value: state.String()}).Set(protocol.byState, float64(n[state]))
		}
	}
}

// groupsScrapeTimeout is how long a scrape waits for the group coordinator's shards to list their
// groups.
const groupsScrapeTimeout = time.Second

// measureGroups counts the groups of the shards that respond in time. A blocked shard is omitted
// from this scrape.
func (c *Collector) measureGroups(ctx context.Context, s *metrics.Scrape) {
	reply := make(chan []group.Listed, 1)
	c.src.Groups.List(func(all []group.Listed, _ error) { reply <- all })
	late := time.NewTimer(groupsScrapeTimeout)
	defer late.Stop()
	select {
	case all := <-reply:
		n := map[group.State]int{}
		for _, g := range all {
			n[g.State]++
		}
		s.Set(&metrics.Groups, float64(len(all)))
		s.Set(&metrics.GroupsEmpty, float64(n[group.Empty]))
		s.Set(&metrics.GroupsPreparing, float64(n[group.PreparingRebalance]))
		s.Set(&metrics.GroupsCompletes, float64(n[group.CompletingRebalance]))
		s.Set(&metrics.GroupsStable, float64(n[group.Stable]))
		s.Set(&metrics.GroupsDead, float64(n[group.Dead]))
		measureGroupTypes(s, all)
		c.countShareGroups(s, all)
		if !s.ForMBeans() && c.src.ConsumerLag {
			c.measureLag(ctx, s, all)
		}
	case <-late.C:
	}
}

// measureLag adds the series of single groups, within the LagLimits.
func (c *Collector) measureLag(ctx context.Context, s *metrics.Scrape, all []group.Listed) {
	all = slices.DeleteFunc(all, func(g group.Listed) bool { return !c.hasSeries(g.Group) })
	selected := newSelection(c.src.LagLimits.MaxSeries)
	if c.src.Sharing != nil {
		c.measureShareLag(ctx, selected, all)
	}
	c.lag.measure(ctx, selected, all)
	selected.addTo(s)
	c.omissions.report(c.src.Log, selected, time.Now())
}
