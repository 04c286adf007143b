package pages

import (
	"context"
	"slices"
	"time"

	"barnabas/internal/protocol/verdict"
	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/console/internal/history"
	"barnabas/tools/diagnose/health"
)

func OverviewPage() core.Page {
	return core.Page{Path: "/", Title: "Overview", File: "overview.html", Under: "/", Entry: true, Pace: time.Second, Live: []string{"verdict", "brokers", "figures", "worst", "happened"}, Data: overview}
}

// overviewData summarizes the whole cluster.
type overviewData struct {
	healthSummary
	ZooKeeper     cluster.ZooKeeperState
	Controller    int32
	Counts        health.Counts
	AtMinISR      int // -1: not known
	Racks         []rack
	Worst         []groupRow
	GroupFault    string
	MissingGroups error
	Events        []core.Event
	Rate          core.Rate
	Charts        *core.Charts
}

const (
	worstShown  = 5
	eventsShown = 8
	linksShown  = 4 // per finding
)

func overview(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	s, err := c.Snapshot(ctx, time.Second)
	if err != nil {
		return nil, err
	}
	events := slices.DeleteFunc(c.Tracker.Recent(core.MaxEvents), func(e core.Event) bool { return !req.User.Sees(e) })
	events = latestEvents(events, eventsShown)
	d := &overviewData{ZooKeeper: s.ZooKeeper.State, Controller: s.Controller, Events: events}
	diagnosis := c.Diagnose(ctx, s)
	d.healthSummary, d.Counts = healthSummaryOf(diagnosis, events, linksShown), diagnosis.Counts.Known(s)
	rows := brokerRows(s)
	tagBrokers(rows, Findings{diagnosis: diagnosis})
	d.Racks, d.Rate = racksOf(rows), c.Rates().Total
	if d.Charts, err = c.Charts(req, history.Key{Kind: history.Cluster}); err != nil {
		return nil, err
	}
	d.AtMinISR = atMinISR(s)
	if s.ControllerInactive {
		d.Controller = -1
	}
	groups, err := c.AllGroups(ctx, 2*time.Second)
	if err != nil {
		d.GroupFault = core.Fault(err)
		return d, nil
	}
	d.MissingGroups = c.MissingGroups(ctx)
	d.Worst = groupRows(groups, &c.Tracker)
	d.Worst = slices.DeleteFunc(d.Worst, func(g groupRow) bool { return !g.Bad && g.Unknown == 0 && (g.Lag == 0 || g.Status == verdict.CaughtUp) })
	d.Worst = d.Worst[:min(worstShown, len(d.Worst))]
	tagGroups(d.Worst, Findings{diagnosis: diagnosis})
	return d, nil
}

// atMinISR counts as kafka-topics --at-min-isr-partitions does; -1 if a topic's min ISR is unknown.
func atMinISR(s *cluster.Snapshot) (n int) {
	for _, t := range s.Topics {
		if t.MinISR == 0 {
			return -1
		}
		for _, p := range t.Partitions {
			if p.AtMinISR(t.MinISR) {
				n++
			}
		}
	}
	return n
}
