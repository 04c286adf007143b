package pages

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"barnabas/tools/cluster"
	"barnabas/tools/console/internal/core"
	"barnabas/tools/diagnose/finding"
	"barnabas/tools/diagnose/impact"
	"barnabas/tools/plan"
)

func BrokerPage() core.Page {
	return core.Page{Path: "/broker", Title: "Broker", File: "broker.html", Under: "/brokers", Pace: 2 * time.Second, Live: []string{"subject-findings", "facts", "stop", "dirs", "partitions"}, Data: broker}
}

// brokerData is one broker: its partitions, whether it is safe to stop, and its configs.
type brokerData struct {
	Row        brokerRow
	Charts     *core.Charts
	Dirs       []dirRow
	Findings   Findings
	Stop       *impact.Stop
	RackStop   *impact.Stop // nil unless its rack has other brokers, and there are other racks
	Partitions core.PageOf[partitionRow]
	Configs    []cluster.DescribedSetting // that are not defaults
	Fault      string                     // why the configs are unknown
	Tiering    *brokerTiering             // nil without tiered storage
}

func (d *brokerData) PageTitle() string { return fmt.Sprintf("Broker %d", d.Row.ID) }

// brokerTiering is a broker's remote store, with the sums of the tiered partitions that it leads.
type brokerTiering struct {
	Store                     string
	StoreFault, MetadataFault string
	Led                       cluster.Tier
}

func tieringOf(s *cluster.Snapshot, id int32) *brokerTiering {
	if s.Damage[id] == nil || s.Damage[id].Tiering == nil {
		return nil
	}
	status, tiers := s.Damage[id].Tiering, s.Tiers()
	t := &brokerTiering{Store: status.Store}
	if f := status.StoreFailure; f != nil {
		t.StoreFault = f.Error
	}
	if f := status.MetadataFailure; f != nil {
		t.MetadataFault = f.Error
	}
	for _, r := range status.Replicas {
		if r.Leader {
			t.Led = t.Led.Plus(tiers[plan.Partition{Topic: r.Topic, ID: r.Partition}])
		}
	}
	return t
}

// dirRow is a log directory.
type dirRow struct {
	Path     string
	Fault    string
	Replicas int
	Bytes    int64
	Disk     diskSpace
	Scrub    lastScrub
	Finding  *findingTag
}

func broker(ctx context.Context, c *core.Console, req core.Request) (any, error) {
	id, err := strconv.ParseInt(req.Get("id"), 10, 32)
	if err != nil {
		return nil, core.BadRequest("id must be a numeric broker id")
	}
	s, err := c.Snapshot(ctx, 2*time.Second)
	if err != nil {
		return nil, err
	}
	rows := brokerRows(s)
	at := slices.IndexFunc(rows, func(b brokerRow) bool { return b.ID == int32(id) })
	if at < 0 {
		return nil, &cluster.NotFoundError{Kind: "broker", Name: req.Get("id")}
	}
	d := &brokerData{Row: rows[at], Dirs: dirRows(s.Dirs[int32(id)])}
	d.Findings = diagnosisFor(ctx, c, s).about(finding.Broker(d.Row.ID))
	d.Stop = forecast(d.Findings.diagnosis, d.Row.ID)
	if rack := impact.InRack(s, d.Row.Rack); len(rack) > 1 && len(rack) < len(s.Brokers) {
		d.RackStop = forecast(d.Findings.diagnosis, rack...)
	}
	for i := range d.Dirs {
		d.Dirs[i].Finding = d.Findings.tag(finding.Directory(d.Row.ID, d.Dirs[i].Path))
		d.Dirs[i].Scrub = lastScrubOf(s, int32(id), d.Dirs[i].Path)
	}
	d.Tiering = tieringOf(s, d.Row.ID)
	d.Row.Rate = c.Rates().Brokers[d.Row.ID]
	if d.Charts, err = c.Charts(req, core.BrokerSeries(d.Row.ID)); err != nil {
		return nil, err
	}
	d.Partitions = partitionsOn(s, int32(id), req)
	tagPartitions(d.Partitions.Rows, d.Findings)
	if d.Row.Down {
		d.Fault = "the broker is down"
		return d, nil
	}
	if d.Row.Fault != "" {
		d.Fault = "the broker does not respond"
		return d, nil
	}
	if req.Refresh {
		return d, nil // they are not in a live region
	}
	configs, err := core.ReadFromZooKeeper(ctx, c, fmt.Sprint("configs of broker ", id), func(ctx context.Context) ([]cluster.DescribedSetting, error) {
		return c.Cluster.BrokerConfig(ctx, int32(id))
	})
	d.Configs, d.Fault = slices.DeleteFunc(slices.Clone(configs), cluster.DescribedSetting.IsDefault), core.Fault(err)
	return d, nil
}

// partitionsOn builds rows only for the requested page: a broker may have tens of thousands.
func partitionsOn(s *cluster.Snapshot, id int32, req core.Request) core.PageOf[partitionRow] {
	type held struct {
		topic     *cluster.Topic
		partition *cluster.Partition
	}
	var all []held
	topics := core.OrderedTopics(s.Topics)
	for i := range topics {
		for j := range topics[i].Partitions {
			if p := &topics[i].Partitions[j]; slices.Contains(p.Replicas, id) {
				all = append(all, held{&topics[i], p})
			}
		}
	}
	shown := core.Paged(all, req)
	wanted := map[plan.Partition]bool{}
	for _, h := range shown.Rows {
		wanted[plan.Partition{Topic: h.topic.Name, ID: h.partition.ID}] = true
	}
	sizes := sizesOf(s, func(p plan.Partition) bool { return wanted[p] })
	out := core.PageOf[partitionRow]{Pages: shown.Pages, From: shown.From, To: shown.To, Total: shown.Total, Previous: shown.Previous, Next: shown.Next}
	for _, h := range shown.Rows {
		out.Rows = append(out.Rows, partitionRowOf(s, *h.topic, *h.partition, sizes))
	}
	return out
}

func dirRows(dirs []cluster.Dir) []dirRow {
	var rows []dirRow
	for _, d := range dirs {
		row := dirRow{Path: d.Path, Replicas: len(d.Replicas), Disk: diskSpaceOf(d)}
		if d.Err != nil {
			row.Fault, row.Bytes = d.Err.Error(), -1
		}
		for _, r := range d.Replicas {
			row.Bytes += r.Size
		}
		rows = append(rows, row)
	}
	return rows
}

// forecast uses the groups of the latest thorough checks, since the page cannot wait for new ones.
func forecast(d core.Diagnosis, brokers ...int32) *impact.Stop {
	s := d.Snapshot
	stop := impact.OfStop(s, brokers)
	if d.Unchecked == "" && !s.Unread.Has(cluster.GroupsCheck) {
		stop.AddGroups(s.Groups)
	}
	slices.SortStableFunc(stop.Partitions, func(a, b impact.HarmedPartition) int { return core.CompareInternal(a.Topic, b.Topic) })
	return stop
}
