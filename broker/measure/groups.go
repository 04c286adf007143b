package measure

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/broker/coordinator/footprint"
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

// groupsScrapeTimeout is how long a scrape waits for the shards of a coordinator. If one is blocked,
// the scrape omits that coordinator's metrics.
const groupsScrapeTimeout = time.Second

func (c *Collector) measureTransactionalIDs(ctx context.Context, s *metrics.Scrape) {
	ctx, cancel := context.WithTimeout(ctx, groupsScrapeTimeout)
	defer cancel()
	if ids, err := c.src.Transactions.Footprint(ctx); err == nil {
		s.Set(&transactionalIDs, float64(ids.Count))
	}
}

func (c *Collector) measureGroups(ctx context.Context, s *metrics.Scrape) {
	counting, cancel := context.WithTimeout(ctx, groupsScrapeTimeout)
	defer cancel()
	all, err := c.src.Groups.Footprint(counting)
	if err != nil {
		return
	}
	inState := func(state group.State) float64 {
		return float64(all.Classic[state] + all.Consumer[state] + all.Share[state])
	}
	s.Set(&metrics.Groups, float64(all.Groups.Count))
	s.Set(&metrics.GroupsEmpty, inState(group.Empty))
	s.Set(&metrics.GroupsPreparing, inState(group.PreparingRebalance))
	s.Set(&metrics.GroupsCompletes, inState(group.CompletingRebalance))
	s.Set(&metrics.GroupsStable, inState(group.Stable))
	s.Set(&metrics.GroupsDead, inState(group.Dead))
	s.Set(&metrics.GroupOffsets, float64(all.Offsets.Count))
	s.Set(&groupMembers, float64(all.Members.Count))

	// These are Kafka 4's counts of groups by protocol and state.
	ofProtocol := func(protocol string, counts *footprint.ByState, byState *metrics.Family, states ...group.State) {
		s.With(metrics.Label{Name: "protocol", Value: protocol}).Set(&metrics.GroupsByProtocol, float64(counts.Total()))
		for _, state := range states {
			s.With(metrics.Label{Name: "state", Value: state.String()}).Set(byState, float64(counts[state]))
		}
	}
	ofProtocol("classic", &all.Classic, &metrics.ClassicGroups, group.Empty, group.PreparingRebalance, group.CompletingRebalance, group.Stable, group.Dead)
	ofProtocol("consumer", &all.Consumer, &metrics.ConsumerGroups, group.Empty, group.Assigning, group.Reconciling, group.Stable, group.Dead)
	if c.src.Sharing != nil {
		ofProtocol("share", &all.Share, &metrics.ShareGroups, group.Empty, group.Stable, group.Dead)
	}
	if !s.ForMBeans() && c.src.ConsumerLag {
		c.measureLag(ctx, s)
	}
}

// measureLag adds the series of single groups, within the LagLimits.
func (c *Collector) measureLag(ctx context.Context, s *metrics.Scrape) {
	reply := make(chan []group.Listed, 1)
	c.src.Groups.ListWithIdleness(func(all []group.Listed, _ error) { reply <- all })
	listing, cancel := context.WithTimeout(ctx, lagScrapeTimeout)
	defer cancel()
	all, listed := receive(listing, reply)
	if !listed {
		return
	}
	all = slices.DeleteFunc(all, func(g group.Listed) bool { return !c.hasSeries(g.Group) })
	selected := newSelection(c.src.LagLimits.MaxSeries)
	if c.src.Sharing != nil {
		c.measureShareLag(ctx, selected, all)
	}
	c.lag.measure(ctx, selected, all)
	selected.addTo(s)
	c.omissions.report(c.src.Log, selected, time.Now())
}
