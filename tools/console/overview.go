package console

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/admin/cluster"
	"barnabas/admin/health"
	"barnabas/internal/history"
)

func overviewPage() page {
	return page{path: "/", title: "Overview", file: "overview.html", under: "/", entry: true, pace: time.Second, live: []string{"verdict", "brokers", "figures", "worst", "happened"}, data: overview}
}

// overviewData is one look at the whole cluster.
type overviewData struct {
	Status        health.Status
	ZooKeeper     cluster.ZooKeeperState
	Sentence      string
	Findings      []health.Finding
	NotJudged     []string
	Controller    int32
	Counts        health.Counts
	AtMinISR      int // -1: not known
	Racks         []rack
	Worst         []groupRow
	GroupFault    string
	MissingGroups error
	Events        []event
	Rate          rate
	Charts        *charts
}

const (
	worstShown  = 5
	eventsShown = 8
)

func overview(ctx context.Context, c *Console, q question) (any, error) {
	s, err := c.snapshot(ctx, time.Second)
	if err != nil {
		return nil, err
	}
	findings, counts := health.Examine(s)
	events := slices.DeleteFunc(c.keeper.recent(eventsShown), func(e event) bool { return !q.who.sees(e) })
	d := &overviewData{Status: health.StatusOf(findings), ZooKeeper: s.ZooKeeper.State, Findings: findings, NotJudged: s.Optional, Controller: s.Controller, Counts: counts.Known(s), Racks: racksOf(brokerRows(s)), Events: events}
	d.Sentence = sentence(s, findings, counts, events)
	d.Rate = c.rates().Total
	if d.Charts, err = c.charts(q, history.Key{Kind: history.Cluster}); err != nil {
		return nil, err
	}
	d.AtMinISR = atMinISR(s)
	if s.ControllerInactive {
		d.Controller = -1
	}
	if len(s.Silent) > 0 { // ListGroups would wait for that broker, and the verdict with it
		d.GroupFault = "not every broker responds"
		return d, nil
	}
	d.MissingGroups = c.missingGroups(ctx)
	groups, err := c.allGroups(ctx, 2*time.Second)
	if err != nil {
		d.GroupFault = err.Error()
		return d, nil
	}
	d.Worst = groupRows(groups, &c.keeper)
	d.Worst = slices.DeleteFunc(d.Worst, func(g groupRow) bool { return !g.Bad && g.Unknown == 0 && g.Lag == 0 })
	d.Worst = d.Worst[:min(worstShown, len(d.Worst))]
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

// sentence summarises the cluster's health.
func sentence(s *cluster.Snapshot, findings []health.Finding, counts health.Counts, events []event) string {
	var critical []string
	for _, f := range findings {
		if f.Severity == health.Critical {
			critical = append(critical, f.Summary)
		}
	}
	if health.StatusOf(findings) == health.StatusUnknown {
		return "Unknown: " + findings[0].Summary + "."
	}
	if len(critical) == 0 {
		if len(findings) > 0 {
			return "Working: " + findings[0].Summary + "."
		}
		return fmt.Sprintf("Healthy: %s, and every replica in sync.", strings.Join([]string{plural(len(s.Views), "broker") + " responding", plural(counts.Topics, "topic"), plural(counts.Partitions, "partition")}, ", "))
	}
	text := "Degraded: " + critical[0]
	if n := len(critical) - 1; n > 0 {
		text += fmt.Sprintf(" (and %s)", plural(n, "more finding"))
	}
	at := slices.IndexFunc(events, func(e event) bool { return e.Kind == "broker" && e.Bad })
	if at >= 0 && slices.ContainsFunc(s.BrokerStatuses(), func(b cluster.BrokerStatus) bool { return b.State != cluster.BrokerUp }) {
		text += fmt.Sprintf(". At %s: %s", when(events[at].At), events[at].Text)
	}
	return text + "."
}

func plural(n int, one string) string {
	if n == 1 {
		return "1 " + one
	}
	return number(int64(n)) + " " + one + "s"
}
